package moving

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/protocol"
)

// A mark is an empty object in protocol.GatewayBucket. An object's name would not fit into the mark's, so it is in the metadata:
//
//	minio-marks/BUCKET/KIND/SHA-256 of the name      name: the name, in Base64
//
// Each kind has its own object, so a write that arrives late cannot undo another.
const (
	markPrefix = movemark.MarkPrefix
	nameKey    = "name"

	// maxMarkBytes bounds the memory of the marks, which is enough for about two million.
	maxMarkBytes = 256 << 20
	markOverhead = 80
	// deletionOverhead is what each deletion adds to the marks of its name.
	deletionOverhead = 160
	// maxLookups is how many interrupted overwrites Open checks at once.
	maxLookups = 32
)

type kind uint8

const (
	// kept leaves the name with MinIO although the cursor passes it.
	kept kind = 1 << iota
	// overwritten gives the name to Ashlar if that has an object of its own under it.
	overwritten
	// taken gives the name to Ashlar.
	taken
	// deleted stands for the marks of single deletions (delete.go).
	deleted

	anyKind = kept | overwritten | taken | deleted
)

// kinds is in the order of removal: without the others, kept would give the name back to MinIO.
var (
	kinds     = []kind{kept, deleted, overwritten, taken}
	kindNames = map[kind]string{kept: movemark.Kept, overwritten: movemark.Overwritten, taken: movemark.Taken}
)

type mark struct {
	kinds kind
	// since is the step at which the name became Ashlar's, or 0.
	since uint64
}

// bucket is guarded by Move.mu.
type bucket struct {
	name  string
	marks map[string]mark
	// kept has the names with that mark, sorted. Views share it, so its elements never change.
	kept []string
	// deletions has those of each name with the mark deleted, oldest first.
	deletions map[string][]deletion
}

func newBucket(name string) *bucket {
	return &bucket{name: name, marks: map[string]mark{}, deletions: map[string][]deletion{}}
}

// isAshlars applies the rule as it was at a step, when the cursor was at passed. It does not know which names MinIO lacks.
func (b *bucket) isAshlars(name string, passed Position, step uint64) bool {
	k := b.marks[name]
	wasGiven := k.since != 0 && k.since <= step
	return movemark.Name{IsTaken: wasGiven, IsKept: k.kinds&kept != 0, IsPassed: passed.hasPassed(b.name, name)}.IsAshlars()
}

// isAshlars needs mu.
func (m *Move) isAshlars(b *bucket, name string) bool {
	return m.buckets[b.name] != b || b.isAshlars(name, m.passed, m.step)
}

func (b *bucket) sizeOfMarks(name string) int {
	return len(name) + markOverhead + len(b.deletions[name])*deletionOverhead
}

// nameMarks returns the objects that hold a name's marks of one kind.
func (b *bucket) nameMarks(name string, k kind) (objects []string) {
	if k != deleted {
		return []string{nameMark(b.name, name, k)}
	}
	for _, d := range b.deletions[name] {
		objects = append(objects, d.nameMark(b.name, name))
	}
	return objects
}

func nameMark(bucket, name string, k kind) string {
	return movemark.NameMark(bucket, name, kindNames[k])
}

// noteMark adds a mark to the memory. With gives, the name is Ashlar's from now on.
func (m *Move) noteMark(b *bucket, name string, k kind, gives bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.buckets[b.name] != b {
		return
	}
	entry, isKnown := b.marks[name]
	if !isKnown {
		name = strings.Clone(name) // It may be a part of a request.
		m.markBytes += b.sizeOfMarks(name)
	}
	if at, isListed := slices.BinarySearch(b.kept, name); k == kept && !isListed {
		if at < len(b.kept) {
			b.kept = slices.Clip(b.kept) // Insert must copy.
		}
		b.kept = slices.Insert(b.kept, at, name)
	}
	entry.kinds |= k
	if gives && entry.since == 0 {
		m.step++
		entry.since = m.step
	}
	b.marks[name] = entry
}

var errTooManyMarks = &protocol.Obstacle{
	Why:  "the move from MinIO keeps track of too many names that clients have changed, or that it cannot copy",
	Next: "try again when it has gone on; `ashlar doctor` says why it waits",
}

// checkRoom refuses a client's first mark of a name at the limit.
func (m *Move) checkRoom(b *bucket, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, isKnown := b.marks[name]; !isKnown && m.markBytes >= maxMarkBytes {
		return protocol.Errorf(protocol.Busy, "%w", errTooManyMarks)
	}
	return nil
}

// HasSpareMarks reports whether background work may mark more names. Half of the limit is kept for clients.
func (m *Move) HasSpareMarks() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.markBytes < maxMarkBytes/2
}

func (m *Move) storeMark(ctx context.Context, bucket, name string, k kind) error {
	metadata := map[string]string{nameKey: base64.RawStdEncoding.EncodeToString([]byte(name))}
	return m.putMark(ctx, nameMark(bucket, name, k), metadata)
}

func (m *Move) putMark(ctx context.Context, object string, metadata map[string]string) error {
	_, err := m.client.Put(context.WithoutCancel(ctx), protocol.GatewayBucket, object, strings.NewReader(""), client.WithUserMetadata(metadata))
	return err
}

func (m *Move) loadMarks(ctx context.Context) error {
	var keptNames []Position
	for e, err := range m.client.List(Context(ctx), protocol.GatewayBucket, client.WithPrefix(markPrefix)) {
		if err != nil {
			return err
		}
		bucket, _, _ := strings.Cut(strings.TrimPrefix(e.Name, markPrefix), "/")
		b := m.buckets[bucket]
		if b == nil {
			continue
		}
		name, _ := base64.RawStdEncoding.DecodeString(e.UserMetadata[nameKey])
		at := slices.IndexFunc(kinds, func(k kind) bool { return nameMark(bucket, string(name), k) == e.Name })
		switch d := parseDeletion(e.UserMetadata[deletionKey]); {
		case at < 0 && d.nameMark(bucket, string(name)) == e.Name:
			m.noteDeletion(b, string(name), d)
		case at < 0:
			return protocol.Errorf(protocol.Unsupported, "%s/%s is no mark of this release; use the release that has begun the move from MinIO",
				protocol.GatewayBucket, e.Name)
		case kinds[at] == kept:
			keptNames = append(keptNames, Position{bucket, string(name)})
		default:
			m.noteMark(b, string(name), kinds[at], kinds[at] == taken)
		}
	}
	slices.SortFunc(keptNames, func(x, y Position) int { return strings.Compare(x.Name, y.Name) }) // So each is appended.
	for _, p := range keptNames {
		m.noteMark(m.buckets[p.Bucket], p.Name, kept, false)
	}
	return m.checkOverwrites(ctx)
}

// checkOverwrites finds out which of the marked overwrites were committed.
func (m *Move) checkOverwrites(ctx context.Context) error {
	var marked []Position
	for _, b := range m.buckets {
		for name, k := range b.marks {
			if k.kinds&overwritten != 0 {
				marked = append(marked, Position{b.name, name})
			}
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxLookups)
	for _, p := range marked {
		group.Go(func() error {
			_, err := m.IsAshlars(ctx, p.Bucket, p.Name)
			return err
		})
	}
	return group.Wait()
}

// removePassedMarks removes the marks of the names that are Ashlar's by the cursor alone.
func (m *Move) removePassedMarks(ctx context.Context) error {
	var names []Position
	objects := map[kind][]string{}
	m.mu.Lock()
	for _, b := range m.buckets {
		if b.name > m.passed.Bucket {
			continue
		}
		for name, entry := range b.marks {
			if !m.passed.hasPassed(b.name, name) || !m.isAshlars(b, name) {
				continue
			}
			names = append(names, Position{b.name, name})
			for _, k := range kinds {
				if entry.kinds&k != 0 {
					objects[k] = append(objects[k], b.nameMarks(name, k)...)
				}
			}
		}
	}
	m.mu.Unlock()
	if len(names) == 0 {
		return nil
	}
	if err := m.fence.settleAll(ctx); err != nil {
		return err
	}
	for _, k := range kinds {
		if err := m.deleteMarks(ctx, objects[k]); err != nil {
			return err
		}
	}
	if err := m.AwaitViews(ctx); err != nil { // An older view still needs the marks in memory.
		return err
	}
	m.forgetMarks(names)
	return nil
}

func (m *Move) forgetMarks(names []Position) {
	m.mu.Lock()
	defer m.mu.Unlock()
	hadKept := map[*bucket]bool{}
	for _, p := range names {
		b := m.buckets[p.Bucket]
		if b == nil || b.marks[p.Name].kinds == 0 {
			continue
		}
		if b.marks[p.Name].kinds&kept != 0 {
			hadKept[b] = true
		}
		m.markBytes -= b.sizeOfMarks(p.Name)
		delete(b.marks, p.Name)
		delete(b.deletions, p.Name)
	}
	for b := range hadKept {
		b.kept = slices.DeleteFunc(slices.Clone(b.kept), func(name string) bool { return b.marks[name].kinds&kept == 0 })
	}
}

func (m *Move) deleteMarks(ctx context.Context, objects []string) error {
	outcomes, err := m.client.DeleteBatch(Context(ctx), protocol.GatewayBucket, objects)
	for _, outcome := range outcomes {
		if outcome != nil && !errors.Is(outcome, client.ErrNotFound) {
			return outcome
		}
	}
	return err
}

// removeAllMarks is for a bucket that has moved.
func (m *Move) removeAllMarks(ctx context.Context, bucket string) error {
	var objects []string
	for e, err := range m.client.List(Context(ctx), protocol.GatewayBucket, client.WithPrefix(markPrefix+bucket+"/")) {
		if err != nil {
			return err
		}
		objects = append(objects, e.Name)
		if len(objects) == protocol.MaxDeleteBatch {
			if err := m.deleteMarks(ctx, objects); err != nil {
				return err
			}
			objects = nil
		}
	}
	return m.deleteMarks(ctx, objects)
}

// IsTaken reports whether a mark gives the name to Ashlar. Then a client has deleted or replaced each version without a copy.
func (m *Move) IsTaken(bucket, name string) bool {
	b := m.findBucket(bucket)
	if b == nil {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return b.marks[name].since != 0
}

// ListChanged returns the sorted names ahead of the cursor that clients have changed since an earlier call has returned step.
// They are taken, or have deletions.
func (m *Move) ListChanged(step uint64) (names []Position, now uint64) {
	m.mu.Lock()
	for _, b := range m.buckets {
		for name, entry := range b.marks {
			isChanged := entry.since > step || slices.ContainsFunc(b.deletions[name], func(d deletion) bool { return d.step > step })
			if isChanged && !m.passed.hasPassed(b.name, name) {
				names = append(names, Position{b.name, name})
			}
		}
	}
	now = m.step
	m.mu.Unlock()
	slices.SortFunc(names, func(x, y Position) int {
		return cmp.Or(strings.Compare(x.Bucket, y.Bucket), strings.Compare(x.Name, y.Name))
	})
	return names, now
}
