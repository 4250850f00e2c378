package moving

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/protocol"
)

// maxDoubts bounds the names whose failed writes are remembered. Beyond it, all names are in doubt.
const maxDoubts = 10_000

// fence stops writes that were given up and may still arrive. Each write carries the version of the object movemark.Fence, and the
// log refuses it unless that is still the object's. So deleting the object ends all earlier writes, and needs no space.
type fence struct {
	client *client.Client
	// creating lets one caller at a time create the object. That can wait for space, so it must not hold mu.
	creating sync.Mutex

	// mu is held while the object is deleted.
	mu sync.Mutex
	// version is zero while the object may be missing.
	version   protocol.Version
	deletions uint64
	// doubts has the names with a write that has failed since the last deletion. doubtsAll stands for any name.
	doubts    map[Position]bool
	doubtsAll bool
}

// Write runs an import of a name whose lock the caller holds. If write fails, what it has sent cannot take effect after the
// name's next Write or Take. It is repeated within the SDK if another name's failure has stopped it.
func (m *Move) Write(ctx context.Context, bucket, name string, write func(context.Context) error) error {
	if m == nil {
		return write(ctx)
	}
	if err := m.fence.settle(ctx, Position{bucket, name}); err != nil {
		return err
	}
	w := &fencedWrite{move: m, bucket: bucket}
	if err := w.RenewTicket(ctx); err != nil {
		return err
	}
	err := write(client.ForDelegate(ctx, w))
	w.hasEnded.Store(true)
	if err != nil { // Even after a refusal, an earlier attempt of the same request may be under way.
		m.fence.doubt(Position{bucket, name})
	}
	return err
}

// fencedWrite uses the fence's version as its ticket.
type fencedWrite struct {
	move     *Move
	bucket   string
	hasEnded atomic.Bool
}

func (w *fencedWrite) mayRun() bool { return !w.hasEnded.Load() && w.move.IsMoving(w.bucket) }

// Delegation implements client.Delegate.
func (w *fencedWrite) Delegation() []byte {
	version, _ := w.move.fence.read()
	if !w.mayRun() {
		version = protocol.Version{}
	}
	return movemark.MarkFenced(version)
}

// RenewTicket implements client.Delegate.
func (w *fencedWrite) RenewTicket(ctx context.Context) error {
	if !w.mayRun() {
		return protocol.Errorf(protocol.Canceled, "the move of bucket %s from MinIO has ended this import", w.bucket)
	}
	return w.move.fence.create(ctx)
}

func (f *fence) read() (version protocol.Version, deletions uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.version, f.deletions
}

// create does nothing if the object exists.
func (f *fence) create(ctx context.Context) error {
	f.creating.Lock()
	defer f.creating.Unlock()
	version, deletions := f.read()
	if !version.IsZero() {
		return nil
	}
	o, err := f.client.Put(Context(ctx), protocol.GatewayBucket, movemark.Fence, strings.NewReader(""))
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil && f.deletions == deletions {
		f.version = o.Version
	}
	return err
}

func (f *fence) doubt(name Position) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.doubts) < maxDoubts {
		f.doubts[name] = true
	} else {
		f.doubtsAll = true
	}
}

// settle returns when no failed write of the name can take effect any more.
func (f *fence) settle(ctx context.Context, name Position) error {
	return f.deleteIf(ctx, func() bool { return f.doubtsAll || f.doubts[name] })
}

// settleAll is settle for all names.
func (f *fence) settleAll(ctx context.Context) error {
	return f.deleteIf(ctx, func() bool { return f.doubtsAll || len(f.doubts) > 0 })
}

// delete also stops the writes that have not failed.
func (f *fence) delete(ctx context.Context) error {
	return f.deleteIf(ctx, func() bool { return true })
}

// deleteIf calls isNeeded with mu.
func (f *fence) deleteIf(ctx context.Context, isNeeded func() bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !isNeeded() {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	f.version = protocol.Version{}
	f.deletions++
	// If the delete were given up and arrived late, all writes would be refused until one of them has failed.
	err := f.client.Delete(Context(context.WithoutCancel(ctx)), protocol.GatewayBucket, movemark.Fence)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	clear(f.doubts)
	f.doubtsAll = false
	return nil
}
