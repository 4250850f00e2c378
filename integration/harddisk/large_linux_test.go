//go:build scenarios

package harddisk

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
)

// TestLargeUploads counts what blocks of 4 MiB cost the disks. Two of their three copies are written directly, in three
// parts each, which must not cost more seeks than one write through the page cache.
func TestLargeUploads(t *testing.T) {
	const objects, blocks, blockSize, disks = 16, 2, 4 << 20, 3
	b, content := startServer(t, disks, "--backup-every", "0"), randomBytes(t, blocks*blockSize+2*objects)
	b.request(http.MethodPut, "first", content[:1<<20])
	for round, c := range []struct {
		clients int
		busy    time.Duration
	}{{1, 70 * time.Millisecond}, {8, 50 * time.Millisecond}} {
		var before [disks]Counts
		for i, d := range b.disks {
			before[i] = d.Counts()
			d.SetSlowness(1) // Which syncs share a flush depends on how long they take.
		}
		var uploads sync.WaitGroup
		begun := time.Now()
		for client := range c.clients {
			uploads.Go(func() {
				for i := round*objects + client; i < (round+1)*objects; i += c.clients {
					q := s3test.Request{Method: http.MethodPut, Path: fmt.Sprint("/docs/", i), Body: content[i:][:blocks*blockSize]}
					if response, err := b.gateway.Do(t.Context(), q); err != nil || response.Status != http.StatusOK {
						t.Errorf("PUT %s: %v, %v", q.Path, response, err)
					}
				}
			})
		}
		uploads.Wait()
		var seeks, flushes float64
		var busy time.Duration
		for i, d := range b.disks {
			const copies = disks * objects * blocks
			got := d.Counts().Since(before[i])
			seeks += float64(got.Seeks) / copies
			flushes += float64(got.Flushes) / copies
			busy += got.Busy / copies
		}
		t.Logf("%d clients took %v; for each copy %.2f seeks, %.2f flushes, %v", c.clients, time.Since(begun), seeks, flushes, busy)
		if busy > c.busy {
			t.Errorf("that must be at most %v", c.busy)
		}
	}
}
