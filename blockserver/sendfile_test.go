package blockserver

import (
	"bytes"
	"net/http"
	"os"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// TestSendFile: the SDK gets the same frames from the kernel as others get from memory, twice on one connection. A short
// file is found before anything is sent.
func TestSendFile(t *testing.T) {
	t.Parallel()
	var dir string
	n := startReady(t, func(c *Config) { dir = c.Data[0].Path })
	plain := randomBytes(1, 1<<20)
	path := n.mustPut(plain)
	asSDK := func() response {
		return n.do(http.MethodGet, path, nil, "Accept-Encoding", "zstd", protocol.HeaderCluster, n.store.Cluster().String())
	}
	want := n.do(http.MethodGet, path, nil, "Accept-Encoding", "zstd")
	n.wantNoLease()
	// What is left is enough for the frames, and too little for a buffer.
	discharge, err := n.charge(DefaultMaxMemory - len(want.body))
	if err != nil {
		t.Fatal(err)
	}
	n.wantKind(n.do(http.MethodGet, path, nil, "Accept-Encoding", "zstd"), protocol.Busy)
	if a := asSDK(); a.StatusCode != http.StatusOK || !bytes.Equal(a.body, want.body) || a.Header.Get("ETag") != want.Header.Get("ETag") {
		t.Errorf("%d, %d bytes, %v", a.StatusCode, len(a.body), a.Header)
	}
	discharge()
	if a := asSDK(); !bytes.Equal(decompress(t, a.body), plain) {
		t.Error("the second answer has other bytes")
	}
	if err := os.Truncate(blockFile(t, dir, plain), 1<<19); err != nil {
		t.Fatal(err)
	}
	n.wantKind(asSDK(), protocol.Quarantined)
	n.wantNoLease()
}
