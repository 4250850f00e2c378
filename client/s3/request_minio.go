package s3

import (
	"cmp"
	"maps"
	"mime"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/sigv2"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/internal/s3/website"
)

// MinIO takes requests that S3 refuses, and its applications depend on that. Where the gateway follows MinIO, it rewrites
// such a request into the one that S3 would take, unless that would give access or lose data. So the operations need
// not know of it. integration/miniowire compares the result with a real MinIO.

const (
	contentHashHeader = "X-Amz-Content-Sha256"
	hashOfNothing     = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

// findDialect sets q.isLikeMinIO. That depends on the gateway and the cluster, but never on the key, because a name
// must mean the same object for everybody.
func (q *request) findDialect() error {
	switch cfg := &q.gateway.cfg; {
	case cfg.MinIORequests || cfg.MinIOAccess:
		q.isLikeMinIO = true
	case q.ticket == nil || q.ticket.minioAccess:
		known, err := q.gateway.privileges.find(q.ctx(), q.gateway.client)
		if err != nil {
			return err
		}
		q.isLikeMinIO = known.minioAccess
	}
	return nil
}

// adaptSignature prepares the headers of a request for the check of its signature. lacksHash means that the client has
// sent no hash of the body, and has signed that of an empty one, as curl 7 does.
func (q *request) adaptSignature() (lacksHash bool, err error) {
	h := q.http.Header
	authorization := first(h, "Authorization")
	isPresigned := strings.Contains(q.http.URL.RawQuery, "Signature=")
	// If the signature lists the header, somebody has removed it, and may have added a body.
	lacksHash = strings.HasPrefix(authorization, signedV4) && first(h, contentHashHeader) == "" && isLeftUnsigned(q.http, contentHashHeader)
	var dropped []string
	isRead := q.http.Method == http.MethodGet || q.http.Method == http.MethodHead
	isForProxy := isPresigned && h["Authorization"] != nil && !strings.HasPrefix(authorization, signedV2)
	isForApplication := isRead && strings.HasPrefix(authorization, "Bearer ")
	if isForProxy || isForApplication {
		dropped = append(dropped, "Authorization")
	}
	// Browsers add these to presigned uploads. Neither has an effect in MinIO.
	for _, name := range []string{aclHeader, "X-Amz-User-Agent"} {
		if h[name] == nil || !isLeftUnsigned(q.http, name) {
			continue
		}
		if name == aclHeader {
			if _, err := q.gateway.privileges.find(q.ctx(), q.gateway.client); err != nil { // ignoresACLs reads the result.
				return false, err
			}
			if !q.ignoresACLs() {
				continue
			}
		}
		dropped = append(dropped, name)
	}
	if !lacksHash && dropped == nil {
		return false, nil
	}
	if err := q.findDialect(); err != nil || !q.isLikeMinIO {
		return false, err
	}
	q.http.Header = h.Clone()
	for _, name := range dropped {
		delete(q.http.Header, name)
	}
	if lacksHash {
		q.http.Header.Set(contentHashHeader, hashOfNothing)
	}
	return lacksHash, nil
}

// isLeftUnsigned reports whether r has a signature of version 4 that does not cover a header.
func isLeftUnsigned(r *http.Request, header string) bool {
	_, signed, found := strings.Cut(first(r.Header, "Authorization"), "SignedHeaders=")
	if !found {
		query, _ := sigv4.ParseQuery(r.URL.RawQuery)
		signed = query.Get("X-Amz-SignedHeaders")
	}
	return signed != "" && !strings.Contains(strings.ToLower(signed), strings.ToLower(header))
}

// takeBodyUnsigned makes the body count as one that is not signed, also for the conditions of policies.
func (q *request) takeBodyUnsigned() (err error) {
	q.http.Header.Set(contentHashHeader, "UNSIGNED-PAYLOAD")
	q.signature, err = sigv4.Unsigned(q.http)
	return err
}

// adaptToMinIO rewrites the query and the headers of an authenticated request.
func (q *request) adaptToMinIO() error {
	if err := q.findDialect(); err != nil || !q.isLikeMinIO {
		return err
	}
	r := q.http
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	r.Header = maps.Clone(r.Header) // A handler must not change the headers of its request.
	q.adaptQuery(isRead)
	if isRead {
		// Some programs send the headers of their uploads with every request.
		maps.DeleteFunc(r.Header, func(name string, _ []string) bool {
			return name == storageClassHeader || slices.Contains(lockHeaders, name)
		})
		return nil
	}
	q.adaptUpload(r.Header)
	return nil
}

func (q *request) adaptQuery(isRead bool) {
	if len(q.query) == 0 {
		return
	}
	if q.query.Get("versionId") == "" {
		q.query.Del("versionId")
	}
	if isRead && q.query.Get("partNumber") == "" {
		q.query.Del("partNumber")
	}
	if strings.EqualFold(q.query.Get("encoding-type"), "url") {
		q.query.Set("encoding-type", "url")
	}
	isV2 := sigv2.IsUsed(q.http)
	for _, name := range slices.Sorted(maps.Keys(q.query)) {
		lower, header := strings.ToLower(name), http.CanonicalHeaderKey(name)
		switch {
		case isV2 && name == "Expires": // It belongs to the signature.
		case isV2 && (overridable[lower] != "" || header == "Content-Type"):
			// Version 2 signs these only in S3's form. In another, whoever has the URL could add them.
		case overridable[lower] != "" && !q.query.Has(lower):
			q.query[lower] = q.query[name]
		case !isRead && isContentHeader(header) && q.http.Header[header] == nil:
			q.http.Header.Set(header, q.query.Get(name))
		}
	}
}

// adaptUpload rewrites the headers of a write, or the fields of a form.
func (q *request) adaptUpload(h http.Header) {
	if types := h["Content-Type"]; types != nil && types[0] == "" {
		h.Set("Content-Type", guessContentType(q.name))
	}
	for _, name := range []string{lockModeHeader, legalHoldHeader} {
		if h[name] != nil {
			h.Set(name, strings.ToUpper(listIn(h, name)))
		}
	}
	for name, values := range h {
		if checksumOf(name) == nil {
			continue
		}
		h[name] = slices.Compact(slices.Clone(values))
		if listIn(h, name) == "" {
			delete(h, name)
		}
	}
	q.originals = replaceUnstorable(h)
}

// guessContentType returns what MinIO stores for an empty Content-Type, and for a form without one.
func guessContentType(name string) string {
	known := cmp.Or(mime.TypeByExtension(path.Ext(name)), website.AssetType(name), "application/octet-stream")
	withoutCharset, _, _ := strings.Cut(known, ";")
	return withoutCharset
}

// isFormTarget reports whether a form is sent to its bucket. MinIO ignores further slashes, and parameters that select
// no operation.
func (q *request) isFormTarget() bool {
	rawQuery := q.http.URL.RawQuery
	if !q.isLikeMinIO {
		return q.bucket != "" && q.name == "" && rawQuery == ""
	}
	query, err := parseQuery(rawQuery)
	for name, values := range query {
		if isHoisted(name) || isSelector(http.MethodPost, bucket, name, values[0]) {
			return false
		}
	}
	return q.bucket != "" && strings.Trim(q.name, "/") == "" && err == nil
}

// showETagLikeMinIO repeats in a header the ETag that S3 has only in the body.
func (q *request) showETagLikeMinIO(o client.Object) {
	if q.isLikeMinIO {
		q.response.Header().Set("Etag", etagOf(o))
	}
}
