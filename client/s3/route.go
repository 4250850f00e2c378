package s3

import (
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/s3/internal/sigv4"
	"github.com/ashlar/ashlar/protocol"
)

// operation is what one kind of request does. The gateway checks that the key allows verb. If that depends on
// more than the path, verb is Find, and run checks the rest.
type operation struct {
	name string
	verb Verb
	run  func(*request) error
}

// Levels of the path.
const (
	service = "service"
	bucket  = "bucket"
	object  = "object"
)

var withArticle = map[string]string{service: "the service", bucket: "a bucket", object: "an object"}

// route says which operation serves a request. sub has the parameters that ask for something
// special, such as location in GET /BUCKET?location, and the header of copies.
type route struct{ method, level, sub string }

// free lists the parameters that a plain operation has. Any other parameter asks for something
// special, and what is not in operations is refused. So a new kind of request that is not known
// here cannot be mistaken for one that is, such as PUT /BUCKET/NAME?something for an upload.
var free = map[route][]string{
	{http.MethodGet, service, ""}:   {"max-buckets", "continuation-token", "prefix", "bucket-region"},
	{http.MethodGet, bucket, ""}:    listParameters,
	{http.MethodGet, object, ""}:    readParameters,
	{http.MethodHead, object, ""}:   readParameters,
	{http.MethodDelete, object, ""}: {"versionId"},
}

var (
	listParameters = []string{
		"list-type", "prefix", "delimiter", "marker", "max-keys", "encoding-type", "continuation-token", "start-after", "fetch-owner",
		"max-uploads", "key-marker", "upload-id-marker", "version-id-marker",
		"withUpdatedAt", // mc asks for the time of lifecycle rules.
	}
	readParameters = []string{
		"versionId", "partNumber", "max-parts", "part-number-marker", "response-content-type", "response-content-language", "response-expires",
		"response-cache-control", "response-content-disposition", "response-content-encoding",
		"annotation-prefix", "max-annotation-results",
	}
)

// operations has everything that the gateway can do.
var operations = listOperations()

func listOperations() map[route]operation {
	out := map[route]operation{
		{http.MethodGet, service, ""}: {"ListBuckets", 0, (*request).listBuckets},

		{http.MethodPut, bucket, ""}:         {"CreateBucket", Write, (*request).createBucket},
		{http.MethodHead, bucket, ""}:        {"HeadBucket", Find, (*request).headBucket},
		{http.MethodDelete, bucket, ""}:      {"DeleteBucket", Delete, (*request).deleteBucket},
		{http.MethodGet, bucket, ""}:         {"ListObjects", Find, (*request).listObjects},
		{http.MethodGet, bucket, "versions"}: {"ListObjectVersions", Find, (*request).listVersions},
		{http.MethodGet, bucket, "location"}: {"GetBucketLocation", Find, (*request).getLocation},
		{http.MethodPost, bucket, "delete"}:  {"DeleteObjects", Find, (*request).deleteObjects},
		{http.MethodGet, bucket, "uploads"}:  {"ListMultipartUploads", Find, (*request).listUploads},
		{http.MethodPut, object, ""}:         {"PutObject", Write, (*request).putObject},
		{http.MethodGet, object, ""}:         {"GetObject", Read, (*request).getObject},
		{http.MethodHead, object, ""}:        {"HeadObject", Read, (*request).headObject},
		{http.MethodDelete, object, ""}:      {"DeleteObject", Delete, (*request).deleteObject},

		{http.MethodPut, object, copySource}:                          {"CopyObject", Write, (*request).copyObject},
		{http.MethodPost, object, "uploads"}:                          {"CreateMultipartUpload", Write, (*request).createUpload},
		{http.MethodPut, object, "partNumber&uploadId"}:               {"UploadPart", Write, (*request).putPart},
		{http.MethodPut, object, "partNumber&uploadId&" + copySource}: {"UploadPartCopy", Write, (*request).copyPart},
		{http.MethodPost, object, "uploadId"}:                         {"CompleteMultipartUpload", Write, (*request).completeUpload},
		{http.MethodDelete, object, "uploadId"}:                       {"AbortMultipartUpload", Write, (*request).abortUpload},
		{http.MethodGet, object, "uploadId"}:                          {"ListParts", Write, (*request).listOwnParts},

		{http.MethodGet, object, "annotation"}:                {"ListObjectAnnotations", Read, (*request).listAnnotations},
		{http.MethodGet, object, "annotation&annotationName"}: {"GetObjectAnnotation", Read, (*request).getAnnotation},
		{http.MethodPut, object, "annotation&annotationName"}: {"PutObjectAnnotation", Write, (*request).putAnnotation},

		{http.MethodGet, object, "legal-hold"}:     {"GetObjectLegalHold", Read, missing("ObjectLockConfigurationNotFoundError")},
		{http.MethodGet, object, "retention"}:      {"GetObjectRetention", Read, missing("ObjectLockConfigurationNotFoundError")},
		{http.MethodGet, bucket, "requestPayment"}: {"GetBucketRequestPayment", List, (*request).getPayer},
		{http.MethodGet, bucket, "versioning"}:     {"GetBucketVersioning", Find, unset("VersioningConfiguration")},
		{http.MethodGet, bucket, "accelerate"}:     {"GetBucketAccelerateConfiguration", List, unset("AccelerateConfiguration")},
		{http.MethodGet, bucket, "logging"}:        {"GetBucketLogging", List, unset("BucketLoggingStatus")},
		{http.MethodGet, bucket, "notification"}:   {"GetBucketNotificationConfiguration", List, unset("NotificationConfiguration")},
		{http.MethodGet, bucket, "object-lock"}:    {"GetObjectLockConfiguration", List, missing("ObjectLockConfigurationNotFoundError")},
	}
	for sub, is := range map[string]struct{ name, code string }{
		"policy":      {"GetBucketPolicy", "NoSuchBucketPolicy"},
		"lifecycle":   {"GetBucketLifecycleConfiguration", "NoSuchLifecycleConfiguration"},
		"website":     {"GetBucketWebsite", "NoSuchWebsiteConfiguration"},
		"encryption":  {"GetBucketEncryption", "ServerSideEncryptionConfigurationNotFoundError"},
		"replication": {"GetBucketReplication", "ReplicationConfigurationNotFoundError"},
	} {
		out[route{http.MethodGet, bucket, sub}] = operation{is.name, List, missing(is.code)}
	}
	addSettings(out)
	// versionId is not free for PUT, because an upload cannot have one.
	for _, sub := range []string{"acl", "tagging"} {
		out[route{http.MethodPut, object, sub + "&versionId"}] = out[route{http.MethodPut, object, sub}]
	}
	return out
}

// route finds the operation of a request, its bucket and its object.
func (q *request) route() error {
	var err error
	if q.query, err = url.ParseQuery(q.http.URL.RawQuery); err != nil {
		return refuse("InvalidURI", "the query is invalid")
	}
	if err := q.takeHoistedHeaders(); err != nil {
		return err
	}
	q.bucket, q.name = q.gateway.splitPath(q.http)
	level := service
	switch {
	case q.name != "":
		level = object
	case q.bucket != "":
		level = bucket
	}
	subs := specialParameters(q.query, free[route{q.http.Method, level, ""}])
	if q.http.Header.Get(copySource) != "" {
		subs = append(subs, copySource)
	}
	at := route{q.http.Method, level, strings.Join(subs, "&")}
	known := false
	if q.operation, known = operations[at]; !known {
		return notImplemented(strings.TrimSuffix(at.method+" of "+withArticle[level]+" with ?"+at.sub, " with ?"))
	}
	if err := refuseHeaders(q.http.Header, q.operation.name); err != nil {
		return err
	}
	if q.bucket == "" {
		return nil
	}
	if err := checkOpenBucket(q.bucket); err != nil {
		return err
	}
	if len(q.name) > protocol.MaxNameLength {
		return refuse("KeyTooLongError", "the name of an object has at most 1024 bytes")
	}
	return nil
}

// checkOpenBucket refuses names that no bucket has, and buckets that S3 clients cannot use.
func checkOpenBucket(bucket string) error {
	if err := protocol.CheckBucket(bucket); err != nil {
		return refuse("InvalidBucketName", protocol.AsError(err).Detail)
	}
	if bucket == StateBucket || bucket == protocol.BackupBucket {
		return refuse("AccessDenied", "the bucket "+bucket+" belongs to Ashlar")
	}
	return nil
}

// takeHoistedHeaders moves headers from the query to their place. Clients write them there when
// they presign a URL. S3 ignores the checksums among them, and so must we: when a client signs a URL
// there is no content yet, so some sign the checksum of nothing.
func (q *request) takeHoistedHeaders() error {
	h, cloned := q.http.Header, false
	for name, values := range q.query {
		if !isHoisted(name) || sigv4.IsParameter(name) || checksumOf(name) != nil {
			continue
		}
		if !cloned { // A handler must not change the headers of its request.
			h, cloned = h.Clone(), true
		}
		if !isToken(name) {
			return refuse("InvalidArgument", protocol.Quote(name)+" cannot be the name of a header")
		}
		if len(values) > 1 || h.Get(name) != "" && h.Get(name) != values[0] {
			return refuse("InvalidRequest", "the request has several values of "+protocol.Quote(name))
		}
		h.Set(name, values[0])
	}
	q.http.Header = h
	return nil
}

func isHoisted(name string) bool { return strings.HasPrefix(strings.ToLower(name), "x-amz-") }

// specialParameters returns the parameters that are neither free nor part of the signature.
func specialParameters(query url.Values, free []string) []string {
	var out []string
	for name := range query {
		if name != "x-id" && !isHoisted(name) && !slices.Contains(free, name) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// splitPath returns the bucket and the object of a request. The bucket is the first part of the
// path, or of the host name.
func (g *Gateway) splitPath(r *http.Request) (bucket, name string) {
	path := strings.TrimPrefix(r.URL.Path, "/")
	host := strings.ToLower(r.Host)
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	for _, domain := range []string{strings.ToLower(g.cfg.Domain), "localhost"} {
		if domain == "" {
			continue
		}
		if host == domain {
			break
		}
		if bucket, found := strings.CutSuffix(host, "."+domain); found {
			return bucket, path
		}
	}
	bucket, name, _ = strings.Cut(path, "/")
	return bucket, name
}
