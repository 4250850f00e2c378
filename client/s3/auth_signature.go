package s3

import (
	"errors"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/sigv2"
	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// authenticate checks the signature, before anything of the body is read.
func (q *request) authenticate() error {
	lacksHash, err := q.adaptSignature()
	if err != nil {
		return err
	}
	if sigv2.IsUsed(q.http) {
		return q.authenticateV2()
	}
	if err := q.authenticateV4(); err != nil || !lacksHash || q.http.ContentLength == 0 {
		return err
	}
	return q.takeBodyUnsigned()
}

// authenticateV4 also handles a request without a signature.
func (q *request) authenticateV4() error {
	s, err := sigv4.Parse(q.http)
	if err != nil {
		return err
	}
	if s == nil && q.gateway.cfg.AllowPublic {
		if err := q.countAsAnonymous(); err != nil {
			return err
		}
		q.signature, err = sigv4.Unsigned(q.http)
		return err
	}
	if s == nil {
		return refuseUnsigned("request")
	}
	q.signature = s
	return q.identify(&signature{
		id: s.KeyID, token: q.findToken(s.KeyID), at: SigningPlace{s.Day, s.Region}, show: s.Show,
		verify: func(keys [][]byte) error { return s.Verify(q.http, keys, q.gateway.cfg.Now()) },
	})
}

// findToken returns the request's session token if id belongs to an STS session. Otherwise it ignores the token,
// because clients also send stale ones left in their environment.
func (q *request) findToken(id string) string {
	if !access.IsSessionID(id) {
		return ""
	}
	return sigv4.FindToken(q.http)
}

// refuseUnsigned returns the same error for every bucket, so that nobody learns which are public.
func refuseUnsigned(what string) error {
	return refuse("AccessDenied", "the "+what+" is not signed; to serve public buckets, start the server or gateway with --allow-public")
}

// identify finds the key that has made a signature.
func (q *request) identify(s *signature) (err error) {
	if q.gateway.tickets != nil {
		err = q.identifyByTicket(s)
	} else {
		err = q.identifyByLocalKey(s)
	}
	if err != nil {
		return explainKey(s.id, err)
	}
	q.signed = s
	return q.countForKey()
}

// identifyByTicket has the metaservers authenticate a request with a key of the cluster.
func (q *request) identifyByTicket(s *signature) (err error) {
	if q.ticket, err = q.gateway.tickets.find(q.ctx(), s); err != nil {
		if asS3(err).Code == signatureMismatch {
			q.keyID = s.id // The access log names it.
		}
		return err
	}
	q.keyID, q.key, q.actor = s.id, Key{Owner: q.ticket.owner}, q.ticket.actor
	select {
	case <-q.ticket.visitLeader:
		*q.http = *q.http.WithContext(readproof.With(q.ctx(), nil))
	default:
	}
	return nil
}

// identifyByLocalKey authenticates a request with a key that Config.Keys finds.
func (q *request) identifyByLocalKey(s *signature) (err error) {
	if q.key, err = q.gateway.cfg.Keys.FindKey(q.ctx(), s.id, s.at); err != nil {
		return err
	}
	if q.keyID = s.id; q.key.OfCluster {
		q.http = q.http.WithContext(client.ForKey(q.ctx(), s.id))
	}
	if s.verify != nil {
		return s.verify(q.key.signingKeys(s.at))
	}
	texts, mac := s.show()
	valid := false
	switch {
	case q.key.Secret != "":
		valid = access.HasSignedV2(q.key.Secret, texts, mac)
	case q.key.VerifyV2 != nil:
		valid, err = q.key.VerifyV2(q.ctx(), texts, mac)
	default:
		err = refuseV2("the gateway cannot check Signature Version 2 for this key")
	}
	if err == nil && !valid {
		err = errNotSigned
	}
	return err
}

func (q *request) authenticateV2() error {
	var to sigv2.Target
	to.Bucket, to.Name = q.gateway.splitPath(q.http)
	to.InHost, to.Selectors = q.gateway.bucketInHost(hostOf(q.http)) != "", selectors[levelOf(to.Bucket, to.Name)]
	s, err := sigv2.Parse(q.http, to)
	if err == nil {
		err = s.CheckTime(q.gateway.cfg.Now())
	}
	if err == nil {
		err = q.verifyV2(s, q.findToken(s.KeyID))
	}
	if err == nil {
		q.signature, err = sigv4.Unsigned(q.http) // Version 2 does not sign the body.
	}
	return err
}

// verifyV2 finds the key that has made a signature of version 2.
func (q *request) verifyV2(s *sigv2.Signature, token string) error {
	if q.gateway.cfg.NoSignatureV2 {
		return refuseV2("this gateway has disabled Signature Version 2")
	}
	return q.identify(&signature{id: s.KeyID, token: token, show: func() ([][]byte, []byte) { return s.Texts, s.MAC }})
}

func refuseV2(why string) error {
	return refuse("InvalidRequest", why+"; sign with AWS4-HMAC-SHA256 (in boto3 and aws, set signature_version to s3v4)")
}

func explainKey(id string, err error) error {
	switch {
	case errors.Is(err, client.ErrNotFound) && access.IsSessionID(id):
		return refuse("InvalidAccessKeyId",
			"the access key "+protocol.Quote(id)+" is temporary; send its session token too, which most clients read from AWS_SESSION_TOKEN")
	case errors.Is(err, client.ErrNotFound):
		return refuse("InvalidAccessKeyId", "there is no access key "+protocol.Quote(id)+", or it is no longer valid")
	}
	return err
}
