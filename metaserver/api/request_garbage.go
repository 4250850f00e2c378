package api

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/backup/exportrecord"
	"github.com/ashlar/ashlar/metaserver/schedule/gc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Writers wait while garbage collection can free the space that they lack. If blockservers are full, the layout tells
// clients to wait. A disk of a few GB that also has the metadata reaches the metaserver's reserve first, and then the
// leader makes clients retry.

const (
	// maxGarbageWait bounds how long the leader makes clients retry without a commit in between. Garbage collection
	// writes to the log too, so it may be stuck on the same disk.
	maxGarbageWait = time.Minute
	// freedWithin is how long file systems and servers may take to notice the space of deleted files.
	freedWithin = 5 * time.Second
)

type garbageWait struct {
	// since is when the first put after the last commit was deferred. seen is when there last was garbage to collect.
	since, seen atomic.Pointer[time.Time]
}

// deferForGarbage turns the log's refusal of a put for lack of space into Busy, if garbage collection may end it.
func (a *API) deferForGarbage(ctx context.Context, cmd *record.Command, refusal error) error {
	if protocol.KindOf(refusal) != protocol.Full {
		return refusal
	}
	mayWait, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, cmd, a.mayWaitForGarbage)
	if err != nil || mayWait == nil {
		return refusal
	}
	if !*mayWait {
		a.garbage.since.Store(nil)
		return refusal
	}
	now := a.cfg.Now()
	a.garbage.since.CompareAndSwap(nil, &now)
	if since := a.garbage.since.Load(); since != nil && now.Sub(*since) > maxGarbageWait {
		return refusal
	}
	return protocol.Errorf(protocol.Busy, "the disk with the metadata is full until garbage is deleted; try again, and if this lasts, see `ashlar gc status`")
}

// mayWaitForGarbage returns nil unless cmd belongs to a user's put. A backup must fail at once, because garbage
// collection waits for it. So must the record of an export, which goes on without it if the cluster is full.
func (a *API) mayWaitForGarbage(r state.Reader, cmd *record.Command) (*bool, error) {
	if c := cmd.GetCommit(); c.GetBucket() == protocol.GatewayBucket && strings.HasPrefix(c.GetName(), exportrecord.Prefix) {
		return nil, nil
	}
	bucket, err := findPutBucket(r, cmd)
	if err != nil || bucket == "" || bucket == protocol.BackupBucket {
		return nil, err
	}
	cluster, err := state.ClusterRow(r)
	if err != nil || cluster.GetSettings().GetGraceMs() > uint64(gc.DefaultGrace.Milliseconds()) {
		return nil, err
	}
	shares, err := a.mayShareFullDisk(r)
	if err != nil || !shares {
		return nil, err
	}
	collects, err := a.isCollectingGarbage(r)
	return &collects, err
}

// mayShareFullDisk reports whether a node may have its blocks on the disk that is too full for the metadata.
func (a *API) mayShareFullDisk(r state.Reader) (bool, error) {
	nodes, err := state.Nodes(r)
	for i, node := range nodes {
		seen := a.cfg.Observed(protocol.NodeID(i + 1))
		if state.IsMember(node) && seen.Reachable && (!seen.Known || gc.HasNearlyFullDisk(seen.Disks)) {
			return true, nil
		}
	}
	return false, err
}

// findPutBucket returns the bucket that cmd puts an object into, or "" for other commands.
func findPutBucket(r state.Reader, cmd *record.Command) (string, error) {
	switch c := cmd.GetBody().(type) {
	case *record.Command_Commit:
		return c.Commit.GetBucket(), nil
	case *record.Command_CreateUpload:
		return c.CreateUpload.GetBucket(), nil
	case *record.Command_AppendUpload:
		return state.FindUploadBucket(r, c.AppendUpload.GetUpload())
	case *record.Command_CopyPage:
		return state.FindUploadBucket(r, c.CopyPage.GetUpload())
	}
	return "", nil
}

// isCollectingGarbage reports whether garbage collection is about to free space, or has just done so. A lack of space
// ends the grace period, so this is soon false if the garbage was too little.
func (a *API) isCollectingGarbage(r state.Reader) (bool, error) {
	found, err := a.hasGarbageToCollect(r)
	now := a.cfg.Now()
	if found {
		a.garbage.seen.Store(&now)
	}
	seen := a.garbage.seen.Load()
	return seen != nil && now.Sub(*seen).Abs() < freedWithin, err
}

// hasGarbageToCollect reports whether garbage collection has work that needs no operator.
func (a *API) hasGarbageToCollect(r state.Reader) (bool, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return false, err
	}
	paused, n := cluster.GetSettings().GetPausedClasses(), cluster.GetCounters()
	if paused&(1<<state.ClassDelete) != 0 {
		return false, nil
	}
	if paused&(1<<state.ClassCondemn) == 0 && n.GetUnreferenceLeft()+n.GetUnreferencedBlocks() > 0 {
		if cluster.GetSettings().GetGraceMs() <= uint64(gc.DefaultGrace.Milliseconds()) {
			return true, nil
		}
		// No lack of space ends a longer grace period. `ashlar gc run` does, and makes the blocks due at the time 0.
		if due, err := state.ListDueWork(r, state.ClassCondemn, 0, 0, state.Place{}, 1); err != nil || len(due) > 0 {
			return err == nil, err
		}
	}
	if n.GetCondemnedBlocks() == 0 {
		return false, nil
	}
	nodes, err := state.Nodes(r)
	for i, node := range nodes {
		if state.IsMember(node) && node.GetOwedDeletes() > 0 && a.cfg.Observed(protocol.NodeID(i+1)).Reachable {
			return true, nil
		}
	}
	return false, err
}
