package s3

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/s3/internal/sigv2"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol"
)

// The levels of resource that a URL path can address.
const (
	service = "service"
	bucket  = "bucket"
	object  = "object"
)

func levelOf(bucketName, name string) string {
	switch {
	case name != "":
		return object
	case bucketName != "":
		return bucket
	}
	return service
}

var withArticle = map[string]string{service: "the service", bucket: "a bucket", object: "an object"}

// route is the key that selects an S3 operation. sub holds the subresource parameters, such as location in GET
// /BUCKET?location, and the copy source header if there is one.
type route struct{ method, level, sub string }

// route finds the operation of a request, its bucket and its object.
func (q *request) route() error {
	var err error
	if q.query, err = parseQuery(q.http.URL.RawQuery); err != nil {
		return refuse("InvalidURI", "the query is invalid")
	}
	if err := q.takeHoistedHeaders(); err != nil {
		return err
	}
	if q.bucket, q.name, err = q.splitSignedPath(); err != nil {
		return err
	}
	if err := q.adaptToMinIO(); err != nil {
		return err
	}
	if isUpload := q.http.Method == http.MethodPut || q.http.Method == http.MethodPost; isUpload && !q.isLikeMinIO && hasRawBytes(q.http.Header) {
		q.http.Header = q.http.Header.Clone()
		q.originals = replaceUnstorable(q.http.Header)
	}
	level := levelOf(q.bucket, q.name)
	var subs []string
	for name, values := range q.query {
		if isSelector(q.http.Method, level, name, values[0]) {
			subs = append(subs, name)
		}
	}
	slices.Sort(subs)
	if _, copies := q.http.Header[copySource]; copies && q.http.Method == http.MethodPut {
		subs = append(subs, copySource)
	}
	at := route{q.http.Method, level, strings.Join(subs, "&")}
	known := false
	if q.operation, known = operationAt[at]; !known {
		return notImplemented(strings.TrimSuffix(at.method+" of "+withArticle[level]+" with ?"+at.sub, " with ?"))
	}
	if err := q.findImportedPolicy(); err != nil {
		return err
	}
	if err := q.refuseHeaders(q.http.Header, q.operation.headers); err != nil {
		return err
	}
	if q.bucket == "" {
		return nil
	}
	return checkOpenBucket(q.bucket)
}

// parseQuery reads a query as the signature does: a semicolon is a character like any other.
func parseQuery(raw string) (url.Values, error) {
	return url.ParseQuery(strings.ReplaceAll(raw, ";", "%3B"))
}

// checkOpenBucket refuses names that no bucket has, and buckets that S3 clients cannot use.
func checkOpenBucket(bucket string) error {
	if err := protocol.CheckBucket(bucket); err != nil {
		return refuse("InvalidBucketName", protocol.AsError(err).Detail)
	}
	if bucket == StateBucket || bucket == protocol.BackupBucket {
		return refuse("AccessDenied", "the bucket "+bucket+" is reserved for Ashlar; use another bucket")
	}
	return nil
}

// takeHoistedHeaders turns headers that a presigned URL carries as query parameters back into headers. Like S3, it
// ignores checksums among them: there is no content yet when a URL is signed, so some clients sign the checksum of an
// empty body. Signature Version 2 is the exception. It signs parameters and headers alike, so anyone could otherwise
// disable a signed checksum by moving it into the query.
func (q *request) takeHoistedHeaders() error {
	h, cloned := q.http.Header, false
	for name, values := range q.query {
		if !isHoisted(name) || sigv4.IsParameter(name) || checksumOf(name) != nil && !sigv2.IsUsed(q.http) {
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

// splitPath returns the bucket and the object of a request. The bucket is the first part of the
// path, or of the host name.
func (g *Gateway) splitPath(r *http.Request) (bucket, name string) {
	path := strings.TrimPrefix(r.URL.Path, "/")
	if bucket := g.bucketInHost(hostOf(r)); bucket != "" {
		return bucket, path
	}
	bucket, name, _ = strings.Cut(path, "/")
	return bucket, name
}

// bucketInHost returns the bucket that a host name begins with, or an empty string if it names only the gateway.
func (g *Gateway) bucketInHost(host string) string {
	if domain := strings.ToLower(g.cfg.Domain); domain != "" {
		if bucket, found := strings.CutSuffix(host, "."+domain); found {
			return bucket
		}
		if host == domain {
			return ""
		}
	}
	labels, local := strings.CutSuffix(host, ".localhost")
	if !local {
		return ""
	}
	// As at AWS, the label s3 begins the name of the gateway: s3.localhost, BUCKET.s3.localhost, s3.app.localhost.
	if at := strings.LastIndex("."+labels+".", ".s3."); at >= 0 {
		return labels[:max(at-1, 0)]
	}
	return labels
}

// hostOf returns the host name of a request, in lower case and without the port.
func hostOf(r *http.Request) string { return strings.ToLower(hostport.Host(r.Host)) }
