package s3

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// TestMetadataOfOneVersion: an object was replaced while a GET opened it. The response describes only
// the version whose content it has.
func TestMetadataOfOneVersion(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/bucket/name?partNumber=1", nil)
	r.Header.Set("X-Amz-Checksum-Mode", "ENABLED")
	parts := client.Object{Size: 10, UserMetadata: map[string]string{"color": "blue", own + "content-encoding": "gzip", keyETag: "x-2", keyParts: "5*2"}}
	whole := client.Object{Size: 3, UserMetadata: map[string]string{"size": "large", own + "crc32": "AAAAAA=="}}
	for _, c := range []struct {
		before, now client.Object
		status      int
	}{{parts, whole, http.StatusPartialContent}, {whole, parts, http.StatusPartialContent}} {
		describe := func(versions ...client.Object) http.Header {
			q := &request{http: r, response: &responseWriter{ResponseWriter: httptest.NewRecorder()}}
			q.response.Header().Set("Vary", "Origin")
			for _, o := range versions {
				if status, _, err := q.describeRead(o, &byteRange{part: 1}); err != nil || o.Size == c.now.Size && status != c.status {
					t.Fatal(status, err)
				}
			}
			return q.response.Header()
		}
		if got, want := describe(c.before, c.now), describe(c.now); !reflect.DeepEqual(got, want) {
			t.Errorf("headers of both versions: %v; want %v", got, want)
		}
	}
}

// TestContentKeys: the SDK knows every key that it must not pass on to other content.
func TestContentKeys(t *testing.T) {
	keys := []string{keyETag, keyParts, keyPartTable, keyUpload}
	for _, a := range algorithms {
		keys = append(keys, a.key)
	}
	for _, key := range keys {
		if !protocol.IsContentKey(key) {
			t.Errorf("protocol.IsContentKey lacks %s", key)
		}
	}
}

func TestTheSDKKnowsEveryKeptHeader(t *testing.T) {
	for _, kept := range keptHeaders {
		if o := (client.Object{UserMetadata: map[string]string{kept.key: "value"}}); o.Header(kept.name) != "value" {
			t.Errorf("the SDK does not read %s from the key %s", kept.name, kept.key)
		}
	}
}
