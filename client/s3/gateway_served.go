package s3

import "time"

// Served describes a request that the gateway has served.
type Served struct {
	At   time.Time
	Took time.Duration
	// ID is the request id that the client got too, in the header x-amz-request-id.
	ID string
	// Operation is the S3 operation, such as PutObject. It is empty if the gateway refused the request before
	// identifying it.
	Operation string
	// Bucket is the bucket that the request names. If the request has failed, there may be no such bucket.
	Bucket string
	// Code is the code of the error, such as NoSuchKey, or empty.
	Code string
	// Status is the HTTP status. If the response ended early, it does not show the error, but Code does.
	Status int
	// Cut says why the response was truncated. It is empty for a complete response.
	Cut Cut
	// KeyID is the key that the request names, if it exists. The signature may still be wrong.
	KeyID string
	// Parent is the user or role whose permissions the access key or STS session has, such as user/ann or role/ci.
	// Session is the STS session's name, and Subject the "sub" claim of the JWT that created it.
	Parent, Session, Subject string
	// Owner is the tenant of the key. It may be empty for the default owner.
	Owner string
	// Received and Sent are the bytes of the bodies.
	Received, Sent int64
	// Method, Path, Remote and Agent are as the client has sent them, truncated to maxText bytes each. The query is
	// left out, because a presigned URL has its signature there. Behind one of Config.TrustedProxies, Remote is the
	// client's address, without a port.
	Method, Path, Remote, Agent string
}

// actor is the user or session behind a request, as in Served.
type actor struct{ parent, session, subject string }

// Cut is the cause of a response that has ended early.
type Cut string

// The reasons why a response can be truncated.
const (
	// CutByClient means that the client has closed the connection, or that the connection has failed.
	CutByClient Cut = "client"
	// CutByStall means that the client has read nothing for Config.StallTimeout.
	CutByStall Cut = "stall"
	// CutByFault means that the cluster or the gateway has failed.
	CutByFault Cut = "fault"
	// CutByShutdown means that the server has ended the request's context with the cause http.ErrServerClosed, or has called EndWatches.
	CutByShutdown Cut = "shutdown"
)

// maxText bounds the length of client-supplied strings in Served. Any valid object path fits.
const maxText = 2 << 10

func clip(text string) string { return text[:min(len(text), maxText)] }

// summarize returns what the gateway has done. err is how the request ended.
func (q *request) summarize(began time.Time, took time.Duration, err error, cut Cut) Served {
	s := Served{
		At: began, Took: took, ID: q.id, Operation: q.operation.name, Bucket: clip(q.bucket),
		Status: q.response.status, KeyID: q.keyID, Cut: cut, Received: q.body.count, Sent: q.response.sent,
		Parent: q.actor.parent, Session: q.actor.session, Subject: q.actor.subject, Owner: q.key.Owner,
		Method: clip(q.http.Method), Path: clip(q.http.URL.Path), Remote: q.http.RemoteAddr, Agent: clip(q.http.UserAgent()),
	}
	if err != nil {
		s.Code = asS3(err).Code
	}
	return s
}
