package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An operator cannot delete a locked version, but could destroy its blocks: by lowering the replication factor, by
// removing nodes, or by resuming garbage collection on restored metadata that lacks the version. While a cluster has
// object lock, these operations need break-glass mode (lock_apply.go), which requires access to a metaserver's folder.

// breakGlassAdvice is appended to the errors of this file.
const breakGlassAdvice = "`ashlar cluster last-resort` on the machine of a metaserver allows it for an hour"

// countLockBucket updates the cluster's count of buckets with object lock. Call it before row is stored, and after
// row.Version is set.
func (a *applier) countLockBucket(bucket string, row *record.Bucket) {
	if a.cluster.Locks == nil && !row.ObjectLock {
		return
	}
	if a.cluster.Locks == nil {
		a.cluster.Locks = &record.Locks{First: row.Version}
	}
	switch locks, had := a.cluster.Locks, a.bucketRow(bucket).ObjectLock; {
	case row.ObjectLock && !had:
		locks.Buckets++
	case had && !row.ObjectLock:
		if locks.Buckets--; locks.Buckets == 0 {
			locks.DueElapsedMs = 0
		}
	}
}

// noteLockDue records the latest retention deadline, so that the leader keeps advancing the log's elapsed time until
// then, even in an idle cluster.
func (a *applier) noteLockDue(l *record.Lock) {
	if l != nil {
		a.cluster.Locks.DueElapsedMs = max(a.cluster.Locks.DueElapsedMs, l.DueElapsedMs)
	}
}

// timeToLocksDue returns the time until break-glass mode expires, or else until the longest retention does, in the
// log's elapsed time. Tracking only the longest retention avoids an index by deadline. A change of leader lengthens a
// retention by at most ten minutes.
func timeToLocksDue(c *record.Cluster, elapsed int64) (wait int64, waits bool) {
	if wait = c.GetLocks().GetLastResortDueElapsedMs() - elapsed; wait <= 0 {
		wait = c.GetLocks().GetDueElapsedMs() - elapsed
	}
	return wait, wait > 0
}

// guardsLocks reports whether the cluster may have locked versions, and break-glass mode is not in force.
func (a *applier) guardsLocks() bool {
	locks := a.cluster.Locks
	if locks.GetBuckets() == 0 && !locks.GetRestored() {
		return false
	}
	return a.elapsed() >= locks.LastResortDueElapsedMs || a.nowUnixMs >= locks.LastResortDueUnixMs
}

// guardLockedRedundancy refuses to lower the replication factor or write quorum while the cluster uses object lock,
// except in break-glass mode.
func (a *applier) guardLockedRedundancy(after *record.Settings) error {
	before := a.cluster.Settings
	if !a.guardsLocks() || after.Redundancy >= before.Redundancy && after.Quorum >= before.Quorum || !a.m.enforces(LockKeepsRedundancy) {
		return nil
	}
	return protocol.Errorf(protocol.Locked,
		"the replication factor and write quorum would go from %d and %d to %d and %d, and object lock forbids lowering them. To replace a node, add the new one first; otherwise %s",
		before.Redundancy, before.Quorum, after.Redundancy, after.Quorum, breakGlassAdvice)
}

// guardLockedLayout refuses a drain or zone change that lowers the automatic replication factor or quorum. Adding nodes
// is always allowed.
func (a *applier) guardLockedLayout(changes []*pb.NodeChange, after *record.Settings) error {
	if !slices.ContainsFunc(changes, func(c *pb.NodeChange) bool { return c.Kind == pb.NodeChange_DRAIN || c.Kind == pb.NodeChange_ZONE }) {
		return nil
	}
	return a.guardLockedRedundancy(after)
}

// guardLockedRemoval refuses a node removal that accepts the loss of blocks, or that lowers the automatic replication
// factor or quorum.
func (a *applier) guardLockedRemoval(q *record.RemoveNode) error {
	if q.AcceptLoss && a.guardsLocks() && a.m.enforces(LockKeepsNodes) {
		if err := a.guardNeededNode(q); err != nil {
			return protocol.Errorf(protocol.Locked, "object lock forbids accepting a loss, unless %s. Without --accept-loss: %s",
				breakGlassAdvice, protocol.AsError(err).Detail)
		}
	}
	if !a.guardsLocks() {
		return nil
	}
	return a.guardLockedRedundancy(settingsWithout(a.cluster, a.m.nodes, q.Node))
}

// IsSwap reports whether changes that add or drain nodes only take back what new nodes have added. The replication
// factor may fall by one. It and the write quorum must stay as high as in a kept layout that is younger than both the
// first lock and the last fall of the factor.
func IsSwap(r Reader, changes []*pb.NodeChange) (bool, error) {
	cluster, errCluster := ClusterRow(r)
	nodes, errNodes := readNodes(r)
	if err := cmp.Or(errCluster, errNodes); err != nil {
		return false, err
	}
	sites, changed := sitesOf(nodes), sitesOf(nodes)
	isKnown := replayChanges(changed, changes, false)
	later, after := settingsFor(cluster.Settings, sites), settingsFor(cluster.Settings, changed)
	if !isKnown || after.Redundancy+1 < later.Redundancy {
		return false, nil
	}
	for key := keyLayout(); ; {
		l := &record.Layout{}
		if known, err := load(r, key, l); !known || VersionFromPB(l.Applied).Less(VersionFromPB(cluster.Locks.GetFirst())) {
			return false, err
		}
		isKnown = replayChanges(sites, listChangesOf(l, len(nodes)), true)
		earlier := settingsFor(cluster.Settings, sites)
		if !isKnown || earlier.Redundancy > later.Redundancy {
			return false, nil
		}
		if after.Redundancy >= earlier.Redundancy && after.Quorum >= earlier.Quorum {
			return true, nil
		}
		key, later = keyKeptLayout(l.LayoutVersion-1), earlier
	}
}

// listChangesOf returns the changes that have led to a layout.
func listChangesOf(l *record.Layout, newestNode int) []*pb.NodeChange {
	switch {
	case l.Cause == LayoutJoined && int(l.Node) == newestNode:
		return []*pb.NodeChange{{Node: l.Node, Kind: pb.NodeChange_ADD}}
	case l.Cause == LayoutJoined, l.Cause == LayoutZone: // In a cluster without blocks, a move counts as a join too.
		return []*pb.NodeChange{{Node: l.Node, Kind: pb.NodeChange_ZONE}}
	case l.Cause == LayoutRemoved:
		return []*pb.NodeChange{{Node: l.Node, Kind: pb.NodeChange_DRAIN}}
	}
	return l.Changes
}

// replayChanges adds and drains nodes in sites, or undoes that. It returns false for a change of a zone, because a layout
// does not keep the former one.
func replayChanges(sites []site, changes []*pb.NodeChange, undo bool) (isKnown bool) {
	joined, left := pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_REMOVED
	if undo {
		joined, left = left, joined
	}
	for _, c := range changes {
		switch {
		case isZoneChange(c) || c.Node == 0 || uint64(c.Node) > uint64(len(sites)):
			return false
		case c.Kind == pb.NodeChange_ADD, c.Kind == pb.NodeChange_CANCEL_DRAIN:
			sites[c.Node-1].state = joined
		case c.Kind == pb.NodeChange_DRAIN:
			sites[c.Node-1].state = left
		}
	}
	return true
}

// pauseForLocks pauses deletion after the metadata was restored to an older state, if the cluster has ever used object
// lock. The lost changes may include locked versions, retention extensions and legal holds. With deletion paused, a
// newer backup can still be restored.
func (a *applier) pauseForLocks() {
	if locks := a.cluster.Locks; locks != nil && a.m.enforces(RestoreKeepsLocks) {
		locks.Restored, locks.LastResortDueUnixMs, locks.LastResortDueElapsedMs = true, 0, 0
		a.pauseClasses(HeldByRestore, VersionToPB(a.version()))
	}
}

// learnFirstLock handles metadata that was restored from before object lock was first enabled. Only the blockservers
// still know the log version at which that happened, and each reports it before it follows any instruction from the
// restored cluster. A boolean would not be enough: the restored cluster may get a new bucket with object lock before
// any node is back. Nodes learn the version with the next ping, so a restore can miss locks from the first few seconds.
func (a *applier) learnFirstLock(reported *pb.Version) {
	first, locks := VersionFromPB(reported), a.cluster.Locks
	if first.IsZero() || locks != nil && !first.Less(VersionFromPB(locks.First)) || !a.m.enforces(NodesRememberLocks) {
		return
	}
	if locks == nil {
		a.cluster.Locks = &record.Locks{}
	}
	a.cluster.Locks.First = VersionToPB(first)
	a.takeVersion()
	a.pauseForLocks()
}

// guardLockedResume refuses to resume the deletions that a metadata restore paused to protect locked objects
// (pauseForLocks), except in break-glass mode.
func (a *applier) guardLockedResume(after *record.Settings) error {
	if resumed := a.cluster.Settings.PausedClasses &^ after.PausedClasses; resumed&HeldByRestore == 0 || !a.cluster.Locks.GetRestored() || !a.guardsLocks() {
		return nil
	}
	return protocol.Errorf(protocol.Locked,
		"the metadata was restored and may lack locked versions, whose blocks garbage collection would delete. Make sure that no newer backup exists; then %s",
		breakGlassAdvice)
}

// endLockPause clears Locks.Restored once a settings change has resumed all the work that a metadata restore paused.
func (a *applier) endLockPause() {
	if a.cluster.Locks != nil && a.cluster.Settings.PausedClasses&HeldByRestore == 0 {
		a.cluster.Locks.Restored = false
	}
}

func lockStatus(c *record.Cluster) *pb.LockStatus {
	locks := c.Locks
	if locks == nil {
		return nil
	}
	status := &pb.LockStatus{Buckets: locks.Buckets, First: locks.First, Restored: locks.Restored}
	if int64(c.ElapsedMs) < locks.LastResortDueElapsedMs {
		status.LastResortUntilUnixMs = locks.LastResortDueUnixMs
	}
	return status
}
