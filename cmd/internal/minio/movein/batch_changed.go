package movein

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

// Freeing begins with the originals ahead of the cursor that clients have deleted, replaced or taken. They need no further copy,
// so that works on full disks. Each attempt repeats it for the names that were changed since.

func (b *batcher) freeChanged(ctx context.Context) error {
	changed, step := b.move.ListChanged(b.freedStep)
	b.beginFreeing()
	read := b.move.ListRead()
	add := func(bucket string, o miniofolder.Object) error {
		name := objectName{bucket, []byte(o.Name)}
		if _, isRead := slices.BinarySearch(read, name.String()); isRead { // If it stayed after its commit, it would be counted twice.
			step = b.freedStep
			return nil
		}
		cost := sizeOf(o).Bytes + spacePerVersion
		if b.isFull(cost) {
			if err := b.endChanged(ctx); err != nil {
				return err
			}
		}
		b.names = append(b.names, name)
		b.cost += cost
		return nil
	}
	for _, name := range changed {
		o, err := b.store.Object(ctx, name.Bucket, name.Name)
		if err != nil { // It is freed already, or the cursor will report it.
			continue
		}
		if err := add(name.Bucket, o); err != nil {
			return err
		}
	}
	for _, bucket := range slices.Clone(b.record.Emptied) {
		for o := range listAll(ctx, b.store, []string{bucket}) {
			if err := add(bucket, o); err != nil {
				return err
			}
		}
	}
	if err := b.endChanged(ctx); err != nil {
		return err
	}
	b.freedStep = step
	return nil
}

// endChanged frees a batch, and begins the next. The same commit counts the originals that the cursor will no longer find.
func (b *batcher) endChanged(ctx context.Context) error {
	if len(b.names) == 0 {
		return context.Cause(ctx)
	}
	var freed size
	err := b.planDeletion(ctx, func(ctx context.Context, name objectName) (files []planEntry, stays, err error) {
		files, whole, stays, err := b.verifyChanged(ctx, name)
		b.mu.Lock()
		defer b.mu.Unlock()
		freed = freed.plus(whole)
		return files, stays, err
	})
	if err != nil {
		return err
	}
	b.record.Passed.Size = b.record.Passed.Size.plus(freed)
	b.census = nil
	if err := b.commit(ctx); err != nil {
		return err
	}
	b.beginFreeing()
	return nil
}

// verifyChanged is verifyName ahead of the cursor. Of a name that is still MinIO's, only the content of deleted versions goes.
// What may never have been copied is left to the cursor.
func (b *batcher) verifyChanged(ctx context.Context, name objectName) (files []planEntry, uncounted size, stays, err error) {
	stored, err := b.verifier.store.Object(ctx, name.Bucket, string(name.Name))
	if err != nil {
		return nil, size{}, err, nil
	}
	o := b.move.Apply(name.Bucket, stored)
	switch isEmptied := slices.Contains(b.record.Emptied, name.Bucket); {
	case b.isChangeProven(name, o):
		files, stays, err = b.verifyTaken(ctx, name, o)
		if len(files) > 0 && !isEmptied {
			uncounted = sizeOf(stored)
		}
	case !b.record.HasUncountedGaps && !o.Outvoted:
		files, stays = describeFiles(b.verifier.Source.Folders, o.RemovedFiles())
	}
	return files, uncounted, stays, err
}

// isChangeProven reports whether a client has deleted or replaced each version of o that lacks a copy, even if other objects could
// not be copied. MinIO may have written it later, if it has run. In FS mode any program may have, unless the file has its ETag.
func (b *batcher) isChangeProven(name objectName, o miniofolder.Object) bool {
	rec := b.record
	isMarked := b.move.IsTaken(name.Bucket, o.Name) || slices.Contains(rec.Emptied, name.Bucket)
	mayBeForeign := b.store.Layout().FS && slices.ContainsFunc(o.Versions, func(v miniofolder.Version) bool { return !v.Verified })
	return isMarked && !mayBeForeign && !rec.HasUncountedGaps && rec.Vanished == 0
}
