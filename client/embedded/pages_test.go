//go:build scenarios

package embedded

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
)

// TestPagesChangeNothing: on an open cluster too, a web page that a browser has loaded from another
// server changes nothing. Programs such as curl send the same requests without the header Origin.
func TestPagesChangeNothing(t *testing.T) {
	c := start(t, quickConfig(t.TempDir()))
	for _, form := range []struct{ url, contentType, body string }{
		{"http://" + c.AdminEndpoints()[0] + "/v1/admin/recount", "application/x-www-form-urlencoded", ""},
		{"http://" + c.AdminEndpoints()[0] + "/v1/admin/recount", "application/x-www-form-urlencoded", "{}"},
		{"http://" + c.Endpoints()[0] + "/v1/session/open", "application/x-www-form-urlencoded", ""},
		{"http://" + c.BlockEndpoints()[0] + "/v1/blocks", "multipart/form-data", "a block"},
	} {
		for _, origin := range []string{"", "null", "http://evil.example", "http://127.0.0.1:1"} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, form.url, strings.NewReader(form.body))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Content-Type", form.contentType)
			if origin != "" {
				req.Header.Set("Origin", origin)
			}
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			// During an election, a metaserver responds with 503 or names another one.
			misses := resp.StatusCode == http.StatusMisdirectedRequest || resp.StatusCode == http.StatusServiceUnavailable
			refused := resp.StatusCode == http.StatusUnauthorized && bytes.Contains(body, []byte("a web page from"))
			if err != nil || refused != (origin != "") || origin == "" && resp.StatusCode >= 300 && !misses {
				t.Errorf("%s from origin %q: %s, %s, %v", form.url, origin, resp.Status, body, err)
			}
		}
	}
}
