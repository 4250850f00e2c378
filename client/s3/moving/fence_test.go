//go:build scenarios

package moving

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/protocol"
)

var errFenced = errors.New("the fence has stopped the request")

// sentRequest has the fence with which a request was sent. The SDK repeats a request that the log has refused, so the fence is
// withdrawn after some attempts, as that of an import that has ended is.
type sentRequest struct {
	fence    protocol.Version
	attempts atomic.Int32
}

func (r *sentRequest) Delegation() []byte {
	if r.attempts.Add(1) > 3 {
		return movemark.MarkFenced(protocol.Version{})
	}
	return movemark.MarkFenced(r.fence)
}

func (*sentRequest) RenewTicket(context.Context) error { return errFenced }

// failImport gives an import up. The context is that of its request, which is still under way.
func (b *bed) failImport(bucket, name string) (late context.Context) {
	b.Helper()
	err := b.move.Write(b.ctx, bucket, name, func(context.Context) error {
		fence, _ := b.move.fence.read()
		late = client.ForDelegate(b.ctx, &sentRequest{fence: fence})
		return errCopy
	})
	if !errors.Is(err, errCopy) {
		b.Fatalf("got %v", err)
	}
	return late
}

func TestLateImportBringsNothingBack(t *testing.T) {
	b := newBed(t, "a", "b", "c", "d", "e", "f", "z")
	b.must(b.importName(b.failImport(files, "z"), "z")) // It does arrive unless something stops it.
	adopt := func(name string) { b.must(b.move.Adopt(b.ctx, files, name)) }
	for _, c := range []struct {
		name string
		stop func(name string)
	}{
		{"a", adopt},
		{"b", func(name string) { b.failImport(files, name) }},
		{"c", func(name string) {
			b.restart()
			adopt(name)
		}},
		{"d", func(name string) {
			b.pass(files, name)
			adopt(name)
		}},
		{"e", func(name string) {
			b.overwrite(name)
			b.pass(files, name)
			b.must(b.client.Delete(b.ctx, files, name))
		}},
		{"f", func(string) {
			b.pass("later", "")
			b.must(b.move.Finish(b.ctx, files))
		}},
	} {
		late := b.failImport(files, c.name)
		c.stop(c.name)
		if err := b.importName(late, c.name); err == nil {
			t.Errorf("the late import of %s has succeeded", c.name)
		}
	}
	b.expect("copies", b.list(files, ""), "z")
}

// Without the bucket's cursor, others can delete, and they take no name.
func TestFinishStopsLateImportsBeforeItAdmitsOthers(t *testing.T) {
	b := newBed(t, "a")
	b.failImport(files, "a")
	b.pass(files, "a")
	findSent := b.recordRequests()
	b.must(b.move.Finish(b.ctx, files))
	if fence, cursor := findSent(movemark.Fence), findSent(movemark.Cursor); fence < 0 || fence > cursor {
		t.Errorf("the fence is removed at byte %d, and the cursor at %d", fence, cursor)
	}
}

func TestAllNamesAreInDoubtBeyondTheLimit(t *testing.T) {
	b := newBed(t, "a")
	late := b.failImport(files, "a")
	clear(b.move.fence.doubts)
	for i := range maxDoubts {
		b.move.fence.doubt(Position{files, string(rune('b' + i))})
	}
	b.move.fence.doubt(Position{files, "a"})
	b.must(b.move.Adopt(b.ctx, files, "a"))
	if b.importName(late, "a") == nil {
		t.Error("the late import has succeeded")
	}
}

func TestImportThatHasEndedGetsNoNewFence(t *testing.T) {
	b := newBed(t, "a")
	var ended context.Context
	b.must(b.move.Write(b.ctx, files, "a", func(ctx context.Context) error {
		ended = ctx
		return nil
	}))
	if b.importName(ended, "a") == nil {
		t.Error("a request was sent after its import had ended")
	}
	err := b.move.Write(b.ctx, files, "a", func(ctx context.Context) error {
		b.pass(files, "a")
		b.must(b.move.Finish(b.ctx, files))
		return b.importName(ctx, "a")
	})
	if err == nil {
		t.Error("an import has outlived the move of its bucket")
	}
	b.expect("records", b.list(protocol.GatewayBucket, movemark.RecordPrefix))
}

func TestImportOutlivesTheFailureOfAnother(t *testing.T) {
	b := newBed(t, "a", "b")
	b.must(b.move.Write(b.ctx, files, "a", func(ctx context.Context) error {
		b.failImport(files, "b")
		b.must(b.move.Adopt(b.ctx, files, "b"))
		return b.importName(ctx, "a")
	}))
}
