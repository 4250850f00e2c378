//go:build scenarios

package harddisk

import (
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
)

// TestLoneRequests counts what one request after another costs the disk.
func TestLoneRequests(t *testing.T) {
	const count = 100
	b, content := startServer(t, 1, "--backup-every", "0"), randomBytes(t, 16<<10+count)
	b.request(http.MethodPut, "first", content)
	for _, c := range []struct {
		method  string
		size    int
		flushes float64
		busy    time.Duration
	}{
		{http.MethodPut, 1 << 10, 1.3, 12 * time.Millisecond},
		{http.MethodPut, 16 << 10, 2.4, 23 * time.Millisecond},
		{http.MethodDelete, 0, 1.6, 15 * time.Millisecond},
	} {
		before := b.disks[0].Counts()
		for i := range count {
			response, err := b.gateway.Do(t.Context(), s3test.Request{Method: c.method, Path: "/docs/" + strconv.Itoa(i), Body: content[i:][:c.size]})
			if must(t, err); response.Status >= http.StatusMultipleChoices {
				t.Fatalf("%d %s", response.Status, response.Body)
			}
		}
		got := b.disks[0].Counts().Since(before)
		flushes, busy := float64(got.Flushes)/count, got.Busy/count
		if t.Logf("%s of %d bytes: %.2f flushes, %v", c.method, c.size, flushes, busy); flushes < 1 || flushes > c.flushes || busy > c.busy {
			t.Errorf("that must be 1 to %.1f flushes, and at most %v", c.flushes, c.busy)
		}
	}
}
