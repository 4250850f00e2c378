package s3event

import (
	"cmp"
	"net/textproto"
	"net/url"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	created       = "s3:ObjectCreated:*"
	minioTagged   = "s3:ObjectCreated:PutTagging"
	minioUntagged = "s3:ObjectCreated:DeleteTagging"
	// defaultContentType is what the gateway returns for an object without one.
	defaultContentType = "binary/octet-stream"
)

// minioNames has the events that MinIO names differently.
var minioNames = map[string]string{tagged: minioTagged, untagged: minioUntagged, expired: removed, expiryMarked: marked}

func minioName(name string) string { return cmp.Or(minioNames[name], name) }

// matchesInMinIO is Matches for a receiver that was written for MinIO. There, an expiry is a removal, and a change of tags
// or locks is a creation.
func matchesInMinIO(pattern, name string) bool {
	return Matches(pattern, name) || Matches(pattern, minioName(name)) || pattern == created && (name == retention || name == legalHold)
}

// Origin is where a request has come from, in MinIO's records. The feed knows only the host.
type Origin struct {
	Host      string `json:"host"`
	Port      string `json:"port"`
	UserAgent string `json:"userAgent"`
}

// NewMinIORecord is NewRecord in MinIO's format. It has no region, like a MinIO that was given none.
func NewMinIORecord(s Source, e *pb.FeedEvent) Record {
	s.Region, s.Configuration = "", cmp.Or(s.Configuration, "Config")
	r := NewRecord(s, e)
	r.EventVersion, r.EventSource, r.EventName = "2.0", "minio:s3", minioName(Name(e))
	r.RequestParameters["principalId"], r.RequestParameters["region"] = e.GetKey(), ""
	r.Origin = &Origin{Host: r.RequestParameters["sourceIPAddress"]}
	object := &r.S3.Object
	if object.Key = url.QueryEscape(e.GetName()); isDelete(e) {
		return r
	}
	object.ContentType = cmp.Or(object.ContentType, defaultContentType)
	object.UserMetadata = map[string]string{"content-type": object.ContentType}
	for _, m := range e.GetUserMetadata() {
		object.UserMetadata[minioHeader(m.GetKey())] = m.GetValue()
	}
	return r
}

// minioHeader spells a key of an event's metadata as MinIO does: the user's in mixed case, other headers in lower case.
func minioHeader(key string) string {
	header, isOwn := strings.CutPrefix(key, protocol.S3KeyPrefix)
	switch users, isEscaped := strings.CutPrefix(header, "meta:"); {
	case !isOwn:
		return "X-Amz-Meta-" + textproto.CanonicalMIMEHeaderKey(key)
	case isEscaped:
		return "X-Amz-Meta-" + textproto.CanonicalMIMEHeaderKey(users)
	case header == "storage-class":
		return "x-amz-storage-class"
	}
	return header
}
