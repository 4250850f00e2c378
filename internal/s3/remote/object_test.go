package remote

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"testing"
)

// A store may unpack what it has stored, and a proxy may pack it. The stored bytes must arrive, or an error.
func TestStoredBytes(t *testing.T) {
	const stored = "the stored bytes"
	type response struct {
		etag, body string
		sized      bool
	}
	exact := response{`"e"`, stored, true}
	for name, c := range map[string]struct {
		plain, gzip response
		want        error
	}{
		"unpacked":                {response{`W/"e"`, "unpacked and longer bytes", true}, exact, nil},
		"unpacked, same ETag":     {response{`"e"`, "unpacked and longer bytes", false}, exact, nil},
		"unpacked, no lengths":    {response{`W/"e"`, "unpacked and longer bytes", false}, response{`"e"`, stored, false}, nil},
		"packed by a proxy":       {exact, response{`W/"e"`, "packed", false}, nil},
		"packed, no lengths":      {response{`"e"`, stored, false}, response{`W/"e"`, "packed", false}, nil},
		"always unpacked, longer": {response{`W/"e"`, stored + "!", false}, response{`W/"e"`, stored + "!", false}, ErrChanged},
		"replaced":                {response{`"f"`, stored, true}, response{`"f"`, stored, true}, ErrChanged},
	} {
		s, end := connect(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			sent := c.plain
			if r.Header.Get("Accept-Encoding") == "gzip" {
				sent = c.gzip
			}
			if w.Header().Set("Etag", sent.etag); sent.sized {
				w.Header().Set("Content-Length", strconv.Itoa(len(sent.body)))
			}
			w.(http.Flusher).Flush()
			_, _ = io.WriteString(w, sent.body)
		}))
		var got []byte
		content, err := s.Open(t.Context(), Version{Bucket: "docs", Name: "a", ETag: "e", Size: int64(len(stored))})
		if err == nil {
			got, err = io.ReadAll(content)
		}
		if !errors.Is(err, c.want) || err == nil && string(got) != stored {
			t.Errorf("%s: %q, %v; want %v", name, got, err, c.want)
		}
		content.Close()
		end()
	}
}
