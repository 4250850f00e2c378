package s3

import (
	"cmp"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// own is the prefix of the gateway's internal metadata keys. It contains a colon, which header names cannot, so no
	// S3 client can write such a key.
	own = protocol.S3KeyPrefix
	// keyETag is the MD5 of the content in hexadecimal digits.
	keyETag = protocol.ETagKey
	// escaped is prepended to an S3 client's metadata keys that would otherwise collide with Ashlar's own, such as
	// ashlar-type.
	escaped = own + "meta:"
	// ashlarKeys is the prefix of the metadata keys in which `ashlar cp` stores file modes and links.
	ashlarKeys = protocol.FileKeyPrefix
	// maxKeptHeaders bounds the metadata bytes used by stored HTTP headers (keptHeaders) and escaped user keys. The
	// rest of protocol.MaxOwnMetadata is reserved for what the gateway adds: the ETag, checksums, the owner, and
	// multipart upload details.
	maxKeptHeaders = protocol.MaxOwnMetadata - 1<<10

	// keyStorageClass is the metadata key for the storage class. It is omitted for STANDARD.
	keyStorageClass    = own + "storage-class"
	storageClassHeader = "X-Amz-Storage-Class"
	standardClass      = "STANDARD"
	reducedClass       = "REDUCED_REDUNDANCY"

	metaHeader         = "X-Amz-Meta-"
	defaultContentType = "binary/octet-stream"
)

// keptHeader is a header and its key in the metadata.
type keptHeader struct{ name, key string }

// keptHeaders are stored with an object and returned with it.
var keptHeaders = []keptHeader{
	{"Cache-Control", own + "cache-control"},
	{"Content-Disposition", own + "content-disposition"},
	{"Content-Encoding", own + "content-encoding"},
	{"Content-Language", own + "content-language"},
	{"Expires", own + "expires"},
}

// setStorageClass records the class that a request names. It does not change the redundancy: a bucket's own settings
// give at least what REDUCED_REDUNDANCY asks for.
func setStorageClass(metadata map[string]string, h http.Header) {
	delete(metadata, keyStorageClass)
	if h.Get(storageClassHeader) == reducedClass {
		metadata[keyStorageClass] = reducedClass
	}
}

func storageClassOf(o client.Object) string {
	return cmp.Or(o.UserMetadata[keyStorageClass], standardClass)
}

// readMetadata returns the metadata in the headers of an upload, with more keys of the gateway, which count for its limit.
func readMetadata(h http.Header, more map[string]string) (map[string]string, error) {
	out, user := map[string]string{}, 0
	maps.Copy(out, more)
	for name, values := range h {
		key, isMeta := strings.CutPrefix(name, metaHeader)
		if !isMeta {
			continue
		}
		key, value := strings.ToLower(key), strings.Join(values, ",")
		user += len(key) + len(value)
		if strings.HasPrefix(key, ashlarKeys) {
			key = escaped + key
		}
		out[key] = value
	}
	for _, kept := range keptHeaders {
		value := strings.Join(h[kept.name], ",")
		if kept.name == "Content-Encoding" {
			value = removeChunked(value)
		}
		if value != "" {
			out[kept.key] = value
		}
	}
	setStorageClass(out, h)
	if err := setRedirect(out, h); err != nil {
		return nil, err
	}
	var size protocol.MetadataSize
	for key, value := range out {
		if !utf8.ValidString(value) {
			return nil, refuse("InvalidArgument", "the value of "+protocol.Quote(key)+" must be UTF-8")
		}
		size.Add(key, value)
	}
	switch {
	case user > protocol.MaxUserMetadata:
		return nil, refuse("MetadataTooLarge", fmt.Sprintf("user metadata must total at most %d bytes; this has %d", protocol.MaxUserMetadata, user))
	case size.Own > maxKeptHeaders:
		return nil, refuse("MetadataTooLarge",
			fmt.Sprintf("headers such as Content-Disposition must total at most %d bytes; these have %d", maxKeptHeaders, size.Own))
	}
	return out, nil
}

// removeChunked removes aws-chunked, which only says how the body is sent.
func removeChunked(encodings string) string {
	if !strings.Contains(strings.ToLower(encodings), "aws-chunked") {
		return encodings
	}
	var kept []string
	for one := range strings.SplitSeq(encodings, ",") {
		if one = strings.TrimSpace(one); one != "" && !strings.EqualFold(one, "aws-chunked") {
			kept = append(kept, one)
		}
	}
	return strings.Join(kept, ",")
}

var acceptRanges = []string{"bytes"}

// writeMetadata sets the headers that describe an object. It removes those of another version,
// because an object can be replaced while it is being opened.
func writeMetadata(h http.Header, o client.Object) {
	clearObject(h)
	h["Etag"] = []string{etagOf(o)}
	h["Last-Modified"] = []string{o.Modified.UTC().Format(http.TimeFormat)}
	h["Accept-Ranges"] = acceptRanges
	h["Content-Type"] = []string{cmp.Or(o.ContentType, defaultContentType)}
	for _, kept := range keptHeaders {
		if value := o.UserMetadata[kept.key]; value != "" {
			h.Set(kept.name, value)
		}
	}
	if location := o.UserMetadata[keyRedirect]; location != "" {
		h.Set(redirectHeader, location)
	}
	if class := storageClassOf(o); class != standardClass {
		h.Set(storageClassHeader, class)
	}
	missing := 0
	for _, key := range userKeysOf(o) {
		name := strings.TrimPrefix(key, escaped)
		if !isToken(name) {
			missing++ // The SDK takes keys that are no names of headers.
			continue
		}
		// Write the header name in lower case as S3 does, because many clients pass it to the application without
		// normalizing it.
		h[strings.ToLower(metaHeader+name)] = []string{mime.BEncoding.Encode("UTF-8", o.UserMetadata[key])}
	}
	if missing > 0 {
		h.Set("X-Amz-Missing-Meta", strconv.Itoa(missing))
	}
}

// userKeysOf returns the keys of the metadata that S3 clients see, in order.
func userKeysOf(o client.Object) (keys []string) {
	for key := range o.UserMetadata {
		if strings.HasPrefix(key, escaped) || !strings.HasPrefix(key, own) && !strings.HasPrefix(key, ashlarKeys) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// clearObject removes the response headers that describe an object, except those named in keep.
func clearObject(h http.Header, keep ...string) {
	maps.DeleteFunc(h, func(name string, _ []string) bool {
		return name != requestIDHeader && name != hostIDHeader && name != "Vary" && !strings.HasPrefix(name, "Access-Control-") && !slices.Contains(keep, name)
	})
}

func isToken(name string) bool {
	for i := range len(name) {
		c := name[i]
		if c <= ' ' || c >= 0x7f || strings.IndexByte(`"(),/:;<=>?@[\]{}`, c) >= 0 {
			return false
		}
	}
	return name != ""
}

// etagOf returns the quoted ETag.
func etagOf(o client.Object) string {
	return `"` + protocol.ETag(o.UserMetadata[keyETag], o.Digest, cmp.Or(o.First, o.Version)) + `"`
}
