package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
)

// importMemoryFormat is the format version of importMemory.
const importMemoryFormat = 1

// importMemory is the state that persists between imports from one source into one bucket. It is stored as JSON in a
// named metadata record of the bucket (a cursor).
type importMemory struct {
	Format int `json:"format"`
	// Shared means that the destination bucket already had objects before the first import. Importing the source's
	// policy and lifecycle rules would affect those too.
	Shared bool `json:"shared,omitempty"`
	// Brought holds a hash of each bucket setting, as of the last run that found it equal in source and destination.
	Brought map[string]string `json:"brought,omitempty"`
	// Censuses are ordered by their runs.
	Censuses []census `json:"censuses,omitempty"`
}

func (b *bucketImport) cursorName(kind string) string {
	name := kind + b.store.Host() + "/" + b.place.Bucket
	return name[:min(len(name), protocol.MaxCursorName)]
}

// isWholeSource reports whether an imported version that the source lacks was deleted there by a client.
func (b *bucketImport) isWholeSource() bool { return b.otherSource == "" && !b.isFreed }

var errFreedSource = protocol.Errorf(protocol.Conflict,
	"`ashlar minio free` has deleted objects in these folders, whose only copies would be deleted; leave out --delete")

func (b *bucketImport) hasFreedMarker() bool {
	folders, isFolders := b.store.(remote.Folders)
	return isFolders && folders.Store.IsFreed()
}

// begin prepares the bucket, and records that this run is unfinished.
func (b *bucketImport) begin(ctx context.Context) error {
	b.isFreed = b.hasFreedMarker()
	if b.isFreed && b.Delete {
		return errFreedSource
	}
	row, err := b.Client.Bucket(ctx, b.place.Into)
	if err != nil {
		return err
	}
	b.before = row
	if err := b.recall(ctx); err != nil {
		return err
	}
	hasImportedAll := !b.cursor.IsZero() && b.earlier.Ended && b.earlier.Problems == 0
	b.mayBeFirst = !hasImportedAll && !b.memory.Shared
	if err := b.prepare(ctx, row); err != nil || !b.writes() {
		// Do not overwrite the record of an unfinished import.
		b.recorded = err == nil && !b.DryRun && !b.cursor.IsZero() && b.earlier.Ended
		return err
	}
	if err := b.remember(ctx); err != nil {
		return err
	}
	err = b.storeRecord(ctx, b.record.Join(b.earlier))
	b.recorded = err == nil
	return err
}

// end records what this run has left out. The problems of earlier runs stay, unless this run has checked all of them
// again.
func (b *bucketImport) end(ctx context.Context, isThrough bool) error {
	r := b.record
	if !b.recorded || b.Verify && r.Problems+b.earlier.Problems == 0 {
		return nil
	}
	if b.place.After != "" && b.earlier.Warnings > 0 { // They may concern the names that this run has skipped.
		r.Warnings = max(r.Warnings, b.earlier.Warnings)
		if b.earlier.Problems == 0 {
			r.Example = cmp.Or(r.Example, b.earlier.Example)
		}
	}
	// Only a Verify run without any problem clears earlier Verify problems, because an object with one problem gets no
	// further checks.
	passedVerify := b.Verify && r.Problems == 0
	if r.Ended = true; !isThrough || b.OnlySettings || !r.Covers(b.earlier) || b.Quick && b.earlier.OfVersions || b.earlier.OfVerify && !passedVerify {
		r = r.Join(b.earlier)
	}
	return b.storeRecord(ctx, r)
}

func (b *bucketImport) storeRecord(ctx context.Context, r importrecord.Record) (err error) {
	move := client.CursorMove{Name: b.cursorName(protocol.UnfinishedImportCursor), From: b.unfinished, Remove: r.IsClean()}
	if !move.Remove {
		move.Value = r.Encode()
	}
	b.unfinished, err = carry.MoveCursor(ctx, b.Client, b.place.Into, move)
	return explainSecondRun(err)
}

// recall loads the state and status records that earlier imports stored for the bucket.
func (b *bucketImport) recall(ctx context.Context) error {
	cursors, err := b.Client.Cursors(ctx, b.place.Into)
	if err != nil {
		return err
	}
	b.earlier.Ended = true
	for _, c := range cursors {
		switch {
		case c.Name == b.cursorName(protocol.UnfinishedImportCursor):
			b.unfinished, b.earlier = c.Version, importrecord.Decode(c.Value)
		case c.Name == b.cursorName(protocol.ImportCursor):
			if b.cursor = c.Version; json.Unmarshal(c.Value, &b.memory) != nil || b.memory.Format != importMemoryFormat {
				return protocol.Errorf(protocol.Unsupported, "a newer release has imported into this bucket; use that release")
			}
		case c.Name == movemark.Cursor:
		case b.Delete:
			return protocol.Errorf(protocol.Conflict,
				"the bucket has another source too (%s), whose objects would be deleted; leave out --delete, or run `ashlar import --forget` for the bucket first", c.Name)
		default:
			b.otherSource = cmp.Or(b.otherSource, c.Name)
		}
	}
	if !b.cursor.IsZero() {
		return nil
	}
	b.memory.Format = importMemoryFormat
	for _, err := range b.Client.ListVersions(ctx, b.place.Into, client.WithPageSize(1), client.AcceptIncomplete()) {
		b.memory.Shared = true
		return err
	}
	return nil
}

func (b *bucketImport) remember(ctx context.Context) error {
	value, err := json.Marshal(b.memory)
	if err == nil {
		move := client.CursorMove{Name: b.cursorName(protocol.ImportCursor), From: b.cursor, Value: value, SourceTime: b.reportedTime()}
		b.cursor, err = carry.MoveCursor(ctx, b.Client, b.place.Into, move)
	}
	return explainSecondRun(err)
}

func explainSecondRun(err error) error {
	if errors.Is(err, client.ErrChanged) {
		return protocol.Errorf(protocol.Changed, "another import of this bucket has begun meanwhile; let that one finish")
	}
	return err
}

// prepare creates the bucket, or gives it the versioning and the object lock that the source's versions need.
func (b *bucketImport) prepare(ctx context.Context, row client.Bucket) error {
	change := client.BucketChange{ObjectLock: b.locks && !row.ObjectLock}
	ours := !b.memory.Shared || b.Overwrite
	switch {
	case b.versioning == row.Versioning || b.versioning == client.VersioningOff:
	case row.Versioning == client.VersioningOff || change.ObjectLock || ours && !row.ObjectLock:
		change.Versioning = b.versioning
	default:
		b.leave("versioning is %s at the source, and stays %s here", b.versioning, row.Versioning)
	}
	differs := change != client.BucketChange{}
	switch {
	case b.Verify && row.State == client.BucketAbsent:
		return protocol.Errorf(protocol.NoSuchBucket, "the bucket does not exist here")
	case b.Verify && differs:
		b.fail(remote.Version{}, "its versioning or its object lock differs")
	case differs && !ours:
		return protocol.Errorf(protocol.Conflict,
			"the bucket has other objects, and would get versioning or object lock permanently; choose another bucket, or import with --overwrite")
	}
	if !b.writes() {
		return nil
	}
	g := newGateway(Config{Client: b.Client})
	if row.State == client.BucketAbsent {
		if b.fillsBucket() {
			if err := b.firstCopy.Begin(ctx, b.Client, &change); err != nil {
				return err
			}
		}
		created, err := b.Client.CreateBucket(ctx, b.place.Into, change)
		if err != nil {
			return err
		}
		return g.endUploads(ctx, b.place.Into, created.Created)
	}
	if row.State != client.BucketCreated {
		if err := Adopt(ctx, b.Client, b.place.Into); err != nil {
			return fmt.Errorf("adopting the bucket: %w", err)
		}
	}
	if !differs {
		return nil
	}
	_, err := outage.Idempotent(ctx, b.Client, func() (client.Bucket, error) {
		return b.Client.SetBucket(ctx, b.place.Into, change)
	})
	return err
}

// ForgetImports removes a bucket's import state, and returns the sources that it named. Objects and settings stay. Clients then
// take the bucket for complete, even if its first import is not finished.
func ForgetImports(ctx context.Context, c *client.Client, bucket string) (sources []string, err error) {
	if err := protocol.CheckBucket(bucket); err != nil {
		return nil, err
	}
	cursors, err := c.Cursors(ctx, bucket)
	if err != nil {
		return nil, err
	}
	for _, one := range cursors {
		source, isMemory := strings.CutPrefix(one.Name, protocol.ImportCursor)
		if !isMemory && !strings.HasPrefix(one.Name, protocol.UnfinishedImportCursor) {
			continue
		}
		if _, err := c.MoveCursor(ctx, bucket, client.CursorMove{Name: one.Name, From: one.Version, Remove: true}); err != nil {
			return sources, err
		}
		if isMemory {
			sources = append(sources, source)
		}
	}
	hasEnded, err := carry.AnyImport.End(ctx, c, bucket)
	if hasEnded && len(sources) == 0 { // The import was stopped before it had stored its source.
		sources = []string{"an unknown source"}
	}
	return sources, err
}
