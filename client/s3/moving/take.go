package moving

import (
	"context"

	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/minio/movemark"
)

// maxTakes bounds the names that are copied for clients at once. Further requests wait.
const maxTakes = 32

// Lock excludes all others who would import, take or adopt the name. It also works in a bucket that has just moved, where an
// import may still run.
func (m *Move) Lock(ctx context.Context, bucket, name string) (isAshlars bool, unlock func(), err error) {
	if m == nil {
		return true, func() {}, nil
	}
	if unlock, err = m.lock(ctx, Position{bucket, name}); err != nil {
		return false, nil, err
	}
	if isAshlars, err = m.IsAshlars(ctx, bucket, name); err != nil {
		unlock()
		return false, nil, err
	}
	return isAshlars, unlock, nil
}

func (m *Move) lock(ctx context.Context, name Position) (unlock func(), err error) {
	for {
		m.mu.Lock()
		released, isLocked := m.locks[name]
		if !isLocked {
			released = make(chan struct{})
			m.locks[name] = released
		}
		m.mu.Unlock()
		if !isLocked {
			return func() {
				m.mu.Lock()
				defer m.mu.Unlock()
				delete(m.locks, name)
				close(released)
			}, nil
		}
		select {
		case <-released:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// Copier imports all versions of an object that Ashlar lacks, and verifies the whole copy.
type Copier func(context.Context, miniofolder.Object) error

// Take returns when the name is Ashlar's, and stays so whatever is done to it. It calls copyName if the name is MinIO's. The copy
// goes on if ctx ends, so a client that gives up on a large object finds it further on with its next attempt.
func (m *Move) Take(ctx context.Context, bucket, name string, copyName Copier) error {
	if m == nil {
		return nil
	}
	if err := m.take(ctx, bucket, name, copyName); err != nil {
		return err
	}
	return m.fence.settle(ctx, Position{bucket, name})
}

func (m *Move) take(ctx context.Context, bucket, name string, copyName Copier) error {
	_, unlock, err := m.Lock(ctx, bucket, name)
	if err != nil {
		return err
	}
	b := m.findBucket(bucket)
	if b == nil || !m.needsMark(b, name) {
		unlock()
		return nil
	}
	original, err := m.Find(ctx, bucket, name)
	if err != nil || original == nil {
		defer unlock()
		if err == nil && m.hasMark(b, name, anyKind) {
			return m.markTaken(ctx, b, name)
		}
		return err
	}
	done := make(chan error, 1)
	go func() {
		err := m.copyAndMark(ctx, b, original.Object, copyName)
		original.Release()
		unlock()
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (m *Move) copyAndMark(ctx context.Context, b *bucket, o miniofolder.Object, copyName Copier) error {
	if err := m.checkRoom(b, o.Name); err != nil {
		return err
	}
	if copyName == nil {
		return m.markTaken(ctx, b, o.Name)
	}
	select {
	case m.copying <- struct{}{}:
		defer func() { <-m.copying }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	ctx = Context(context.Background())
	if err := copyName(ctx, o); err != nil {
		if isReplaced, _ := m.IsAshlars(ctx, b.name, o.Name); !isReplaced {
			return err
		}
	}
	return m.markTaken(ctx, b, o.Name)
}

func (m *Move) markTaken(ctx context.Context, b *bucket, name string) error {
	if !m.needsMark(b, name) {
		return nil
	}
	if err := m.storeMark(Context(ctx), b.name, name, taken); err != nil {
		return err
	}
	m.noteMark(b, name, taken, true)
	return nil
}

// needsMark reports whether MinIO's object would come back after a restart, if Ashlar's were deleted.
func (m *Move) needsMark(b *bucket, name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	k := b.marks[name].kinds
	stored := movemark.Name{IsTaken: k&taken != 0, IsKept: k&kept != 0, IsPassed: m.passed.hasPassed(b.name, name)}
	return m.buckets[b.name] == b && !stored.IsAshlars()
}

func (m *Move) hasMark(b *bucket, name string, k kind) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return b.marks[name].kinds&k != 0
}

// Adopt is Take without a copy: what Ashlar lacks of the name is gone. That deletes an object without versions, or ends an
// exception.
func (m *Move) Adopt(ctx context.Context, bucket, name string) error {
	return m.Take(ctx, bucket, name, nil)
}

// Keep makes a name an exception, which stays MinIO's when the cursor passes it, until it is taken or adopted. It must have
// succeeded before such a cursor is saved.
func (m *Move) Keep(ctx context.Context, bucket, name string) error {
	isAshlars, unlock, err := m.Lock(ctx, bucket, name)
	if err != nil {
		return err
	}
	defer unlock()
	b := m.findBucket(bucket)
	if isAshlars || b == nil {
		return nil
	}
	if err := m.checkRoom(b, name); err != nil {
		return err
	}
	m.noteMark(b, name, kept, false) // It comes first, because a write that fails may have been committed.
	// If the mark arrived after the name's others were removed, it would give the name back to MinIO.
	return m.Write(ctx, bucket, name, func(ctx context.Context) error { return m.storeMark(ctx, bucket, name, kept) })
}

// BeginOverwrite prepares an unconditional put in a bucket without versioning. The name stays MinIO's until the put is committed,
// so a put that fails loses nothing. It needs no lock, because the metaservers refuse an import over a client's object.
func (m *Move) BeginOverwrite(ctx context.Context, bucket, name string) error {
	original, err := m.Find(ctx, bucket, name)
	if original == nil {
		return err
	}
	original.Release()
	b := original.hold.bucket
	if err := m.checkRoom(b, name); err != nil {
		return err
	}
	if err := m.storeMark(Context(ctx), bucket, name, overwritten); err != nil {
		return err
	}
	m.noteMark(b, name, overwritten, false)
	return nil
}

// EndOverwrite must be called between the commit of a put and its response.
func (m *Move) EndOverwrite(bucket, name string) {
	b := m.findBucket(bucket)
	if b == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if entry := b.marks[name]; entry.kinds&overwritten != 0 && entry.since == 0 {
		m.step++
		entry.since = m.step
		b.marks[name] = entry
	}
}
