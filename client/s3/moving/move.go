package moving

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/protocol"
)

// Position is a place of the cursor. It has passed all earlier buckets, and the names of Bucket up to Name.
type Position struct{ Bucket, Name string }

func (p Position) hasPassed(bucket, name string) bool {
	return movemark.Passed(p).Includes(bucket, name)
}

// Config describes a move.
type Config struct {
	// Client needs the role admin.
	Client *client.Client
	// Store is nil if MinIO's folders are gone. Then the move can only be finished.
	Store *miniofolder.Store
	// Passed is the cursor in the move's record.
	Passed Position
	// FinishEarly may be nil. It calls Move.Finish for a bucket that the cursor has not reached.
	FinishEarly func(ctx context.Context, bucket string) error
}

// Move is safe for concurrent use. A nil Move has no moving bucket, and only Begin needs another.
type Move struct {
	client *client.Client
	store  atomic.Pointer[miniofolder.Store]
	// copying has an element for each name that is copied for a client.
	copying chan struct{}
	fence   fence
	// finishEarly is from Config.
	finishEarly func(ctx context.Context, bucket string) error

	mu     sync.Mutex
	passed Position
	// buckets has those that are moving.
	buckets map[string]*bucket
	// markBytes estimates the memory of all marks.
	markBytes int
	// step counts the changes of ownership.
	step  uint64
	locks map[Position]chan struct{}
	holds map[*hold]bool
}

// Open loads which buckets are moving, and their marks.
func Open(ctx context.Context, cfg Config) (*Move, error) {
	m := &Move{
		client: cfg.Client, passed: cfg.Passed, copying: make(chan struct{}, maxTakes), finishEarly: cfg.FinishEarly,
		buckets: map[string]*bucket{}, locks: map[Position]chan struct{}{}, holds: map[*hold]bool{},
		fence: fence{client: cfg.Client, doubts: map[Position]bool{}},
	}
	m.store.Store(cfg.Store)
	cursors, err := m.client.Cursors(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, c := range cursors {
		if c.Name == movemark.Cursor {
			m.buckets[c.Bucket] = newBucket(c.Bucket)
			m.fence.doubtsAll = true // An earlier process may have left writes under way.
		}
	}
	if err := m.loadMarks(ctx); err != nil {
		return nil, err
	}
	return m, nil
}

type mover struct{}

func (mover) Delegation() []byte { return movemark.Mover.Mark(nil) }

func (mover) RenewTicket(context.Context) error {
	return protocol.Errorf(protocol.Internal, "a metaserver has refused a ticket, although the move from MinIO has sent none")
}

// Context returns a context for the move's own requests, which the metaservers admit to the buckets that are moving.
func Context(ctx context.Context) context.Context { return client.ForDelegate(ctx, mover{}) }

// Store returns MinIO's folders.
func (m *Move) Store() *miniofolder.Store {
	if m == nil {
		return nil
	}
	return m.store.Load()
}

// ReplaceStore takes the same folders, opened again after a drive has gone or come back.
func (m *Move) ReplaceStore(store *miniofolder.Store) { m.store.Store(store) }

// Client returns the connection of the move, which may import.
func (m *Move) Client() *client.Client {
	if m == nil {
		return nil
	}
	return m.client
}

func (m *Move) findBucket(name string) *bucket {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.buckets[name]
}

// IsMoving reports whether MinIO may still own names in the bucket.
func (m *Move) IsMoving(bucket string) bool { return m.findBucket(bucket) != nil }

// IsActive reports whether any bucket is moving.
func (m *Move) IsActive() bool {
	if m == nil {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.buckets) > 0
}

// Buckets returns the sorted names of the buckets that are moving.
func (m *Move) Buckets() (names []string) {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for name := range m.buckets {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Begin makes a bucket a moving one. It can be repeated, but only until clients are served. Finish sets the quota, in bytes,
// which would refuse imports if MinIO's bucket exceeds it.
func (m *Move) Begin(ctx context.Context, bucket string, quota int64) error {
	ctx = Context(ctx)
	cursor, err := m.readCursor(ctx, bucket)
	if err != nil {
		return err
	}
	move := client.CursorMove{Name: movemark.Cursor, From: cursor.Version, Value: strconv.AppendInt(nil, quota, 10)}
	if _, err := carry.MoveCursor(ctx, m.client, bucket, move); err != nil {
		return err
	}
	// Metaservers cache whether a bucket is moving, until its settings get a new version.
	row, err := m.client.Bucket(ctx, bucket)
	if err != nil {
		return err
	}
	if _, err := m.client.SetBucket(ctx, bucket, client.BucketChange{TrashKeep: &row.TrashKeep}); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.buckets[bucket] == nil {
		m.buckets[bucket] = newBucket(bucket)
	}
	return nil
}

// readCursor returns a zero cursor if the bucket is not moving.
func (m *Move) readCursor(ctx context.Context, bucket string) (client.Cursor, error) {
	cursors, err := m.client.Cursors(ctx, bucket)
	for _, c := range cursors {
		if c.Name == movemark.Cursor {
			return c, nil
		}
	}
	return client.Cursor{}, err
}

// Pass advances the cursor to a position that is durable, and removes the marks that are no longer needed. The cursor has
// advanced even if it fails. An earlier position changes nothing.
func (m *Move) Pass(ctx context.Context, to Position) error {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	if !m.passed.hasPassed(to.Bucket, to.Name) {
		m.passed = to
		m.step++
	}
	m.mu.Unlock()
	return m.removePassedMarks(ctx)
}

// Finish ends the move of a bucket whose names the cursor has passed. The remaining exceptions become Ashlar's, with what it
// has of them. Finish can be repeated.
func (m *Move) Finish(ctx context.Context, bucket string) error {
	if m == nil {
		return nil
	}
	if b := m.findBucket(bucket); b != nil {
		if err := m.checkPassed(ctx, bucket); err != nil {
			return err
		}
		if err := m.fence.settleAll(ctx); err != nil { // Without the cursor, others can delete, and they take no name.
			return err
		}
		if err := m.removeCursor(Context(ctx), bucket); err != nil {
			return err
		}
		m.mu.Lock()
		delete(m.buckets, bucket)
		for name := range b.marks {
			m.markBytes -= b.sizeOfMarks(name)
		}
		m.step++
		m.mu.Unlock()
	}
	if err := m.fence.delete(ctx); err != nil {
		return err
	}
	return m.removeAllMarks(ctx, bucket)
}

// FinishEarly ends the move of a bucket in which MinIO owns no name any more, so that a client can delete it.
func (m *Move) FinishEarly(ctx context.Context, bucket string) error {
	if m.finishEarly == nil {
		return movemark.Refuse(bucket, "it cannot be deleted")
	}
	return m.finishEarly(ctx, bucket)
}

func (m *Move) checkPassed(ctx context.Context, bucket string) error {
	v := m.View(bucket)
	defer v.Close()
	after, all := v.Passed()
	if all || m.Store() == nil {
		return nil
	}
	for o, err := range m.Store().ObjectsAfter(ctx, bucket, "", after) {
		if errors.Is(err, miniofolder.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		if o.Exists() && !v.IsAshlars(o.Name) {
			return protocol.Errorf(protocol.PreconditionFailed, "bucket %s has not moved, because %s is not copied", bucket, protocol.Quote(o.Name))
		}
	}
	return nil
}

// removeCursor first stores what only the cursor holds: the quota, and when the move began.
func (m *Move) removeCursor(ctx context.Context, bucket string) error {
	cursor, err := m.readCursor(ctx, bucket)
	if err != nil || cursor.Version.IsZero() {
		return err
	}
	row, err := m.client.Bucket(ctx, bucket)
	if err != nil {
		return err
	}
	if quota, _ := strconv.ParseInt(string(cursor.Value), 10, 64); quota > 0 && row.Quota.Bytes == 0 {
		if _, err := m.client.SetBucket(ctx, bucket, client.BucketChange{QuotaBytes: &quota}); err != nil {
			return err
		}
	}
	if row.TrashKeep > 0 {
		begun := client.WithUserMetadata(map[string]string{movemark.BegunKey: cursor.Version.String()})
		if _, err := m.client.Put(ctx, protocol.GatewayBucket, movemark.EndedPrefix+bucket, strings.NewReader(""), begun); err != nil {
			return err
		}
	}
	_, err = carry.MoveCursor(ctx, m.client, bucket, client.CursorMove{Name: movemark.Cursor, From: cursor.Version, Remove: true})
	return err
}
