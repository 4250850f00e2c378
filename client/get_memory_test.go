package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// stalledWriter waits for resume in its first Write.
type stalledWriter struct {
	got     bytes.Buffer
	stalled func()
	resume  <-chan struct{}
}

func (w *stalledWriter) Write(p []byte) (int, error) {
	if w.got.Len() == 0 {
		w.stalled()
		<-w.resume
	}
	return w.got.Write(p)
}

// TestReadMemory: more stalled callers than there is memory for get the right bytes, and hold up nobody.
func TestReadMemory(t *testing.T) {
	tier.Need(t, tier.CI)
	const block, room, readers = 160 << 10, 4, 12
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	content := make([]byte, 3*block+1000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	if _, err := cluster.Client().Put(t.Context(), "docs", "film", bytes.NewReader(content), client.WithBlockSize(block)); err != nil {
		t.Fatal(err)
	}
	// The read-ahead has room for some of the Readers.
	c := cluster.Open(client.Config{MemoryBudget: 5 * block})
	memory := client.NewReadMemory(room * block)
	open := func(ctx context.Context, offset int) *client.Reader {
		r, err := c.Get(ctx, "docs", "film", client.WithReadMemory(memory), client.WithRange(int64(offset), 0))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	for name, consume := range map[string]func(io.Writer, *client.Reader) (int64, error){
		"WriteTo": func(w io.Writer, r *client.Reader) (int64, error) { return r.WriteTo(w) },
		"Read":    func(w io.Writer, r *client.Reader) (int64, error) { return io.Copy(w, struct{ io.Reader }{r}) },
	} {
		resume := make(chan struct{})
		var stalled, ended sync.WaitGroup
		for i := range readers {
			offset := i * 20_000
			r := open(t.Context(), offset)
			stalled.Add(1)
			ended.Go(func() {
				defer r.Close()
				w := &stalledWriter{stalled: sync.OnceFunc(stalled.Done), resume: resume}
				defer w.stalled()
				if _, err := consume(w, r); err != nil || !bytes.Equal(w.got.Bytes(), content[offset:]) {
					t.Errorf("%s from %d: got %d bytes, %v", name, offset, w.got.Len(), err)
				}
			})
		}
		stalled.Wait()
		if used := memory.Used(); used == 0 || used > room*block {
			t.Errorf("%s: stalled callers hold %d bytes", name, used)
		}
		quick := open(t.Context(), 0)
		if got, err := io.ReadAll(quick); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s: beside stalled callers, got %d bytes, %v", name, len(got), err)
		}
		_ = quick.Close()
		close(resume)
		ended.Wait()
		if used := memory.Used(); used != 0 {
			t.Errorf("%s: %d bytes are left", name, used)
		}
	}

	// Spare memory keeps blocks until it is wanted back. Readers that end early leave nothing.
	memory.SetSpare(readers * block)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var begun []*client.Reader
	for range readers {
		r := open(ctx, 0)
		if _, err := r.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		begun = append(begun, r)
	}
	if used := memory.Used(); used != readers*block {
		t.Errorf("with spare memory, %d bytes are in use", used)
	}
	wait.Until(t, "the spare memory is free", func() bool {
		memory.SetSpare(0)
		return memory.Used() == room*block
	})
	cancel()
	if _, err := begun[0].Read(make([]byte, 1)); !errors.Is(err, context.Canceled) {
		t.Errorf("a Reader without its block, after its context has ended: %v", err)
	}
	for _, r := range begun {
		_ = r.Close()
	}
	if used := memory.Used(); used != 0 {
		t.Errorf("after Close, %d bytes are left", used)
	}
}

// TestGivenUpBlockOutlivesItsObject: even the only block of an object can be fetched again after a delete.
func TestGivenUpBlockOutlivesItsObject(t *testing.T) {
	w := newWorldWithoutGrace(t)
	content := randomBytes(w.rng, 64<<10)
	w.put("bucket", "object", content)
	c, memory := w.Open(client.Config{}), client.NewReadMemory(0)
	c.SetHoldAfter(0)
	r, err := c.Get(t.Context(), "bucket", "object", client.WithReadMemory(memory))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := r.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the read is held, and its block is given up", func() bool {
		memory.SetSpare(0)
		return w.counters().Holds == 1 && memory.Used() == 0
	})
	w.deleteAndCollect("object")
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content[1:]) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}
