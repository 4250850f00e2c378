package movein

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/miniofolder"
)

// newCopyChecker returns a verifier that reads a copy even if its original is unreadable.
func (r *run) newCopyChecker() *verifier {
	return &verifier{Free: Free{Client: r.client}, store: r.store, resumed: &resumedPlan{}}
}

// checkCopies verifies a batch of which no original is freed.
func (b *batcher) checkCopies(ctx context.Context) error {
	for _, name := range b.names {
		o, err := b.store.Object(ctx, name.Bucket, string(name.Name))
		if err == nil {
			err = b.checkCopy(ctx, o)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if errors.Is(err, errBadCopy) { // The import reports an unreadable original.
			b.addBadCopy(name, err)
		}
	}
	return nil
}

// checkCopy returns nil or errBadCopy.
func (r *run) checkCopy(ctx context.Context, o miniofolder.Object) error {
	if _, err := r.newCopyChecker().countWithoutCopy(ctx, o); err != nil {
		return r.dropBadCopy(ctx, o, err)
	}
	return nil
}

// dropBadCopy deletes the copies of o if all its versions can be copied again. It adds to cause what became of them.
func (r *run) dropBadCopy(ctx context.Context, o miniofolder.Object, cause error) error {
	for _, v := range o.Versions {
		if _, err := r.newCopyChecker().hashOriginal(ctx, v); err != nil {
			return fmt.Errorf("%w; the copy stays, because its original is damaged too: %v", cause, err)
		}
	}
	// An import can only append versions, so the newest goes first.
	for _, v := range slices.Backward(o.Versions) {
		version := client.Import{VersionID: v.ID, Modified: time.UnixMilli(max(v.Modified.UnixMilli(), 1))}
		if _, err := r.client.ImportDelete(ctx, v.Bucket, v.Name, version); err != nil {
			return fmt.Errorf("%w; its original is intact, but the copy cannot be deleted, and stays even if it is skipped: %v", cause, err)
		}
	}
	return fmt.Errorf("%w; the copy is deleted, and the next start copies the original again", cause)
}

func (b *batcher) addBadCopy(name objectName, err error) {
	b.log.Error("not moved in from MinIO", "item", name.String(), "why", err)
	b.out.addOwnLoss(name.String(), err.Error())
	b.record.DoubtsCopies = true
}
