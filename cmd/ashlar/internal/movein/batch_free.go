package movein

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/miniofolder"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/internal/syncfs"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Freeing on the way takes these steps for each batch. A crash after one of them leads to the same result:
//
//  1. Import. A restart imports what is missing.
//  2. Compare each version with its copy, write the plan, and wait for full redundancy. A plan that the record does not
//     name is never executed.
//  3. Commit the plan in the record. A restart checks the copies again, and goes on with the next step.
//  4. Write the marker, and delete the files. Both can be repeated.
//  5. Sync the drives, and remove the plan. A restart that finds no plan has nothing to delete.

const (
	// redundancyTimeout is how long a batch waits for its last copies. Then the server logs why, and tries again.
	redundancyTimeout = time.Minute
	statusPause       = 50 * time.Millisecond
)

var errDriveFailed = errors.New("originals are freed only while every drive works")

// prepareFreeing opens MinIO's folders by their real paths, because a plan follows no link.
func (r *run) prepareFreeing(ctx context.Context) (err error) {
	f := Free{Client: r.client, Source: r.cfg.Source}
	if f.Source.Folders, err = f.resolveFolders(); err != nil {
		return fmt.Errorf("%w: %s", errDriveFailed, strings.TrimPrefix(protocol.AsError(err).Detail, nothingDeleted))
	}
	store, _, err := open(ctx, f.Source)
	if err != nil {
		return err
	}
	r.verifier = &verifier{Free: f, store: store, copies: r.redundancy.Copies, keepsStronger: true}
	if err := r.finalizeUpgrade(ctx); err != nil {
		return err
	}
	return r.awaitRedundancy(ctx)
}

// awaitRedundancy returns when every block has all its copies or verified parity, every metaserver follows, and the cluster
// has freeingLevel.
func (r *run) awaitRedundancy(ctx context.Context) error {
	for begun := time.Now(); ; {
		status, err := r.client.Status(ctx)
		if err != nil {
			return err
		}
		lack := r.describeLack(status)
		switch {
		case lack == "":
			r.verifier.copies = int(status.GetRedundancy())
			return nil
		case time.Since(begun) > redundancyTimeout:
			return protocol.Errorf(protocol.Unavailable, "the move from MinIO frees no original while %s; see `ashlar doctor`. %s",
				lack, r.offerToKeepOriginals())
		case !sleep.For(ctx, statusPause):
			return context.Cause(ctx)
		}
	}
}

func (r *run) describeLack(status *pb.ClusterStatus) string {
	working := 0
	for _, n := range status.GetNodes() {
		if n.GetState() == pb.NodeState_NODE_STATE_UP && n.GetReachable() && n.GetBadDisks() == 0 && !n.GetSuspect() {
			working++
		}
	}
	members := status.GetMembers()
	switch lacking := countLacking(status); {
	case working < r.drives():
		return fmt.Sprintf("only %d of %d drives work", working, r.drives())
	case len(members) < r.metaservers() || slices.ContainsFunc(members, (*pb.MetaMember).GetSilent):
		return "the metadata is not on " + text.Count(r.metaservers(), "working drive")
	case status.GetFeatureLevel() < freeingLevel:
		return "the upgrade is not finalized"
	case int(status.GetRedundancy()) < r.verifier.copies:
		return fmt.Sprintf("the replication factor is below %d", r.verifier.copies)
	case lacking > 0:
		return "copies or parity are missing for " + text.Count(lacking, "block")
	case !status.GetAtRiskIsListed():
		return "the cluster is checking its copies"
	case status.GetCounters().GetBornStripes() > 0:
		return "new parity is not verified"
	}
	return ""
}

// planDeletion sets record.Batch, unless all originals of the batch stay.
func (b *batcher) planDeletion(ctx context.Context) (freed size, err error) {
	plan, err := createPlan(b.verifier.Source.Folders, false)
	if err != nil {
		return freed, err
	}
	defer plan.discard()
	var mu sync.Mutex
	group, working := errgroup.WithContext(ctx)
	group.SetLimit(parallelVerifications)
	for _, name := range b.names {
		group.Go(func() error {
			o, files, err := b.verifyName(working, name)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case working.Err() != nil:
				return context.Cause(working)
			case errors.Is(err, errBadCopy):
				b.addBadCopy(name, err)
				return nil
			case err != nil:
				b.log.Warn("an original stays in MinIO's files", "item", name.String(), "why", err)
				return nil
			}
			freed = freed.plus(sizeOf(o))
			for _, e := range files {
				b.planned += e.Size
			}
			return plan.addObject(name, files)
		})
	}
	if err := group.Wait(); err != nil || freed.Versions == 0 {
		return size{}, err
	}
	if err := plan.finish(); err != nil {
		return freed, err
	}
	if err := b.awaitRedundancy(ctx); err != nil {
		return freed, err
	}
	b.record.Batch = plan.id
	b.record.IsFreed = true
	b.record.Deletions++
	return freed, b.verifier.store.CheckStopped()
}

// verifyName returns the files that may be deleted, or why they stay.
func (b *batcher) verifyName(ctx context.Context, name objectName) (o miniofolder.Object, files []planEntry, err error) {
	if b.troubled[name.String()] {
		return o, nil, errors.New("it was not copied completely")
	}
	if o, err = b.verifier.store.Object(ctx, name.Bucket, string(name.Name)); err != nil {
		return o, nil, err
	}
	files, _, err = b.verifier.verifyObject(ctx, o)
	switch {
	case errors.Is(err, errBadCopy):
		err = b.dropBadCopy(ctx, o, err)
	case err != nil && !errors.Is(err, errStronger): // A dropped plan may have deleted a part of the original.
		err = cmp.Or(b.checkCopy(ctx, o), err)
	}
	return o, files, err
}

// deleteBatch executes the committed plan, if there is one.
func (r *run) deleteBatch(ctx context.Context) error {
	if r.record.Batch == "" {
		return nil
	}
	drives := r.verifier.Source.Folders
	if err := markFreed(drives, r.record.Deletions); err != nil {
		return err
	}
	err := executePlan(ctx, drives, r.record.Batch, r.verifier.store.CheckStopped)
	if errors.Is(err, errPlanOutdated) {
		r.log.Warn("some originals stay in MinIO's files, until `ashlar minio free` has verified them", "why", err)
	} else if err != nil {
		return err
	}
	// Only the plan knows the files of a half-deleted object.
	for _, drive := range drives {
		if err := syncDrive(drive); err != nil {
			return err
		}
	}
	removePlans(drives)
	r.record.Batch = ""
	return nil
}

func syncDrive(path string) error {
	folder, err := os.Open(path)
	if err != nil {
		return err
	}
	defer folder.Close()
	if err := syncfs.Sync(folder); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil // A power cut can then leave files behind, which loses nothing.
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
		missing, err := resumed.countWithoutCopy(ctx, o)
		if err == nil && missing > 0 {
			err = errNoCopy
		}
		return err
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		r.log.Warn("an interrupted deletion is not resumed; the remaining originals are compared again", "why", err)
		r.record.DoubtsCopies = true
		r.record.restart()
		return r.enter(ctx, copying)
	}
	if err := r.awaitRedundancy(ctx); err != nil { // A read may have found a bad copy.
		return err
	}
	return r.deleteBatch(ctx)
}
