package movein

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

// newCopyChecker returns a verifier that reads a copy even if its original is unreadable.
func (r *run) newCopyChecker() *verifier {
	return &verifier{Free: Free{Client: r.client}, store: r.store, resumed: &resumedPlan{}}
}

// checkCopies verifies a batch of which no original is freed.
func (b *batcher) checkCopies(ctx context.Context) error {
	for _, name := range b.names {
		if b.failed[name.String()] {
			continue
		}
		if err := b.checkCopy(ctx, name); errors.Is(err, errBadCopy) {
			b.addBadCopy(name, err)
		} else if err != nil {
			return err
		}
	}
	return b.checkTakenCopies(ctx)
}

// checkCopy returns errBadCopy if the name is still MinIO's, and Ashlar lacks a good copy of one of its versions.
func (r *run) checkCopy(ctx context.Context, name objectName) error {
	isAshlars, unlock, err := r.move.Lock(ctx, name.Bucket, string(name.Name))
	if err != nil {
		return err
	}
	defer unlock()
	if isAshlars {
		return nil
	}
	o, err := r.store.Object(ctx, name.Bucket, string(name.Name))
	if errors.Is(err, miniofolder.ErrNotFound) {
		return nil
	}
	if err = cmp.Or(err, o.Err); err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("%w: %v", errBadCopy, err))
	}
	o = r.move.Apply(name.Bucket, o)
	missing, bad := r.newCopyChecker().countWithoutCopy(ctx, o)
	// A client's upload can replace the copy without the lock.
	isAshlars, err = r.move.IsAshlars(ctx, name.Bucket, string(name.Name))
	switch {
	case err != nil, ctx.Err() != nil:
		return cmp.Or(context.Cause(ctx), err)
	case isAshlars:
		return nil
	case bad != nil:
		return r.dropBadCopy(ctx, o, bad)
	case missing > 0:
		return fmt.Errorf("%w: %v", errBadCopy, errNoCopy)
	}
	return nil
}

// dropBadCopy deletes the copies of o if all its versions can be copied again. It adds to cause what became of them.
func (r *run) dropBadCopy(ctx context.Context, o miniofolder.Object, cause error) error {
	for _, v := range o.Versions {
		if err := r.store.Check(ctx, v); err != nil {
			return fmt.Errorf("%w; the copy stays, because its original is damaged too: %v", cause, err)
		}
	}
	// An import can only append versions, so the newest goes first.
	for _, v := range slices.Backward(o.Versions) {
		version := client.Import{VersionID: v.ID, Modified: time.UnixMilli(max(v.Modified.UnixMilli(), 1))}
		err := r.move.Write(ctx, v.Bucket, v.Name, func(ctx context.Context) error {
			_, err := r.client.ImportDelete(ctx, v.Bucket, v.Name, version)
			return err
		})
		if err != nil {
			return fmt.Errorf("%w; its original is intact, but the copy cannot be deleted, and stays even if it is skipped: %v", cause, err)
		}
	}
	return fmt.Errorf("%w; the copy is deleted, and clients get the original until it is copied again", cause)
}

func (b *batcher) addBadCopy(name objectName, err error) {
	b.log.Error("not moved in from MinIO", "item", name.String(), "why", err)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failed[name.String()] = true
	b.record.DoubtsCopies = true
}
