package client_test

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

func (w *world) newWriter(ctx context.Context, c *client.Client, name string, opts ...client.Option) *client.Writer {
	w.t.Helper()
	out, err := c.NewWriter(ctx, w.bucket, name, opts...)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(out.Abort)
	return out
}

func (w *world) write(out *client.Writer, p []byte) {
	w.t.Helper()
	if n, err := out.Write(p); err != nil || n != len(p) {
		w.t.Fatalf("wrote %d of %d bytes, %v", n, len(p), err)
	}
}

// testWriter writes three objects in turn from one goroutine, with a budget of one block.
func testWriter(t *testing.T, w *world) {
	const blockSize = 16 << 10
	c := w.Open(client.Config{BlockSize: blockSize, MemoryBudget: blockSize})
	names := []string{"a", "b", "c"}
	for _, size := range []int{0, 100, blockSize, 5*blockSize + 1} {
		content := randomBytes(w.rng, size)
		var writers []*client.Writer
		for _, name := range names {
			writers = append(writers, w.newWriter(t.Context(), c, name, client.WithContentType("text/plain")))
		}
		for piece := range slices.Chunk(content, 1+w.rng.IntN(3*blockSize)) {
			for _, out := range writers {
				w.write(out, piece)
			}
		}
		for i, out := range writers {
			if err := errors.Join(out.Close(), out.Close()); err != nil {
				t.Fatal(err)
			}
			out.Abort()
			if o := out.Object(); o.Digest != protocol.HashOf(content) || o.ContentType != "text/plain" {
				t.Errorf("%d bytes became %+v", size, o)
			}
			if _, err := out.Write([]byte("late")); !errors.Is(err, fs.ErrClosed) {
				t.Errorf("a Write after Close: %v", err)
			}
			w.get(w.bucket, names[i], content)
		}
	}

	if _, err := c.NewWriter(t.Context(), w.bucket, "a", client.OnDemand()); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("an option of Get: %v", err)
	}
	if err := w.newWriter(t.Context(), c, "a", client.IfAbsent()).Close(); !errors.Is(err, fs.ErrExist) || !errors.Is(err, client.ErrPreconditionFailed) {
		t.Errorf("IfAbsent: %v", err)
	}
	stale := client.IfVersion(client.Version{Generation: 1, Counter: 1})
	if err := w.newWriter(t.Context(), c, "a", stale).Close(); errors.Is(err, fs.ErrExist) || !errors.Is(err, client.ErrPreconditionFailed) {
		t.Errorf("IfVersion: %v", err)
	}
}

// testWriterGivesUp: however a Writer is ended, a later Close stores no truncated object.
func testWriterGivesUp(t *testing.T, w *world) {
	w.put(w.bucket, "object", []byte("old"))
	for _, way := range []string{"abort", "cancel", "close the client"} {
		for _, size := range []int{0, 100, 100_000} {
			c := w.Open(client.Config{BlockSize: 16 << 10})
			ctx, cancel := context.WithCancel(t.Context())
			out := w.newWriter(ctx, c, "object")
			w.write(out, randomBytes(w.rng, size))
			switch way {
			case "abort":
				out.Abort()
			case "cancel":
				cancel()
			default:
				_ = c.Close()
			}
			if size == 0 {
				if _, err := out.Write([]byte("more")); protocol.KindOf(err) != protocol.Canceled {
					t.Errorf("%s, then Write: %v", way, err)
				}
			}
			if err := out.Close(); protocol.KindOf(err) != protocol.Canceled || !out.Object().Version.IsZero() {
				t.Errorf("%s after %d bytes, then Close: %v", way, size, err)
			}
			cancel()
			w.get(w.bucket, "object", []byte("old"))
		}
	}
}
