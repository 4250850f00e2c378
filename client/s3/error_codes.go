package s3

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"net/http"
	"strconv"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol"
)

// statuses has the HTTP status of every error code that the gateway responds with.
var statuses = map[string]int{
	"AccessForbidden":                         http.StatusForbidden,
	"AccessDenied":                            http.StatusForbidden,
	"AuthorizationHeaderMalformed":            http.StatusBadRequest,
	"AuthorizationQueryParametersError":       http.StatusBadRequest,
	"BadDigest":                               http.StatusBadRequest,
	"AccessControlListNotSupported":           http.StatusBadRequest,
	"BadRequest":                              http.StatusBadRequest,
	"BucketAlreadyExists":                     http.StatusConflict,
	"BucketAlreadyOwnedByYou":                 http.StatusConflict,
	"BucketNotEmpty":                          http.StatusConflict,
	"ConditionalRequestConflict":              http.StatusConflict,
	"EntityTooLarge":                          http.StatusBadRequest,
	"EntityTooSmall":                          http.StatusBadRequest,
	"ExpiredToken":                            http.StatusBadRequest,
	"InvalidToken":                            http.StatusBadRequest,
	"IncompleteBody":                          http.StatusBadRequest,
	"InsufficientStorage":                     http.StatusInsufficientStorage,
	"InternalError":                           http.StatusInternalServerError,
	"InvalidAccessKeyId":                      http.StatusForbidden,
	"InvalidArgument":                         http.StatusBadRequest,
	"InvalidBucketAclWithObjectOwnership":     http.StatusBadRequest,
	"InvalidTag":                              http.StatusBadRequest,
	"UnresolvableGrantByEmailAddress":         http.StatusBadRequest,
	"InvalidBucketState":                      http.StatusConflict,
	"InvalidRetentionPeriod":                  http.StatusBadRequest,
	"NoSuchObjectLockConfiguration":           http.StatusNotFound,
	"InvalidBucketName":                       http.StatusBadRequest,
	"InvalidDigest":                           http.StatusBadRequest,
	"InvalidPart":                             http.StatusBadRequest,
	"InvalidPartOrder":                        http.StatusBadRequest,
	"InvalidPartNumber":                       http.StatusRequestedRangeNotSatisfiable,
	"InvalidRange":                            http.StatusRequestedRangeNotSatisfiable,
	"InvalidRedirectLocation":                 http.StatusBadRequest,
	"InvalidRequest":                          http.StatusBadRequest,
	"InvalidURI":                              http.StatusBadRequest,
	"KeyTooLongError":                         http.StatusBadRequest,
	"MalformedTrailerError":                   http.StatusBadRequest,
	"InvalidPolicyDocument":                   http.StatusBadRequest,
	"MalformedPOSTRequest":                    http.StatusBadRequest,
	"MaxPostPreDataLengthExceeded":            http.StatusBadRequest,
	"MalformedPolicy":                         http.StatusBadRequest,
	"RequestHeaderSectionTooLarge":            http.StatusBadRequest,
	"MalformedXML":                            http.StatusBadRequest,
	"MetadataTooLarge":                        http.StatusBadRequest,
	"MissingContentLength":                    http.StatusLengthRequired,
	"NoSuchAnnotation":                        http.StatusNotFound,
	"NoSuchBucket":                            http.StatusNotFound,
	"NoSuchKey":                               http.StatusNotFound,
	"NoSuchUpload":                            http.StatusNotFound,
	"IllegalVersioningConfigurationException": http.StatusBadRequest,
	"MethodNotAllowed":                        http.StatusMethodNotAllowed,
	"NoSuchVersion":                           http.StatusNotFound,
	"NotImplemented":                          http.StatusNotImplemented,
	"NotModified":                             http.StatusNotModified,
	"OperationAborted":                        http.StatusConflict,
	"PreconditionFailed":                      http.StatusPreconditionFailed,
	"QuotaExceeded":                           http.StatusForbidden,
	"RequestTimeout":                          http.StatusBadRequest,
	"RequestTimeTooSkewed":                    http.StatusForbidden,
	"ServiceUnavailable":                      http.StatusServiceUnavailable,
	"SignatureDoesNotMatch":                   http.StatusForbidden,
	"SlowDown":                                http.StatusServiceUnavailable,
	"XAmzContentSHA256Mismatch":               http.StatusBadRequest,

	// Responses to requests for settings that no bucket has.
	"NoSuchBucketPolicy":                             http.StatusNotFound,
	"NoSuchConfiguration":                            http.StatusNotFound,
	"NoSuchCORSConfiguration":                        http.StatusNotFound,
	"NoSuchLifecycleConfiguration":                   http.StatusNotFound,
	"NoSuchPublicAccessBlockConfiguration":           http.StatusNotFound,
	"NoSuchTagSet":                                   http.StatusNotFound,
	"NoSuchWebsiteConfiguration":                     http.StatusNotFound,
	"ObjectLockConfigurationNotFoundError":           http.StatusNotFound,
	"OwnershipControlsNotFoundError":                 http.StatusNotFound,
	"ReplicationConfigurationNotFoundError":          http.StatusNotFound,
	"ServerSideEncryptionConfigurationNotFoundError": http.StatusNotFound,
}

// refuse makes an error with a code of S3.
func refuse(code, message string) *sigv4.Error { return &sigv4.Error{Code: code, Message: message} }

func notImplemented(what string) *sigv4.Error {
	return refuse("NotImplemented", "this gateway does not support "+what)
}

// codes maps error kinds to S3 error codes, for the kinds that clients handle specially.
var codes = map[protocol.Kind]string{
	protocol.NotFound:           "NoSuchKey",
	protocol.NoSuchBucket:       "NoSuchBucket",
	protocol.BucketExists:       "BucketAlreadyExists",
	protocol.NotAdopted:         "SlowDown",
	protocol.BucketNotEmpty:     "BucketNotEmpty",
	protocol.ReadOnly:           "AccessDenied",
	protocol.Locked:             "AccessDenied",
	protocol.NoObjectLock:       "InvalidRequest",
	protocol.NoFeed:             "InvalidRequest",
	protocol.CursorExpired:      "InvalidRequest",
	protocol.NeedsVersioning:    "InvalidBucketState",
	protocol.Conflict:           "OperationAborted",
	protocol.VersionExists:      "OperationAborted",
	protocol.PreconditionFailed: "PreconditionFailed",
	protocol.Changed:            "ConditionalRequestConflict",
	protocol.InvalidArgument:    "InvalidArgument",
	protocol.TooLarge:           "EntityTooLarge",
	protocol.RangeInvalid:       "InvalidRange",
	protocol.Unsupported:        "NotImplemented",
	protocol.Full:               "InsufficientStorage",
	protocol.QuotaExceeded:      "QuotaExceeded",
	protocol.Busy:               "SlowDown",
	protocol.LimitExceeded:      "SlowDown",
	protocol.Unavailable:        "ServiceUnavailable",
	protocol.LayoutUnready:      "ServiceUnavailable",
	protocol.ClaimsRefused:      "ServiceUnavailable",
	protocol.Canceled:           "ServiceUnavailable",
	protocol.NotLeader:          "ServiceUnavailable",
	protocol.UnknownOutcome:     "ServiceUnavailable",
	protocol.SessionExpired:     "ServiceUnavailable",
	protocol.StaleRequest:       "ServiceUnavailable",
	protocol.NotRegistered:      "ServiceUnavailable",
	protocol.Unauthorized:       "AccessDenied",
	protocol.MalformedPolicy:    "MalformedPolicy",
	protocol.ACLsDisabled:       "AccessControlListNotSupported",
}

// asS3 turns any error into one with a code of S3.
func asS3(err error) *sigv4.Error {
	if known, ok := errors.AsType[*sigv4.Error](err); ok {
		return known
	}
	if movemark.IsRefusal(err) || errors.Is(err, client.ErrIncomplete) {
		return refuse("ServiceUnavailable", protocol.AsError(err).Detail)
	}
	code := codes[protocol.KindOf(err)]
	switch {
	case code != "":
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		code = "ServiceUnavailable"
	default:
		code = "InternalError"
	}
	if message := faults[code]; message != "" {
		if o, found := errors.AsType[*protocol.Obstacle](err); found {
			message = o.Why + ". What helps: " + o.Next
		}
		return refuse(code, message)
	}
	return refuse(code, protocol.AsError(err).Detail)
}

// faults has generic messages for server-side errors. The original text names servers and folders, which S3 clients
// must not see, so it goes only to the gateway's log. A protocol.Obstacle is safe to show, and replaces the generic
// message.
var faults = map[string]string{
	"InsufficientStorage": "the cluster has no space for this; `ashlar status` tells its operator why",
	"InternalError":       "the cluster or its gateway has failed; the gateway's log has the reason beside the id of this request",
	"ServiceUnavailable":  "the cluster cannot do this now; the gateway's log has the reason beside the id of this request",
}

// explainLeft keeps a client's disconnect, which cancels its request, from counting as a fault of the cluster.
func explainLeft(ctx context.Context, err error) error {
	var known *sigv4.Error
	if ctx.Err() == nil || errors.As(err, &known) {
		return err
	}
	return refuse("RequestTimeout", "the client has closed the connection before the response")
}

const (
	requestIDHeader = "X-Amz-Request-Id"
	hostIDHeader    = "X-Amz-Id-2"
)

type errorResponse struct {
	XMLName xml.Name `xml:"Error"`
	errorText
	details
	Resource  string
	RequestID string `xml:"RequestId"`
	HostID    string `xml:"HostId"`
}

// details are the elements that only some errors have. Programs read them.
type details struct {
	BucketName       string `xml:",omitempty"`
	Key              string `xml:",omitempty"`
	UploadID         string `xml:"UploadId,omitempty"`
	Condition        string `xml:",omitempty"`
	RangeRequested   string `xml:",omitempty"`
	ActualObjectSize *int64
}

// detailedError carries details that cannot be derived from the request.
type detailedError struct {
	cause error
	details
}

func (e *detailedError) Error() string { return e.cause.Error() }
func (e *detailedError) Unwrap() error { return e.cause }

func refuseMissingBucket(bucket string) error {
	return &detailedError{refuse("NoSuchBucket", "there is no bucket "+bucket), details{BucketName: bucket}}
}

// nameMissing adds the object's name to err if it is a NoSuchKey error.
func nameMissing(err error, name string) error {
	if err == nil || asS3(err).Code != "NoSuchKey" {
		return err
	}
	return &detailedError{err, details{Key: name}}
}

// describeError returns the body of the response to err, which the client gets as e.
func (q *request) describeError(e *sigv4.Error, err error) errorResponse {
	out := errorResponse{errorText: wordError(e), Resource: q.http.URL.Path, RequestID: q.id, HostID: q.id}
	if detailed, found := errors.AsType[*detailedError](err); found {
		out.details = detailed.details
	}
	switch e.Code {
	case "NoSuchBucket":
		out.BucketName = cmp.Or(out.BucketName, q.bucket)
	case "BucketAlreadyExists", "BucketAlreadyOwnedByYou", "BucketNotEmpty":
		out.BucketName = q.bucket
	case "NoSuchKey", "NoSuchVersion":
		out.Key = cmp.Or(out.Key, q.name)
	case "NoSuchUpload":
		out.UploadID = q.query.Get("uploadId")
	case "PreconditionFailed":
		out.Condition = onlyCondition(q.http.Header)
	case "InvalidRange":
		out.RangeRequested = first(q.http.Header, "Range")
	}
	return out
}

// cacheHeaders are those of the object that NotModified repeats, because a cache renews its copy with them
// (RFC 9110, section 15.4.5).
var cacheHeaders = []string{"Etag", "Last-Modified", "Cache-Control", "Expires"}

// statusOf returns the status of a response with this error.
func statusOf(e *sigv4.Error) int { return cmp.Or(statuses[e.Code], http.StatusInternalServerError) }

// fail responds with an error.
func (q *request) fail(err error) {
	if _, isForwarded := errors.AsType[*queryRefusal](err); isForwarded || q.service != "" {
		q.failQuery(err)
		return
	}
	err = q.suggestDomain(err)
	e := asS3(err)
	status := statusOf(e)
	q.logFailure(e, err)
	if q.keptAlive {
		q.writeXML(status, q.describeError(e, err))
		return
	}
	if q.response.written {
		return // The declared length is not reached, so net/http closes the connection.
	}
	h := q.response.Header()
	if status == http.StatusNotModified {
		clearObject(h, cacheHeaders...)
		q.response.WriteHeader(status)
		return
	}
	clearObject(h, healthHeaders...)
	describeMarker(h, err)
	out := q.describeError(e, err)
	if out.ActualObjectSize != nil {
		h.Set("Content-Range", "bytes */"+strconv.FormatInt(*out.ActualObjectSize, 10))
	}
	if status == http.StatusServiceUnavailable {
		h.Set("Retry-After", "1")
	}
	if q.visit != nil {
		q.writeErrorPage(status, e.Message)
		return
	}
	if q.http.Method == http.MethodHead {
		q.response.WriteHeader(status)
		return
	}
	if q.respondsInJSON {
		q.writeJSON(status, out.errorText)
		return
	}
	q.writeXML(status, out)
}
