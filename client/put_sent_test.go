package client_test

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// countingConn counts the bytes that it writes.
type countingConn struct {
	*net.TCPConn
	sent *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	n, err := c.TCPConn.Write(p)
	c.sent.Add(int64(n))
	return n, err
}

// TestBytesSent measures the table in docs/use/sdk.md.
func TestBytesSent(t *testing.T) {
	tier.Need(t, tier.Full)
	const size = 128 << 20
	cluster, rng := ashlartest.Start(t, ashlartest.WithMetaservers(1)), newRandom(t)
	original := randomBytes(rng, size)
	changed := slices.Clone(original)
	copy(changed[size/2:], "8 bytes!")
	inserted := slices.Concat(original[:size/2], []byte("8 bytes!"), original[size/2:])
	var lines []byte
	for i := 0; len(lines) < size; i++ {
		lines = fmt.Appendf(lines, `{"request":%d,"path":"/docs/%d","status":200,"bytes":%d}`+"\n", i, rng.IntN(1000), rng.IntN(100_000))
	}
	byContent := []client.Option{client.CutByContent()}
	for _, step := range []struct {
		name    string
		content []byte
		opts    []client.Option
		mostMiB int64
	}{
		{"new and incompressible", original, nil, 400},
		{"the same again", original, nil, 1},
		{"8 bytes overwritten", changed, nil, 16},
		{"8 bytes inserted", inserted, nil, 200},
		{"cut by content", original, byContent, 400},
		{"8 bytes inserted, cut by content", inserted, byContent, 64},
		{"lines of JSON", lines[:size], nil, 128},
	} {
		var sent atomic.Int64
		count := func(conn net.Conn) net.Conn { return countingConn{conn.(*net.TCPConn), &sent} }
		c := cluster.Open(client.Config{BlockSize: protocol.NewClusterBlockSize}.WrapConns(count))
		if _, err := c.Put(t.Context(), "bucket", step.name, bytes.NewReader(step.content), step.opts...); err != nil {
			t.Fatal(err)
		}
		if err := c.Close(); err != nil { // It waits for the third copies.
			t.Fatal(err)
		}
		t.Logf("%s: %.2f MiB", step.name, float64(sent.Load())/(1<<20))
		if sent.Load() > step.mostMiB<<20 {
			t.Errorf("%s: more than %d MiB were sent", step.name, step.mostMiB)
		}
	}
}
