package moving

import (
	"context"
	"errors"
	"slices"
	"sort"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

// hold keeps MinIO's files from being freed: those of one name, or for a view those of a bucket.
type hold struct {
	move   *Move
	bucket *bucket
	name   string
	// step is that of the move when the hold began.
	step  uint64
	ended chan struct{}
}

func (h *hold) isView() bool { return h.name == "" }

// addHold needs mu.
func (m *Move) addHold(b *bucket, name string) *hold {
	h := &hold{move: m, bucket: b, name: name, step: m.step, ended: make(chan struct{})}
	m.holds[h] = true
	return h
}

func (h *hold) end() {
	h.move.mu.Lock()
	defer h.move.mu.Unlock()
	if h.move.holds[h] {
		delete(h.move.holds, h)
		close(h.ended)
	}
}

// AwaitViews returns when no listing takes a name for MinIO's that is Ashlar's now. No view waits for its client.
func (m *Move) AwaitViews(ctx context.Context) error {
	var older []*hold
	m.mu.Lock()
	for h := range m.holds {
		if h.step < m.step && h.isView() {
			older = append(older, h)
		}
	}
	m.mu.Unlock()
	for _, h := range older {
		select {
		case <-h.ended:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// ListRead returns the BUCKET/NAME of the originals that are being read. A name that is Ashlar's gets no new reader.
func (m *Move) ListRead() (names []string) {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for h := range m.holds {
		if !h.isView() {
			names = append(names, h.bucket.name+"/"+h.name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsAshlars reports whether the cursor or a mark gives the name to Ashlar. Otherwise it is MinIO's, if MinIO has it.
func (m *Move) IsAshlars(ctx context.Context, bucket, name string) (bool, error) {
	b := m.findBucket(bucket)
	if b == nil {
		return true, nil
	}
	m.mu.Lock()
	isAshlars, entry := m.isAshlars(b, name), b.marks[name]
	m.mu.Unlock()
	if isAshlars || entry.kinds&overwritten == 0 {
		return isAshlars, nil
	}
	o, err := m.client.Stat(Context(ctx), bucket, name)
	if err == nil && !o.Imported {
		m.EndOverwrite(bucket, name)
	} else if err != nil && !errors.Is(err, client.ErrNotFound) {
		return false, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.isAshlars(b, name), nil
}

// Original is an object in MinIO's folders, whose files stay until Release.
type Original struct {
	miniofolder.Object
	hold *hold
}

// Release may be called more than once, and for nil.
func (o *Original) Release() {
	if o != nil {
		o.hold.end()
	}
}

// Find returns MinIO's object as Apply does, or nil if Ashlar owns the name.
func (m *Move) Find(ctx context.Context, bucket, name string) (*Original, error) {
	if isAshlars, err := m.IsAshlars(ctx, bucket, name); isAshlars || err != nil || name == "" {
		return nil, err
	}
	m.mu.Lock()
	b := m.buckets[bucket]
	if b == nil || m.isAshlars(b, name) {
		m.mu.Unlock()
		return nil, nil
	}
	h, deletions := m.addHold(b, name), b.listDeletions(name)
	m.mu.Unlock()
	o, err := m.Store().Object(ctx, bucket, name)
	if err == nil {
		return &Original{o.After(bucket, deletions), h}, nil
	}
	h.end()
	if errors.Is(err, miniofolder.ErrNotFound) {
		return nil, nil
	}
	return nil, err
}

// View is the ownership of a bucket's names at one moment, for one page of a listing. It must be opened before Ashlar's page is
// read, or a name that moves in between would be on neither side. MinIO's files stay until Close. A nil View gives all to Ashlar.
type View struct {
	hold   *hold
	passed Position
	kept   []string
}

// View returns nil if the bucket is not moving.
func (m *Move) View(bucket string) *View {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	b := m.buckets[bucket]
	if b == nil {
		return nil
	}
	return &View{m.addHold(b, ""), m.passed, b.kept}
}

// Close may be called more than once.
func (v *View) Close() {
	if v != nil {
		v.hold.end()
	}
}

// IsAshlars is Move.IsAshlars at the moment of the view. What Ashlar has of MinIO's names may be a partial copy.
func (v *View) IsAshlars(name string) bool {
	if v == nil {
		return true
	}
	v.hold.move.mu.Lock()
	defer v.hold.move.mu.Unlock()
	return v.hold.bucket.isAshlars(name, v.passed, v.hold.step)
}

// Passed returns the last name that the cursor has passed in the bucket, or that it has passed all.
func (v *View) Passed() (after string, all bool) {
	if v == nil || v.hold.bucket.name < v.passed.Bucket {
		return "", true
	}
	if v.hold.bucket.name == v.passed.Bucket {
		return v.passed.Name, false
	}
	return "", false
}

// Kept returns the sorted exceptions with a prefix that the cursor has passed. Some may have become Ashlar's. The caller must not
// change the result.
func (v *View) Kept(prefix string) []string {
	if v == nil {
		return nil
	}
	first, _ := slices.BinarySearch(v.kept, prefix)
	names := v.kept[first:]
	return names[:sort.Search(len(names), func(i int) bool {
		return !strings.HasPrefix(names[i], prefix) || !v.passed.hasPassed(v.hold.bucket.name, names[i])
	})]
}

// Kept returns the sorted exceptions of a bucket that are still MinIO's.
func (m *Move) Kept(bucket string) []string {
	v := m.View(bucket)
	if v == nil {
		return nil
	}
	defer v.Close()
	return slices.DeleteFunc(slices.Clone(v.kept), v.IsAshlars)
}
