package s3

import (
	"encoding/base64"
	"mime"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// Clients send headers that are not plain UTF-8: ISO 8859-1 from browsers, Python or Java, a tab, a Content-Type with a
// file name. Ashlar's metadata is plain UTF-8. So the gateway stores the nearest such text in the usual place, which the
// SDK shows, and the original bytes beside it.

// originalPrefix and a header's name in lower case are the key of its original value, in Base64.
const originalPrefix = own + "original:"

// isContentHeader reports whether a standard header is stored with an object.
func isContentHeader(name string) bool {
	return name == "Content-Type" || slices.ContainsFunc(keptHeaders, func(kept keptHeader) bool { return kept.name == name })
}

// hasRawBytes reports whether a value in h has a tab, or is not ASCII.
func hasRawBytes(h http.Header) bool {
	for _, values := range h {
		for _, value := range values {
			if strings.ContainsFunc(value, func(c rune) bool { return c == '\t' || c >= utf8.RuneSelf }) {
				return true
			}
		}
	}
	return false
}

// toStorable returns the text that stands for a header's value.
func toStorable(name, value string) string {
	if !utf8.ValidString(value) {
		value, _ = charmap.ISO8859_1.NewDecoder().String(value) // Every byte is a character.
	}
	value = strings.ReplaceAll(value, "\t", " ")
	if name == "Content-Type" && protocol.CheckContentType(value) != nil {
		value, _, _ = strings.Cut(value, ";")
	}
	return value
}

// replaceUnstorable replaces the values in h that cannot be stored, and returns the metadata that keeps their bytes.
func replaceUnstorable(h http.Header) (originals map[string]string) {
	for name := range h {
		if !strings.HasPrefix(name, metaHeader) && !isContentHeader(name) {
			continue
		}
		value := listIn(h, name)
		if name == "Content-Type" {
			value = first(h, name)
		}
		text := toStorable(name, value)
		if text == value || !fitsHeader(value) {
			continue
		}
		if originals == nil {
			originals = map[string]string{}
		}
		h[name] = []string{text}
		originals[originalPrefix+strings.ToLower(name)] = base64.StdEncoding.EncodeToString([]byte(value))
	}
	return originals
}

// fitsHeader reports whether HTTP can carry a value. A form or the SDK can send any bytes.
func fitsHeader(value string) bool { return !protocol.HasControl(strings.ReplaceAll(value, "\t", "")) }

// decodeUserMetadata follows writeMetadata, and undoes the encoding of RFC 2047, which MinIO does not use.
func decodeUserMetadata(h http.Header, o client.Object) {
	for key, value := range o.UserMetadata {
		encoded := mime.BEncoding.Encode("UTF-8", value)
		if encoded == value {
			continue
		}
		if name := strings.ToLower(metaHeader + strings.TrimPrefix(key, escaped)); first(h, name) == encoded {
			h[name] = []string{value}
		}
	}
}

// writeOriginals sets the values of the headers as they were uploaded. It skips a header whose text is encoded, or has
// been changed since.
func writeOriginals(h http.Header, o client.Object) {
	for key, value := range o.UserMetadata {
		name, isOriginal := strings.CutPrefix(key, originalPrefix)
		if !isOriginal {
			continue
		}
		if canonical := http.CanonicalHeaderKey(name); isContentHeader(canonical) {
			name = canonical
		}
		raw, err := base64.StdEncoding.DecodeString(value)
		original := string(raw)
		if err == nil && h[name] != nil && fitsHeader(original) && toStorable(name, original) == first(h, name) {
			h[name] = []string{original}
		}
	}
}
