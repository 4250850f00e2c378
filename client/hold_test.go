package client_test

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// newWorldWithoutGrace starts a cluster that deletes a block as soon as nothing references it.
func newWorldWithoutGrace(t *testing.T, more ...ashlartest.Option) *world {
	return newWorld(t, append(more, withQuickCleaning, func(c *embedded.Config) { c.Grace = -1 })...)
}

// putSmallBlocks stores an object of so many blocks, and returns its content.
func (w *world) putSmallBlocks(name string, blocks int) []byte {
	content := randomBytes(w.rng, blocks*client.MinBlockSize)
	w.put("bucket", name, content, client.WithBlockSize(client.MinBlockSize))
	return content
}

// deleteAndCollect deletes an object, and waits until the cluster has deleted all that it can.
func (w *world) deleteAndCollect(name string) {
	w.t.Helper()
	if err := w.c.Delete(w.t.Context(), "bucket", name); err != nil {
		w.t.Fatal(err)
	}
	wait.Until(w.t, "the garbage is gone", func() bool {
		n := w.counters()
		return n.UnreferenceJobs+n.UnreferencedBlocks+n.CondemnedBlocks == 0
	})
}

func (w *world) awaitNothingLeft() {
	w.t.Helper()
	wait.Until(w.t, "no hold and no block is left", func() bool {
		n := w.counters()
		return n.Holds+n.LiveBlocks+n.UnreferencedBlocks+n.CondemnedBlocks == 0
	})
}

func TestReadOutlivesItsObject(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorldWithoutGrace(t)
	for _, blocks := range []int{protocol.MaxBlocksPerPage + 5, 5} {
		content := w.putSmallBlocks("object", blocks)
		c := w.Open(client.Config{ReadAhead: -1})
		c.SetHoldAfter(0)
		r, err := c.Get(t.Context(), "bucket", "object")
		if err != nil {
			t.Fatal(err)
		}
		if blocks <= protocol.MaxBlocksPerPage { // a longer read is held when Get returns
			wait.Until(t, "the read is held", func() bool { return w.counters().Holds == 1 })
		}
		w.putSmallBlocks("object", 6)
		// The job of this object is newer than the one that the hold will give back.
		w.deleteAndCollect("object")
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%d of %d bytes, %v", len(got), len(content), err)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		w.awaitNothingLeft()
	}
}

// A short read takes its hold late. By then, only the grace period may keep its blocks.
func TestReadHoldsWhatHasEnded(t *testing.T) {
	w := newWorld(t)
	content := w.putSmallBlocks("object", 5)
	c := w.Open(client.Config{ReadAhead: -1})
	r, err := c.GetAround(t.Context(), "bucket", "object", func() { w.putSmallBlocks("object", 6) })
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	wait.Until(t, "the old blocks are live again", func() bool {
		n := w.counters()
		return n.Holds == 1 && n.UnreferenceJobs == 0 && n.LiveBlocks == 5+6
	})
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
		t.Errorf("%d of %d bytes, %v", len(got), len(content), err)
	}
}

func TestHoldOfAGoneClientExpires(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorldWithoutGrace(t, func(c *embedded.Config) { c.Timing.SessionIdle = time.Second })
	// The writer's session is as short. On a busy machine it expires, and the blocks are collected before their commit.
	wait.Until(t, "the object is stored", func() bool {
		content := bytes.NewReader(randomBytes(w.rng, 5*client.MinBlockSize))
		_, err := w.c.Put(t.Context(), "bucket", "object", content, client.WithBlockSize(client.MinBlockSize))
		if err != nil && protocol.KindOf(err) != protocol.ClaimsRefused {
			t.Fatal(err)
		}
		return err == nil
	})
	c := w.Open(client.Config{ReadAhead: -1})
	c.SetKeepAlive(time.Hour)
	c.SetHoldAfter(0)
	before := w.c.Seen()
	r, err := c.Get(t.Context(), "bucket", "object")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	wait.Until(t, "the read was held", func() bool { return before.Less(c.Seen()) })
	w.deleteAndCollect("object")
	w.awaitNothingLeft()
}

// The object whose blocks a put from a pipe reuses is deleted while the pipe pauses.
func TestPutKeepsWhatItReuses(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorldWithoutGrace(t)
	old := w.putSmallBlocks("old", 40)
	rest := randomBytes(w.rng, 2*client.MinBlockSize)
	c := w.Open(client.Config{BlockSize: client.MinBlockSize})
	source := &gate{parts: [][]byte{bytes.Clone(old), bytes.Clone(rest)}, before: func(int) {
		wait.Until(t, "the blocks are reused", func() bool { return c.Stats().BlocksDeduplicated >= 39 })
		w.deleteAndCollect("old")
	}}
	if _, err := c.Put(t.Context(), "bucket", "new", source); err != nil {
		t.Fatal(err)
	}
	w.get("bucket", "new", append(old, rest...))
	w.deleteAndCollect("new")
	w.awaitNothingLeft()
}

// A put of one block has no pause of its source. Its last step lets the other object go.
func TestPutKeepsItsOnlyBlock(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorldWithoutGrace(t)
	content := randomBytes(w.rng, 100<<10)
	w.put("bucket", "old", content)
	late := client.WithFinalMetadata(func() (map[string]string, error) {
		err := w.c.Delete(t.Context(), "bucket", "old")
		wait.Until(t, "the block is deleted", func() bool { return !w.hasFiles(protocol.HashOf(content)) })
		return nil, err
	})
	if _, err := w.c.Put(t.Context(), "bucket", "new", bytes.NewBuffer(content), late); err != nil {
		t.Fatal(err)
	}
	w.get("bucket", "new", content)
}
