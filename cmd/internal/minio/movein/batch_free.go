package movein

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Freeing on the way takes these steps for each batch. A crash after one of them leads to the same result:
//
//  1. Import. A restart imports what is missing.
//  2. Compare each version with its copy, write the plan, and wait for full redundancy. A plan that the record does not
//     name is never executed.
//  3. Commit the plan and the cursor in the record. A restart checks the copies again, and goes on with the next step.
//  4. Wait for a backup of the metadata, write the marker, and delete the files (deletion.go). That can be repeated.
//  5. Sync the drives, and remove the plan. A restart that finds no plan has nothing to delete.

// maxComparedName bounds the name in record.Compared. A shorter one only makes a restart compare some originals again.
const maxComparedName = 100

// prepareFreeing opens MinIO's folders by their real paths, because a plan follows no link.
func (r *run) prepareFreeing(ctx context.Context) (err error) {
	if !r.record.FreesOnTheWay {
		return nil
	}
	f := Free{Client: r.client, Source: r.cfg.Source}
	f.AskServer = func(context.Context, movestatus.Order) []string { return r.move.ListRead() }
	if f.Source.Folders, err = f.resolveFolders(); err != nil {
		return fmt.Errorf("%w: %s", errUnsafeToFree, strings.TrimPrefix(protocol.AsError(err).Detail, nothingDeleted))
	}
	store, _, err := open(ctx, f.Source)
	if err != nil {
		return err
	}
	r.verifier = &verifier{Free: f, store: store, copies: r.redundancy.Copies, keepsStronger: true}
	return r.awaitRedundancy(ctx)
}

func (b *batcher) resumeFreeing(ctx context.Context) error {
	if !b.record.FreesOnTheWay {
		return nil
	}
	b.log.Warn("MinIO's files are freed on the way, as was chosen; do not start MinIO on these folders again")
	if err := b.resumeBatch(ctx); err != nil {
		return err
	}
	if err := b.freeChanged(ctx); err != nil {
		return err
	}
	return b.freePassed(ctx)
}

// freePassed frees the originals that were copied before freeing was chosen.
func (b *batcher) freePassed(ctx context.Context) error {
	from, last := b.record.Compared, b.record.Passed.Last
	if !last.follows(from) {
		return nil
	}
	buckets, err := b.store.Buckets(ctx)
	if err != nil {
		return err
	}
	b.beginFreeing()
	for _, place := range listPlaces(buckets, from) {
		for o, err := range b.store.ObjectsAfter(ctx, place.Bucket, "", place.After) {
			if err != nil {
				return err
			}
			name := objectName{place.Bucket, []byte(o.Name)}
			if name.follows(last) {
				return b.endFreeing(ctx, last)
			}
			cost := sizeOf(o).Bytes + spacePerVersion
			if b.isFull(cost) {
				if err := b.endFreeing(ctx, b.names[len(b.names)-1]); err != nil {
					return err
				}
				b.beginFreeing()
			}
			b.names = append(b.names, name)
			b.cost += cost
		}
	}
	return b.endFreeing(ctx, last)
}

func (b *batcher) beginFreeing() { b.reset(b.limitFreeing()) }

func (b *batcher) limitFreeing() int64 {
	if b.gain.isProven {
		return maxFreedBytes
	}
	return trialBytes
}

func (b *batcher) endFreeing(ctx context.Context, last objectName) error {
	if err := b.planPassed(ctx, last); err != nil {
		return err
	}
	return b.commit(ctx)
}

// planPassed deals with the names up to last.
func (b *batcher) planPassed(ctx context.Context, last objectName) error {
	b.record.Compared = objectName{last.Bucket, last.Name[:min(len(last.Name), maxComparedName)]}
	return b.planDeletion(ctx, b.verifyName)
}

// planDeletion sets record.Batch, unless all originals of the batch stay.
func (b *batcher) planDeletion(ctx context.Context, verify func(context.Context, objectName) (files []planEntry, stays, err error)) error {
	plan, err := createPlan(b.verifier.Source.Folders, false)
	if err != nil {
		return err
	}
	defer plan.discard()
	// Programs other than MinIO can add files in FS mode, so there a name without a copy may never have had one.
	b.verifier.wasAllCopied = b.record.hasCopiedAllPassed() && !b.store.Layout().FS
	isEmpty := true
	group, working := errgroup.WithContext(ctx)
	group.SetLimit(parallelVerifications)
	if b.mustYield() {
		group.SetLimit(1)
	}
	for _, name := range b.listWithoutKept() {
		group.Go(func() error {
			files, stays, err := verify(working, name)
			if err != nil || working.Err() != nil {
				return cmp.Or(context.Cause(working), err)
			}
			if stays != nil {
				b.log.Warn("an original stays in MinIO's files", "item", name.String(), "why", stays)
				return nil
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			isEmpty = isEmpty && len(files) == 0
			for _, e := range files {
				b.planned += e.Size
			}
			return plan.addObject(name, files)
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if isEmpty {
		return nil
	}
	if err := plan.finish(); err != nil {
		return err
	}
	if err := b.awaitRedundancy(ctx); err != nil {
		return err
	}
	b.record.Batch = plan.id
	b.record.IsFreed = true
	b.record.Deletions++
	return b.verifier.store.CheckStopped()
}

// listWithoutKept leaves out the names that an earlier attempt has kept. Clients read their files, even if they are copied by now.
func (b *batcher) listWithoutKept() []objectName {
	kept := map[string][]string{}
	return slices.DeleteFunc(slices.Clone(b.names), func(name objectName) bool {
		if _, isKnown := kept[name.Bucket]; !isKnown {
			kept[name.Bucket] = b.move.Kept(name.Bucket)
		}
		_, isKept := slices.BinarySearch(kept[name.Bucket], string(name.Name))
		return isKept
	})
}

// verifyName returns the files that may be deleted, or why they stay.
func (b *batcher) verifyName(ctx context.Context, name objectName) (files []planEntry, stays, err error) {
	b.mu.Lock()
	isTroubled := b.troubled[name.String()]
	b.mu.Unlock()
	if isTroubled {
		return nil, errors.New("it was not copied completely"), nil
	}
	o, err := b.verifier.store.Object(ctx, name.Bucket, string(name.Name))
	if err != nil {
		return nil, err, nil
	}
	isAshlars, err := b.move.IsAshlars(ctx, name.Bucket, o.Name)
	if err != nil {
		return nil, nil, err
	}
	o = b.move.Apply(name.Bucket, o)
	if isAshlars {
		return b.verifyTaken(ctx, name, o)
	}
	exact := &verifier{Free: b.verifier.Free, store: b.verifier.store, copies: b.verifier.copies, keepsStronger: true}
	files, _, stays = exact.verifyObject(ctx, o)
	if stays == nil || errors.Is(stays, errStronger) {
		return files, stays, nil
	}
	switch err := b.checkCopy(ctx, name); {
	case errors.Is(err, errBadCopy):
		b.addBadCopy(name, err)
		return nil, err, nil
	case err != nil:
		return nil, nil, err
	}
	return b.verifyAgainIfTaken(ctx, name, o, stays)
}

// verifyAgainIfTaken is for a difference that a client may have made during the comparison.
func (b *batcher) verifyAgainIfTaken(ctx context.Context, name objectName, o miniofolder.Object, difference error) (files []planEntry, stays, err error) {
	if isAshlars, err := b.move.IsAshlars(ctx, name.Bucket, o.Name); err != nil || !isAshlars {
		return nil, difference, err
	}
	return b.verifyTaken(ctx, name, o)
}

// verifyTaken is verifyName for a name that clients may have changed. Its copy cannot be made again, so a bad one stops the freeing.
func (b *batcher) verifyTaken(ctx context.Context, name objectName, o miniofolder.Object) (files []planEntry, stays, err error) {
	v := b.verifier
	if b.isChangeProven(name, o) {
		v = &verifier{Free: v.Free, store: v.store, copies: v.copies, keepsStronger: true, wasAllCopied: true}
	}
	files, _, stays = v.verifyObject(ctx, o)
	if stays != nil && !errors.Is(stays, errBadCopy) { // An interrupted deletion may have left only a part of the original.
		if _, bad := b.newCopyChecker().countWithoutCopy(ctx, o); bad != nil {
			stays = fmt.Errorf("%w; its original is damaged too: %v", bad, stays)
		}
	}
	if errors.Is(stays, errBadCopy) {
		return nil, nil, fmt.Errorf("%w: %s: %v", errUnsafeToFree, text.SafeName(name.String()), stays)
	}
	return files, stays, nil
}

// deleteBatch executes the committed plan, and returns the size of the files that wait for downloads.
func (r *run) deleteBatch(ctx context.Context) (spared int64, err error) {
	if err := r.move.AwaitViews(ctx); err != nil {
		return 0, err
	}
	left, err := r.verifier.deleteOriginals(ctx, r.verifier.store, r.record.Batch, r.record.Deletions)
	if errors.Is(err, errPlanOutdated) {
		r.log.Warn("some originals stay in MinIO's files, until `ashlar minio free` has verified them", "why", err)
	} else if err != nil {
		return 0, err
	}
	removePlans(r.verifier.Source.Folders)
	r.record.Batch = ""
	return r.postponed.add(r.verifier, left), nil
}

// resumeBatch finishes an interrupted deletion. It drops the plan if a copy has gone bad since. The move then compares
// all remaining originals again.
func (r *run) resumeBatch(ctx context.Context) error {
	drives := r.verifier.Source.Folders
	if r.record.Batch == "" || isGone(planPath(drives, r.record.Batch)) {
		r.record.Batch = ""
		return nil
	}
	resumed := r.newCopyChecker()
	err := readPlan(ctx, drives, r.record.Batch, func(e planEntry) error {
		if e.Object.Bucket == "" {
			return nil
		}
		o, err := resumed.store.Object(ctx, e.Object.Bucket, string(e.Object.Name))
		if errors.Is(err, miniofolder.ErrNotFound) {
			return nil
		} else if err != nil {
			return err
		}
		_, err = resumed.countWithoutCopy(ctx, o) // Clients may have deleted a copy since.
		return err
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		r.log.Warn("an interrupted deletion is not resumed; the remaining originals are compared again", "why", err)
		r.record.DoubtsCopies = true
		r.record.dropPlan()
		return r.record.save(ctx, r.client)
	}
	if err := r.awaitRedundancy(ctx); err != nil { // A read may have found a bad copy.
		return err
	}
	if err := r.verifier.awaitBackup(ctx); err != nil {
		return err
	}
	_, err = r.deleteBatch(ctx)
	return err
}
