package client_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// withQuickCleaning lets the leader look for files that no object needs all the time.
func withQuickCleaning(c *embedded.Config) {
	c.Timing.RoundTick, c.Timing.WalkPause, c.Timing.WalkRest = 20*time.Millisecond, time.Millisecond, 20*time.Millisecond
}

// hasFiles reports whether any blockserver has a file of the block.
func (w *world) hasFiles(h protocol.Hash) bool {
	for i := range 3 {
		if _, err := os.Stat(w.copyPath(i, h)); !errors.Is(err, fs.ErrNotExist) {
			return true
		}
	}
	return false
}

// TestSlowSource pauses a put until the cluster has deleted an older block that no object has. The blocks of the
// put are in no object yet either, but must stay.
func TestSlowSource(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t, ashlartest.Option(withQuickCleaning))
	unused, err := w.c.PutBlock(t.Context(), randomBytes(w.rng, 1<<20))
	if err != nil {
		t.Fatal(err)
	}
	w.put("bucket", "newer", []byte("so the put begins at a newer version"))
	if err := w.c.Close(); err != nil {
		t.Fatal(err)
	}
	w.c = w.Open(client.Config{})
	content := randomBytes(w.rng, 4<<20)
	source := &gate{parts: [][]byte{bytes.Clone(content[:3<<20]), bytes.Clone(content[3<<20:])}, before: func(int) {
		wait.Until(t, "three blocks are stored", func() bool { return w.c.Stats().BlocksSent == 3 })
		wait.Until(t, "the unused block is deleted", func() bool { return !w.hasFiles(unused) })
	}}
	if _, err := w.c.Put(t.Context(), "bucket", "object", source); err != nil {
		t.Fatal(err)
	}
	w.get("bucket", "object", content)
}
