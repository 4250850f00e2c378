package blockserver

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// interruptSending gets a block that is too large for the buffers of a socket, and calls interrupt before it reads the body.
// The body must be incomplete, and the get must be counted once, with this outcome.
func interruptSending(t *testing.T, dir, outcome string, interrupt func(file string, body io.Closer)) {
	t.Helper()
	n := startReady(t, func(c *Config) { c.Data[0].Path = dir })
	plain := randomBytes(1, protocol.MaxBlockSize)
	q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addr()+pathOf(plain), nil)
	if err != nil {
		t.Fatal(err)
	}
	q.Header.Set("Accept-Encoding", "zstd")
	q.Header.Set(protocol.HeaderCluster, n.store.Cluster().String())
	n.mustPut(plain)
	a, err := n.http.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	interrupt(blockFile(t, dir, plain), a.Body)
	if got, err := io.Copy(io.Discard, a.Body); err == nil {
		t.Fatalf("%s with %d bytes", a.Status, got)
	}
	var metrics string
	wait.Until(t, "the get is counted", func() bool {
		metrics = string(n.do(http.MethodGet, pathMetrics, nil).body)
		return strings.Contains(metrics, `,verb="get"}`)
	})
	for _, line := range []string{`requests_total{outcome="` + outcome + `",verb="get"} 1`, "sent_bytes_total 0"} {
		if !strings.Contains(metrics, "ashlar_blockserver_"+line+"\n") || strings.Count(metrics, `,verb="get"}`) != 1 {
			t.Fatalf("want %s and no other get in:\n%s", line, metrics)
		}
	}
	n.wantNoLease()
}

func TestFileEndsWhileItIsSent(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	interruptSending(t, t.TempDir(), protocol.Quarantined.String(), func(file string, _ io.Closer) {
		if err := os.Truncate(file, protocol.MaxBlockSize-1<<20); err != nil {
			t.Fatal(err)
		}
	})
}

// A hedged read that has lost is no failure of the node.
func TestClientLeavesWhileFileIsSent(t *testing.T) {
	t.Parallel()
	interruptSending(t, t.TempDir(), "ok", func(_ string, body io.Closer) { _ = body.Close() })
}

func TestDiskFailsWhileFileIsSent(t *testing.T) {
	tier.Need(t, tier.Full)
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	storetest.RunOrSkip(t, "truncate", "-s", "256M", image)
	storetest.RunOrSkip(t, "mkfs.ext4", "-q", image)
	storetest.RunOrSkip(t, "mount", "-o", "loop", image, dir)
	t.Cleanup(func() { storetest.Unmount(t, dir) })
	interruptSending(t, filepath.Join(dir, "disk"), protocol.Disk.String(), func(string, io.Closer) { storetest.StopFileSystem(t, dir) })
}
