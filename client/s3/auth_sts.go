package s3

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol/pb"
)

// STS and IAM share the port of S3. The gateway cannot authorize their requests: it has no signing key for these
// services. It forwards the canonical request and the body, and a metaserver checks the signature.

// findService returns awsquery.STS or awsquery.IAM, or "" for a request of S3.
func (q *request) findService() string {
	r := q.http
	if r.URL.Path != "/" || r.Method != http.MethodPost && r.Method != http.MethodGet {
		return ""
	}
	if service := sigv4.ServiceOf(r); service == awsquery.STS || service == awsquery.IAM {
		return service
	}
	// A request with a web identity has no signature. The host may be sts.DOMAIN, which looks like a bucket.
	hasParameters := r.Method == http.MethodPost && r.URL.RawQuery == "" &&
		strings.HasPrefix(first(r.Header, "Content-Type"), "application/x-www-form-urlencoded")
	if hasParameters || strings.Contains("&"+r.URL.RawQuery, "&Action=") && q.gateway.bucketInHost(hostOf(r)) == "" {
		return awsquery.STS
	}
	return ""
}

// serveQuery forwards an STS or IAM request to a metaserver.
func (q *request) serveQuery() error {
	if q.gateway.tickets == nil {
		return refuse("NotImplemented", "STS and IAM need a gateway that serves the keys of the cluster; this one has a key of its own")
	}
	ans, err := q.forwardQuery(q.service)
	if err != nil {
		return err
	}
	if ans.GetCode() != "" {
		return &queryRefusal{refuse(ans.GetCode(), "a metaserver has refused the request"), ans}
	}
	q.writeQueryResponse(int(ans.GetStatus()), ans.GetBody())
	return nil
}

// forwardQuery sends the request to a metaserver, within the rate limits of its signer.
func (q *request) forwardQuery(service string) (*pb.QueryAnswer, error) {
	forward, err := q.readQuery(service)
	if err != nil {
		return nil, err
	}
	if err := q.limitQuery(forward); err != nil {
		return nil, err
	}
	ans, err := q.sendQuery(forward)
	if err == nil && ans.GetCode() == "" && service != awsquery.STS {
		q.gateway.tickets.forgetRefusals() // The call may have created or enabled a key, which a script uses next.
	}
	return ans, err
}

// sendQuery calls a metaserver, and notes the action and the signer for the access log.
func (q *request) sendQuery(forward *pb.QueryRequest) (*pb.QueryAnswer, error) {
	ans, err := q.gateway.tickets.admin.Query(asGateway(q.ctx()), forward)
	if err != nil {
		return nil, err
	}
	q.operation.name, q.keyID = ans.GetAction(), ans.GetKeyId()
	q.verified, q.key.Owner = q.keyID != "", ans.GetOwner()
	q.actor = actor{ans.GetParent(), ans.GetSession(), ans.GetSubject()}
	return ans, nil
}

func (q *request) readQuery(service string) (*pb.QueryRequest, error) {
	r := q.http
	body, err := io.ReadAll(io.LimitReader(&idleTimeoutBody{ReadCloser: r.Body, control: q.response.control, timeout: q.gateway.cfg.StallTimeout},
		awsquery.MaxSize+1))
	switch _, stalled := errors.AsType[*sigv4.Error](err); {
	case stalled:
		return nil, err
	case err != nil:
		return nil, refuse("IncompleteBody", "the connection ended before the whole body had arrived")
	case len(body)+len(r.URL.RawQuery) > awsquery.MaxSize:
		return nil, refuse("RequestEntityTooLarge", "the parameters of a request must total at most "+strconv.Itoa(awsquery.MaxSize)+" bytes")
	}
	if service != sigv4.Service && sigv4.ServiceOf(r) == sigv4.Service {
		return nil, refuse(signatureMismatch, "the request is signed for the service s3; sign it for sts or iam")
	}
	call, err := sigv4.ParseCall(r, service, body, q.gateway.cfg.Now())
	if err != nil {
		return nil, err
	}
	forward := &pb.QueryRequest{Service: service, Body: body}
	if call == nil {
		forward.Query = r.URL.RawQuery
	} else {
		forward.KeyId, forward.Token, forward.Stamp, forward.Region = call.KeyID, call.Token, call.Stamp, call.Region
		forward.CanonicalRequest, forward.Signature = call.Canonical, call.MAC
	}
	for _, f := range q.factsOfConnection(nil) {
		forward.Facts = append(forward.Facts, &pb.Meta{Key: f.Key, Value: f.Value})
	}
	// Protobuf strings must be valid UTF-8.
	for _, text := range []*string{&forward.Query, &forward.KeyId, &forward.Token, &forward.Region} {
		*text = strings.ToValidUTF8(*text, "%")
	}
	return forward, nil
}

// queryRefusal is an error whose response a metaserver has written.
type queryRefusal struct {
	cause *sigv4.Error
	ans   *pb.QueryAnswer
}

func (e *queryRefusal) Error() string { return e.cause.Error() }
func (e *queryRefusal) Unwrap() error { return e.cause }

// queryCodes has the codes that STS and IAM use in place of those of S3, with their statuses. SDKs retry by them.
var queryCodes = map[string]awsquery.Error{
	"AuthorizationHeaderMalformed":      {Code: "IncompleteSignature", Status: http.StatusBadRequest},
	"AuthorizationQueryParametersError": {Code: "IncompleteSignature", Status: http.StatusBadRequest},
	"InternalError":                     {Code: "InternalFailure", Status: http.StatusInternalServerError},
	"InvalidURI":                        {Code: "MalformedQueryString", Status: http.StatusBadRequest},
	"RequestEntityTooLarge":             {Status: http.StatusRequestEntityTooLarge},
	"RequestTimeTooSkewed":              {Code: "RequestExpired", Status: http.StatusBadRequest},
	"SlowDown":                          {Code: "Throttling", Status: http.StatusBadRequest},
}

// failQuery logs the error of an STS or IAM request and sends it in the format of those services.
func (q *request) failQuery(err error) {
	e := asS3(err)
	if refusal, ok := errors.AsType[*queryRefusal](err); ok {
		q.logFailureAs(int(refusal.ans.GetStatus()), e, err)
		q.writeQueryResponse(int(refusal.ans.GetStatus()), refusal.ans.GetBody())
		return
	}
	other := queryCodes[e.Code]
	out := awsquery.Error{Status: cmp.Or(other.Status, statusOf(e)), Code: cmp.Or(other.Code, e.Code), Message: e.Message}
	q.logFailureAs(out.Status, e, err)
	q.writeQueryResponse(out.Status, out.Encode(q.service, q.id))
}

func (q *request) writeQueryResponse(status int, body []byte) {
	h := q.response.Header()
	h.Set("Content-Type", "text/xml")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	h.Set("Cache-Control", "no-store")
	h.Set("X-Amzn-Requestid", q.id)
	if q.respondsInJSON {
		h.Set("Content-Type", "application/json")
	}
	if q.service == awsquery.STS {
		allowAnyOrigin(h)
	}
	q.response.WriteHeader(status)
	_, _ = q.response.Write(body)
}
