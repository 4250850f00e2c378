package keys

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	stampLayout = "20060102T150405Z"
	// maxCanonicalRequest fits the largest query, with each byte escaped, and the headers.
	maxCanonicalRequest = 3*awsquery.MaxSize + maxSignedText
)

// CheckQuery checks a signed request of STS or IAM that a gateway has forwarded. It returns who has signed it, and the
// parameters that the signature covers. Refusals are of the type *awsquery.Error.
//
// A gateway gets signing keys only for the service s3, so it cannot sign such a request itself.
func (v *Verbs) CheckQuery(ctx context.Context, q *pb.QueryRequest) (Signer, awsquery.Params, error) {
	if q.GetService() != awsquery.STS && q.GetService() != awsquery.IAM {
		return Signer{}, nil, refuseSignature("the request must be signed for the service sts or iam")
	}
	target, err := checkCanonicalRequest(q, v.cfg.Now())
	if err != nil {
		return Signer{}, nil, err
	}
	if target.path != "/" {
		return Signer{}, nil, refuseSignature("the signature must be for the path /")
	}
	signer, _, err := v.findQuerySigner(ctx, q)
	if err != nil {
		return Signer{}, nil, err
	}
	params, err := awsquery.Parse(target.query, string(q.GetBody()))
	return signer, params, err
}

// findQuerySigner checks the signature of a request that checkCanonicalRequest has accepted. used is the secret that has signed.
func (v *Verbs) findQuerySigner(ctx context.Context, q *pb.QueryRequest) (signer Signer, used access.Key, err error) {
	day := q.GetStamp()[:len(dayLayout)]
	text := fmt.Appendf(nil, "AWS4-HMAC-SHA256\n%s\n%s/%s/%s/aws4_request\n%x",
		q.GetStamp(), day, q.GetRegion(), q.GetService(), sha256.Sum256(q.GetCanonicalRequest()))
	signer, err = v.findSigner(ctx, credentials{id: q.GetKeyId(), token: access.Token(q.GetToken())}, errWrongSignature, func(secret access.Key, _ state.KeyTimes) bool {
		used = secret
		return hasSignedV4(secret.SigningKey(day, q.GetRegion(), q.GetService()), text, q.GetSignature())
	})
	switch {
	case errors.Is(err, errNotSigned):
		return Signer{}, access.Key{}, refuseSignature("the signature is wrong; check the secret key, and that no proxy changes the path, the query or the Host header")
	case errors.Is(err, errSessionEnded):
		return Signer{}, access.Key{}, awsquery.Errorf(http.StatusForbidden, "ExpiredToken", "%s", protocol.AsError(err).Detail)
	case protocol.KindOf(err) == protocol.Unauthorized:
		return Signer{}, access.Key{}, errUnknownSigner
	case err != nil:
		return Signer{}, access.Key{}, err
	}
	return signer, used, nil
}

var errUnknownSigner = awsquery.Errorf(http.StatusForbidden, "InvalidClientTokenId",
	"the access key does not exist or is no longer valid, or its session token is missing or damaged")

func refuseSignature(why string) error {
	return awsquery.Errorf(http.StatusForbidden, "SignatureDoesNotMatch", "%s", why)
}

type signedTarget struct{ method, path, query string }

// checkCanonicalRequest returns the signed target, if the request is recent and its signature would cover the body.
func checkCanonicalRequest(q *pb.QueryRequest, now time.Time) (signedTarget, error) {
	signed, err := time.Parse(stampLayout, q.GetStamp())
	switch {
	case err != nil || len(q.GetRegion()) > maxRegion || len(q.GetCanonicalRequest()) > maxCanonicalRequest:
		return signedTarget{}, awsquery.Errorf(http.StatusBadRequest, "IncompleteSignature",
			"a signature must have a time like %s, and a region of at most %d bytes", stampLayout, maxRegion)
	case now.Sub(signed).Abs() > maxSkew:
		return signedTarget{}, awsquery.Errorf(http.StatusBadRequest, "RequestExpired",
			"the request was signed at %s, and this metaserver's clock says %s; they may differ by %d minutes",
			stamp(signed.UnixMilli()), stamp(now.UnixMilli()), int(maxSkew.Minutes()))
	case access.CheckAnyID(q.GetKeyId()) != nil:
		return signedTarget{}, errUnknownSigner
	}
	// The lines of a SigV4 canonical request are: method, path, query, one per header, a blank line, the signed header
	// names, and the body's hash.
	canonical := string(q.GetCanonicalRequest())
	lines := strings.SplitN(canonical, "\n", 4)
	if len(lines) < 4 {
		return signedTarget{}, refuseSignature("the signature must cover a method, a path and a query")
	}
	payload := canonical[strings.LastIndexByte(canonical, '\n')+1:]
	if payload != fmt.Sprintf("%x", sha256.Sum256(q.GetBody())) && (payload != "UNSIGNED-PAYLOAD" || len(q.GetBody()) > 0) {
		return signedTarget{}, refuseSignature("the signature must cover the SHA-256 of the body")
	}
	return signedTarget{lines[0], lines[1], lines[2]}, nil
}

func hasSignedV4(signingKey, text, signature []byte) bool {
	mac := hmac.New(sha256.New, signingKey)
	mac.Write(text)
	return hmac.Equal(mac.Sum(nil), signature)
}
