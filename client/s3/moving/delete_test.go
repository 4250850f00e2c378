//go:build scenarios

package moving

import (
	"errors"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/protocol"
)

// newVersionedBed moves one bucket of a store that real MinIO wrote. In the buckets versioned and suspended, the name a has four
// versions, of which one is the null version, and the name deleted has two.
func newVersionedBed(t *testing.T, bucket string) *bed {
	folders, _ := miniotest.Unpack(t, "one-drive")
	store, err := miniofolder.Open(t.Context(), miniofolder.Config{Folders: folders, KMSKey: miniotest.KMSKey})
	must(t, err)
	b := startBed(t, store)
	b.begin(bucket, client.BucketChange{Versioning: client.VersioningEnabled})
	return b
}

// findVersions returns what is left of a name of MinIO, oldest first.
func (b *bed) findVersions(bucket, name string) (versions []miniofolder.Version, ids []string) {
	b.Helper()
	original, err := b.move.Find(b.ctx, bucket, name)
	if original == nil {
		b.Fatalf("%s is not MinIO's: %v", name, err)
	}
	original.Release()
	for _, v := range original.Versions {
		ids = append(ids, v.ID)
	}
	return original.Versions, ids
}

func (b *bed) listCopies(bucket, name string) (ids []string) {
	b.Helper()
	for e, err := range b.client.ListVersions(b.ctx, bucket, client.WithPrefix(name)) {
		b.must(err)
		ids = append(ids, e.VersionID)
	}
	return ids
}

func (b *bed) delete(bucket, name, id string) *client.Deleted {
	b.Helper()
	done, err := b.move.Delete(b.ctx, bucket, client.Deletion{Name: name, VersionID: id}, bucket == "suspended")
	b.must(err)
	return done
}

func TestDeletionsNeedNoCopyAndKeepTheirOrder(t *testing.T) {
	b := newVersionedBed(t, "versioned")
	versions, want := b.findVersions("versioned", "a")
	for _, v := range versions[1:3] {
		if done := b.delete("versioned", "a", v.ID); *done != (client.Deleted{VersionID: v.ID, DeleteMarker: v.Marker}) {
			t.Errorf("got %+v", done)
		}
	}
	want = slices.Delete(want, 1, 3)
	for range 6 {
		done := b.delete("versioned", "a", "")
		if !done.DeleteMarker {
			t.Errorf("got %+v", done)
		}
		want = append(want, done.VersionID)
	}
	if done := b.delete("versioned", "a", versions[1].ID); !errors.Is(done.Err, client.ErrNotFound) {
		t.Errorf("the second delete of a version: got %+v", done)
	}
	for range 2 {
		_, got := b.findVersions("versioned", "a")
		b.expect("versions", got, want...)
		if changed, _ := b.move.ListChanged(0); len(changed) != 1 || !b.move.HasDeletions("versioned", "a") {
			t.Errorf("the changed names are %q", changed)
		}
		b.restart()
	}
	b.expect("copies", b.listCopies("versioned", "a"))

	b.move.markBytes = maxMarkBytes
	b.expectError(errorOf(b.move.Delete(b.ctx, "versioned", client.Deletion{Name: "a"}, false)), protocol.Busy, "too many names")
	b.pass("versioned", "a")
	b.expect("marks", b.listMarks())
}

func TestMarkerReplacesTheNullVersionWhileVersioningIsSuspended(t *testing.T) {
	b := newVersionedBed(t, "suspended")
	old, want := b.findVersions("suspended", "a")
	b.must(b.importVersion(b.ctx, old[len(old)-1]))
	if done := b.delete("suspended", "a", ""); *done != (client.Deleted{VersionID: protocol.NullVersionID, DeleteMarker: true}) {
		t.Errorf("got %+v", done)
	}
	b.restart()
	versions, got := b.findVersions("suspended", "a")
	b.expect("versions", got, want...)
	if !versions[len(versions)-1].Marker {
		t.Error("the null version is no delete marker")
	}
	b.expect("copies, which the import will replace", b.listCopies("suspended", "a"), protocol.NullVersionID)
}

func TestNoMarkDeletesAVersionWithALock(t *testing.T) {
	b := newVersionedBed(t, "locked")
	for name, isLocked := range map[string]bool{"default": true, "held": true, "strict": true, "released": false} {
		versions, _ := b.findVersions("locked", name)
		if done := b.delete("locked", name, versions[0].ID); (done == nil) != isLocked {
			t.Errorf("%s: got %+v", name, done)
		}
	}
	if b.delete("locked", "strict", "") == nil {
		t.Error("a delete marker over a locked version needs a copy")
	}
	// The fixture's version with a legal hold has a retention too.
	if !mayBeLocked(miniofolder.Version{Header: map[string][]string{"X-Amz-Object-Lock-Legal-Hold": {"ON"}}}) {
		t.Error("a legal hold is no lock")
	}
}

func TestDeletionRemovesThePartialCopy(t *testing.T) {
	b := newVersionedBed(t, "versioned")
	versions, ids := b.findVersions("versioned", "a")
	b.must(b.importVersion(b.ctx, versions[0]))
	b.must(b.importVersion(b.ctx, versions[1]))
	b.delete("versioned", "a", ids[1])
	b.expect("copies", b.listCopies("versioned", "a"), ids[0])

	b.must(b.importVersion(b.ctx, versions[1])) // So it is after a crash between the mark and the removal.
	original, err := b.move.Find(b.ctx, "versioned", "a")
	b.must(err)
	original.Release()
	b.must(b.move.DropRemoved(b.ctx, "versioned", original.Object))
	b.expect("copies", b.listCopies("versioned", "a"), ids[0])

	for _, id := range []string{ids[0], ids[2], ids[3]} {
		if b.move.IsTaken("versioned", "a") {
			t.Fatalf("the name is Ashlar's, which lacks version %s", id)
		}
		b.delete("versioned", "a", id)
	}
	b.restart()
	if !b.move.IsTaken("versioned", "a") {
		t.Error("MinIO owns a name of which nothing is left")
	}
	b.expect("copies", b.listCopies("versioned", "a"))
}

// In both cases, the name can become Ashlar's without another import, which would apply the mark.
func TestNoMarkDeletesInAWholeCopyOrAnException(t *testing.T) {
	b := newVersionedBed(t, "versioned")
	versions, _ := b.findVersions("versioned", "deleted")
	for _, v := range versions {
		b.must(b.importVersion(b.ctx, v))
	}
	b.must(b.move.Keep(b.ctx, "versioned", "a"))
	for _, name := range []string{"a", "deleted", "absent"} {
		if done := b.delete("versioned", name, ""); done != nil {
			t.Errorf("%s: got %+v", name, done)
		}
	}
}

func TestLateImportBringsNoDeletedVersionBack(t *testing.T) {
	b := newVersionedBed(t, "versioned")
	versions, _ := b.findVersions("versioned", "a")
	late := b.failImport("versioned", "a")
	b.delete("versioned", "a", versions[0].ID)
	if b.importVersion(late, versions[0]) == nil {
		t.Error("the late import has succeeded")
	}
}
