//go:build scenarios

package moving

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/protocol"
)

func TestCursorNeverGoesBack(t *testing.T) {
	b := newBed(t, "a", "b", "c")
	b.pass("earlier", "z")
	b.expectInMinIO("a", "b", "c")
	b.pass(files, "b")
	b.must(b.move.Pass(b.ctx, Position{files, "a"}))
	b.expectAlwaysInMinIO("c")
	b.pass("later", "")
	b.expectAlwaysInMinIO()
}

func TestOthersAreKeptFromTheBucketWhileItMoves(t *testing.T) {
	b := startBed(t, openDrive(t, "a"))
	put := func() error { return errorOf(b.client.Put(t.Context(), files, "new", strings.NewReader(""))) }
	b.must(errorOf(b.client.CreateBucket(b.ctx, files, client.BucketChange{})))
	b.must(put()) // Now the metaserver has cached that the bucket is not moving.
	b.must(b.move.Begin(b.ctx, files, 0))
	if err := put(); !movemark.IsRefusal(err) {
		t.Errorf("got %v", err)
	}
	b.expectError(b.move.FinishEarly(b.ctx, files), protocol.Conflict, "it cannot be deleted")
	b.pass(files, "a")
	b.must(b.move.Finish(b.ctx, files))
	b.must(put())
}

func TestFinishNeedsEveryName(t *testing.T) {
	b := newBed(t, "a", "b", "c")
	b.must(b.move.Keep(b.ctx, files, "a"))
	b.pass(files, "a")
	b.must(b.move.Adopt(b.ctx, files, "b"))
	b.expectError(b.move.Finish(b.ctx, files), protocol.PreconditionFailed, `bucket files has not moved, because "c" is not copied`)
	b.expectAlwaysInMinIO("a", "c")

	b.must(b.move.Adopt(b.ctx, files, "c"))
	for range 2 {
		b.must(b.move.Finish(b.ctx, files))
	}
	if b.move.IsActive() || b.move.markBytes != 0 {
		t.Errorf("%q are moving, and marks take %d bytes", b.move.Buckets(), b.move.markBytes)
	}
	b.expect("records", b.list(protocol.GatewayBucket, movemark.RecordPrefix))
	b.expectAlwaysInMinIO()
}

func TestFinishLeavesTheMarksOfOtherBuckets(t *testing.T) {
	b := newBed(t, "a", "b")
	b.begin("file", client.BucketChange{})
	b.must(b.move.Adopt(b.ctx, files, "a"))
	b.must(b.move.Finish(b.ctx, "file"))
	b.expectAlwaysInMinIO("b")
}

func TestMoveEndsWithoutMinIOsFolders(t *testing.T) {
	b := newBed(t, "a")
	b.store = nil
	b.restart()
	b.must(b.move.Finish(b.ctx, files))
	b.expect("moving buckets", b.move.Buckets())
}

func TestFinishSetsMinIOsQuotaUnlessTheBucketHasOne(t *testing.T) {
	const ofMinIO = 1000
	b := startBed(t, openDrive(t))
	for bucket, c := range map[string]struct{ own, want int64 }{"without": {0, ofMinIO}, "with": {2000, 2000}} {
		b.must(errorOf(b.client.CreateBucket(b.ctx, bucket, client.BucketChange{QuotaBytes: &c.own})))
		b.must(b.move.Begin(b.ctx, bucket, ofMinIO))
		b.restart()
		b.must(b.move.Finish(b.ctx, bucket))
		row, err := b.client.Bucket(b.ctx, bucket)
		if err != nil || row.Quota.Bytes != c.want {
			t.Errorf("%s: got the quota %d, %v, want %d", bucket, row.Quota.Bytes, err, c.want)
		}
	}
}

// A restore to such a moment would delete all that was copied later.
func TestHistoryOfTheMoveCannotBeRead(t *testing.T) {
	b := startBed(t, openDrive(t, "a"))
	b.begin(files, client.BucketChange{TrashKeep: new(time.Hour)})
	during, err := b.client.Put(b.ctx, files, "new", strings.NewReader(""))
	b.must(err)
	b.pass(files, "a")
	b.must(b.move.Finish(b.ctx, files))
	b.expectError(errorOf(b.client.Stat(t.Context(), files, "new", client.At(during.Version))), protocol.BeyondHorizon, "was moving in from MinIO")
}
