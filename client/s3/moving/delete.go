package moving

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/protocol"
)

// A delete in a bucket with versioning leaves other versions, and copying those would need space. So the name stays MinIO's, and
// a mark says what is deleted. All who read the name, or copy it, apply its marks.
//
//	minio-marks/BUCKET/deleted/SHA-256 of both values      name: the name, in Base64; deletion: NUMBER DATE ID
//
// NUMBER orders the deletions of a name. DATE is that of a new delete marker in Unix milliseconds, or 0.
const deletionKey = "deletion"

type deletion struct {
	miniofolder.Deletion
	number int
	// step is that of the move when it took effect.
	step uint64
}

func (d deletion) String() string {
	var date int64
	if !d.Marked.IsZero() {
		date = d.Marked.UnixMilli()
	}
	return fmt.Sprint(d.number, " ", date, " ", d.ID)
}

func parseDeletion(text string) (d deletion) {
	var date int64
	_, _ = fmt.Sscan(text, &d.number, &date, &d.ID) // The caller compares the mark's name.
	if date != 0 {
		d.Marked = time.UnixMilli(date)
	}
	return d
}

func (d deletion) nameMark(bucket, name string) string {
	return fmt.Sprintf("%s%s/deleted/%x", markPrefix, bucket, sha256.Sum256([]byte(d.String()+" "+name)))
}

// listDeletions needs Move.mu.
func (b *bucket) listDeletions(name string) (deletions []miniofolder.Deletion) {
	for _, d := range b.deletions[name] {
		deletions = append(deletions, d.Deletion)
	}
	return deletions
}

func (m *Move) applyDeletions(b *bucket, o miniofolder.Object) miniofolder.Object {
	m.mu.Lock()
	deletions := b.listDeletions(o.Name)
	m.mu.Unlock()
	return o.After(b.name, deletions)
}

// Apply returns MinIO's object without the versions that clients have deleted by marks, and with their delete markers.
func (m *Move) Apply(bucket string, o miniofolder.Object) miniofolder.Object {
	if b := m.findBucket(bucket); b != nil {
		return m.applyDeletions(b, o)
	}
	return o
}

// Apply is Move.Apply, also if the bucket has moved since the view was opened.
func (v *View) Apply(o miniofolder.Object) miniofolder.Object {
	if v == nil {
		return o
	}
	return v.hold.move.applyDeletions(v.hold.bucket, o)
}

// HasDeletions reports whether Apply changes the name.
func (m *Move) HasDeletions(bucket, name string) bool {
	b := m.findBucket(bucket)
	return b != nil && m.countDeletions(b, name) > 0
}

func (m *Move) countDeletions(b *bucket, name string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(b.deletions[name])
}

func (m *Move) noteDeletion(b *bucket, name string, d deletion) {
	m.noteMark(b, name, deleted, false)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.buckets[b.name] != b {
		return
	}
	m.step++
	d.step = m.step
	m.markBytes += deletionOverhead
	all := b.deletions[name]
	at := len(all)
	for at > 0 && all[at-1].number > d.number {
		at--
	}
	b.deletions[strings.Clone(name)] = slices.Insert(all, at, d)
}

// Delete is a delete without a condition in a bucket with versioning. It needs no space for blocks. If the result is nil, nothing
// has happened, and the caller must take the name and delete in Ashlar.
func (m *Move) Delete(ctx context.Context, bucket string, wanted client.Deletion, isSuspended bool) (*client.Deleted, error) {
	b := m.findBucket(bucket)
	if b == nil {
		return nil, nil
	}
	isAshlars, unlock, err := m.Lock(ctx, bucket, wanted.Name)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if isAshlars || m.hasMark(b, wanted.Name, kept) { // An exception can be given up without another import.
		return nil, nil
	}
	original, err := m.Find(ctx, bucket, wanted.Name)
	original.Release()
	if original == nil || original.Err != nil {
		return nil, err
	}
	copies, err := m.listCopies(ctx, bucket, wanted.Name)
	lacksCopy := func(v miniofolder.Version) bool { return !copies[v.ID] }
	if err != nil || !slices.ContainsFunc(original.Versions, lacksCopy) { // The cursor may pass a whole copy without another look.
		return nil, err
	}
	d := deletion{Deletion: miniofolder.Deletion{ID: wanted.VersionID}}
	if d.ID == "" {
		d.ID, d.Marked = rand.Text(), time.UnixMilli(time.Now().UnixMilli())
		if isSuspended {
			d.ID = protocol.NullVersionID
		}
	}
	done := &client.Deleted{VersionID: d.ID, DeleteMarker: wanted.VersionID == ""}
	at := slices.IndexFunc(original.Versions, func(v miniofolder.Version) bool { return v.ID == d.ID })
	switch {
	case at >= 0 && mayBeLocked(original.Versions[at]): // Only the metaservers judge a lock.
		return nil, nil
	case at >= 0:
		done.DeleteMarker = done.DeleteMarker || original.Versions[at].Marker
	case wanted.VersionID != "":
		return &client.Deleted{Err: client.ErrNotFound}, nil
	}
	if err := m.storeDeletion(ctx, b, wanted.Name, d); err != nil {
		return nil, err
	}
	return done, m.finishDeletion(ctx, b, original.Object.After(bucket, []miniofolder.Deletion{d.Deletion}), copies)
}

func mayBeLocked(v miniofolder.Version) bool {
	return v.Header.Get("X-Amz-Object-Lock-Mode") != "" || v.Header.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"
}

// listCopies returns the ids that Ashlar has of a name whose lock the caller holds.
func (m *Move) listCopies(ctx context.Context, bucket, name string) (map[string]bool, error) {
	if err := m.fence.settle(ctx, Position{bucket, name}); err != nil {
		return nil, err
	}
	ids := map[string]bool{}
	for e, err := range m.client.ListVersions(Context(ctx), bucket, client.WithPrefix(name)) {
		if err != nil || e.Name != name {
			return ids, err
		}
		ids[e.VersionID] = true
	}
	return ids, nil
}

func (m *Move) storeDeletion(ctx context.Context, b *bucket, name string, d deletion) error {
	m.mu.Lock()
	if earlier := b.deletions[name]; len(earlier) > 0 {
		d.number = earlier[len(earlier)-1].number + 1
	}
	isFull := m.markBytes >= maxMarkBytes
	m.mu.Unlock()
	if isFull {
		return protocol.Errorf(protocol.Busy, "%w", errTooManyMarks)
	}
	d.ID = strings.Clone(d.ID) // It may be a part of a request.
	metadata := map[string]string{nameKey: base64.RawStdEncoding.EncodeToString([]byte(name)), deletionKey: d.String()}
	if err := m.putMark(Context(ctx), d.nameMark(b.name, name), metadata); err != nil {
		return err
	}
	m.noteDeletion(b, name, d)
	return nil
}

// finishDeletion gives Ashlar a name of which nothing is left.
func (m *Move) finishDeletion(ctx context.Context, b *bucket, o miniofolder.Object, copies map[string]bool) error {
	if err := m.dropCopies(ctx, b.name, o, copies); err != nil || len(o.Versions) > 0 {
		return err
	}
	return m.markTaken(ctx, b, o.Name)
}

// DropRemoved deletes the versions that clients have deleted by marks from the partial copy of o. The caller must hold the lock.
func (m *Move) DropRemoved(ctx context.Context, bucket string, o miniofolder.Object) error {
	if len(o.Removed) == 0 {
		return nil
	}
	copies, err := m.listCopies(ctx, bucket, o.Name)
	if err != nil {
		return err
	}
	return m.dropCopies(ctx, bucket, o, copies)
}

func (m *Move) dropCopies(ctx context.Context, bucket string, o miniofolder.Object, copies map[string]bool) error {
	for _, v := range o.Removed {
		isReplaced := func(other miniofolder.Version) bool { return other.ID == v.ID } // Then the import replaces its copy.
		if !copies[v.ID] || slices.ContainsFunc(o.Versions, isReplaced) {
			continue
		}
		err := m.Write(ctx, bucket, o.Name, func(ctx context.Context) error {
			_, err := m.client.ImportDelete(ctx, bucket, o.Name, client.Import{VersionID: v.ID, Modified: time.UnixMilli(max(v.Modified.UnixMilli(), 1))})
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
