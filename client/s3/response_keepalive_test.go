package s3

import (
	"encoding/xml"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// TestKeepAlive: quick work leaves the status open, and slow work is never silent for long.
func TestKeepAlive(t *testing.T) {
	for _, c := range []struct {
		size  int64
		takes time.Duration
		want  string
	}{
		{1, maxSilence - 1, ""},
		{1, maxSilence + 2*spaceInterval + 1, xml.Header + "  "},
		{longWork, 0, xml.Header},
		{longWork, 3*spaceInterval + 1, xml.Header + "   "},
	} {
		synctest.Test(t, func(t *testing.T) {
			sent := httptest.NewRecorder()
			q := &request{response: &responseWriter{ResponseWriter: sent, control: http.NewResponseController(sent)}}
			stop := q.keepAlive(c.size)
			time.Sleep(c.takes)
			stop()
			if got := sent.Body.String(); got != c.want || sent.Flushed != (got != "") || q.response.written != (got != "") {
				t.Errorf("%d bytes in %s: %q, flushed %t", c.size, c.takes, got, sent.Flushed)
			}
		})
	}
}
