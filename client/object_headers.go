package client

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// WithCacheControl stores a Cache-Control header with the object, such as "max-age=3600". The S3 gateway and websites send
// it with the content, and [Object.Header] returns it. An empty value stores none.
//
// In Copy and Move, it changes only this header. They keep the others, unless WithUserMetadata replaces all metadata.
func WithCacheControl(value string) Option {
	return withHeader("WithCacheControl", "Cache-Control", value)
}

// WithContentDisposition is like [WithCacheControl] for Content-Disposition, such as `attachment; filename="a.pdf"`.
func WithContentDisposition(value string) Option {
	return withHeader("WithContentDisposition", "Content-Disposition", value)
}

// WithContentEncoding is like [WithCacheControl] for Content-Encoding, such as "gzip". It only describes the content:
// Put does not encode it, and Get does not decode it.
func WithContentEncoding(value string) Option {
	return withHeader("WithContentEncoding", "Content-Encoding", value)
}

// WithContentLanguage is like [WithCacheControl] for Content-Language, such as "de".
func WithContentLanguage(value string) Option {
	return withHeader("WithContentLanguage", "Content-Language", value)
}

// WithExpires is like [WithCacheControl] for Expires, which tells caches when their copy is stale. It deletes nothing;
// lifecycle rules do that. The zero time stores none.
func WithExpires(t time.Time) Option {
	value := ""
	if !t.IsZero() {
		value = t.UTC().Format(http.TimeFormat)
	}
	return withHeader("WithExpires", "Expires", value)
}

// Header returns the object's Cache-Control, Content-Disposition, Content-Encoding, Content-Language, Content-Type or
// Expires, whether the SDK or an S3 client has stored it. It returns "" if the object has none, and for other names.
func (o Object) Header(name string) string {
	switch http.CanonicalHeaderKey(name) {
	case "Content-Type":
		return o.ContentType
	case "Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Expires":
		return o.UserMetadata[keyOfHeader(name)]
	}
	return ""
}

// keyOfHeader returns the metadata key under which the S3 gateway, too, stores a header.
func keyOfHeader(name string) string { return protocol.S3KeyPrefix + strings.ToLower(name) }

func withHeader(option, name, value string) Option {
	return Option{option, verbPut | verbCompose, func(o *options) {
		if o.headers == nil {
			o.headers = map[string]string{}
		}
		o.headers[keyOfHeader(name)] = value
	}}
}

// metadataWithHeaders returns the metadata to store. The headers replace entries with their keys, and empty ones remove them.
func (o *options) metadataWithHeaders() []*pb.Meta {
	if o.headers == nil {
		return o.metadata
	}
	merged := options{metadata: slices.Clone(o.metadata)}
	merged.addMetadata(o.headers)
	return slices.DeleteFunc(merged.metadata, func(m *pb.Meta) bool {
		_, isHeader := o.headers[m.GetKey()]
		return isHeader && m.GetValue() == ""
	})
}
