package s3_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestQueuedUploadsHearFromTheGateway: another put has all memory for blocks, as earlier uploads do on a thin uplink. It
// ends only when an object and a part have each got a second 100 Continue.
func TestQueuedUploadsHearFromTheGateway(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	w := newWorld(t)
	w.c = w.cluster.Open(client.Config{MemoryBudget: 1 << 20})
	w.server = w.serve(s3.Config{})
	w.must(200, "PUT", "/queued", "")
	id, content := w.beginUpload("/queued/parts"), text(10<<20)

	var puts, waiting sync.WaitGroup
	defer puts.Wait()
	earlier, sender := io.Pipe()
	defer sender.Close()
	puts.Go(func() {
		if _, err := w.c.Put(context.WithoutCancel(t.Context()), "queued", "earlier", earlier, client.WithBlockSize(1<<20)); err != nil {
			t.Error(err)
		}
	})
	if _, err := io.WriteString(sender, content[:512<<10]); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/queued/object", "/queued/parts?partNumber=1&uploadId=" + id} {
		waiting.Add(1)
		heard := sync.OnceFunc(waiting.Done)
		puts.Go(func() {
			defer heard()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			var continues atomic.Int32
			ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{Got1xxResponse: func(int, textproto.MIMEHeader) error {
				if continues.Add(1) == 2 {
					heard()
				}
				return nil
			}})
			r := w.request("PUT", path, content).WithContext(ctx)
			sign(r, w.key, time.Now(), hashHex(content))
			r.Header.Set("User-Agent", "aws-cli/2.27.0")
			r.Header.Set("Expect", "100-continue")
			response, err := w.server.Client().Do(r)
			if err != nil {
				t.Errorf("%s: %v", path, err)
				return
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK || continues.Load() < 2 {
				t.Errorf("%s: status %d after %d interim responses", path, response.StatusCode, continues.Load())
			}
		})
	}
	waiting.Wait()
	_ = sender.Close()
	puts.Wait()
	if got := w.must(200, "GET", "/queued/object", "").body; got != content {
		t.Errorf("the object has %d other bytes", len(got))
	}
}
