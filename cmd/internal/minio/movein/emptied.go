package movein

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// maxEmptiedBytes bounds the names in record.Emptied, so that the record stays small enough to need no block.
const maxEmptiedBytes = 1024

var (
	errNotEmptied     = errors.New("MinIO still owns names in the bucket")
	errTooManyEmptied = errors.New("too many emptied buckets wait for the cursor")
)

// finishEarly ends the move of a bucket that clients have emptied.
func (m *Mover) finishEarly(ctx context.Context, bucket string) error {
	return m.interrupt(ctx, func(ctx context.Context, r *run) error {
		if err := r.reload(ctx); err != nil || !r.move.IsMoving(bucket) {
			return err
		}
		if err := r.recordEmptied(ctx, bucket); err != nil {
			return err
		}
		return r.move.Finish(ctx, bucket)
	})
}

// recordEmptied counts the originals that the cursor will not see.
func (r *run) recordEmptied(ctx context.Context, bucket string) error {
	rec, store := r.record, r.move.Store()
	if len(r.move.Kept(bucket)) > 0 {
		return errNotEmptied
	}
	var unseen size
	for o := range listAll(ctx, store, []string{bucket}) {
		isPassed := o.Err == nil && !(objectName{bucket, []byte(o.Name)}).follows(rec.Passed.Last)
		if !o.Exists() || isPassed {
			continue
		}
		if !r.move.IsTaken(bucket, o.Name) {
			return errNotEmptied
		}
		unseen = unseen.plus(sizeOf(o))
	}
	if err := store.CheckStopped(); err != nil || unseen.Versions == 0 || slices.Contains(rec.Emptied, bucket) {
		return err
	}
	if len(strings.Join(rec.Emptied, ""))+len(bucket) > maxEmptiedBytes {
		return errTooManyEmptied
	}
	rec.Emptied = append(rec.Emptied, bucket)
	rec.Passed.Size = rec.Passed.Size.plus(unseen)
	r.census = nil
	return rec.save(ctx, r.client)
}

// finishEmptied completes an interrupted finishEarly, before the cursor can count the bucket again.
func (r *run) finishEmptied(ctx context.Context) error {
	return r.finishBuckets(ctx, func(bucket string) bool { return slices.Contains(r.record.Emptied, bucket) })
}
