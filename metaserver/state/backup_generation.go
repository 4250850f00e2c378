package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func validateStartGeneration(q *record.StartGeneration) error {
	if q.PausedClasses>>pausedEnd != 0 {
		return protocol.Errorf(protocol.InvalidArgument, "the mask of paused work classes must use only bits below %d, not %#b",
			pausedEnd, q.PausedClasses)
	}
	return protocol.CheckGeneration(q.Generation)
}

// startGeneration applies the first entry after a metadata restore (reclamation.md, Generation). It raises the recovery
// generation, the first part of every metadata version, which fences off all earlier write acknowledgements. A node's
// existing copies are not relied on until the node has seen the new generation and its file list was checked. The entry
// also pauses the classes of background work that it lists, so the restored metadata causes no deletion before an
// operator has checked it. Nor is anything deleted before the next backup is complete: the newest one may reference
// blocks that the restored metadata does not know. All join tokens and STS sessions are revoked.
func (a *applier) startGeneration(q *record.StartGeneration) *record.Result {
	highest := HighestGeneration(a.cluster)
	if q.Generation <= highest {
		return a.refuse(protocol.PreconditionFailed, "generation %d has been used already; start one above %d", q.Generation, highest)
	}
	// Never start the highest possible recovery generation. If a node later reported a metadata rollback, there would
	// be no higher generation to recover into.
	if last := max(highest, protocol.MaxMetGeneration) + protocol.MaxGenerationStep; q.Generation > last {
		return a.refuse(protocol.PreconditionFailed,
			"generation %d is too close to the maximum; start one from %d to %d. A blockserver that has seen a higher one is faulty or malicious: stop it first",
			q.Generation, highest+1, last)
	}
	// Check the Raft entry's row limit here: this command's row estimate omits the join tokens that it deletes, because
	// release 0.1 has none.
	if a.level() >= 2 && !a.hasRoom(protocol.MaxNodes+protocol.MaxJoinTokens+1) {
		return a.refuse(protocol.Busy, "the log entry is full; send the request again")
	}
	a.cluster.RecoveredAt = nil
	if q.Lossless {
		a.cluster.RecoveredAt = VersionToPB(a.version())
	}
	a.endGenerationOfPast()
	a.noteLostTimes(q)
	a.cluster.Generation, a.cluster.Counter = q.Generation, 0
	first := VersionToPB(a.takeVersion())
	if a.m.enforces(GenerationFloor) {
		a.cluster.First = first
	}
	a.cluster.Met, a.cluster.Mirror = nil, nil
	if a.level() >= 3 && a.m.enforces(RestoreAwaitsBackup) {
		a.pinAll()
	}
	if q.PausedClasses != 0 {
		a.pauseClasses(q.PausedClasses, first)
	}
	if !q.Lossless {
		a.pauseForLocks()
	}
	for i, n := range a.m.nodes {
		if IsMember(n) {
			n.InventoryDue, n.OnlyLostDisks = first, false
			a.markNodeDirty(uint32(i + 1))
		}
	}
	a.cluster.Suspects = suspects(a.m.nodes)
	a.removeAllJoinTokens()
	a.endEpoch()
	if q.ForgetAuthorities {
		a.forgetAuthorities()
	}
	a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_GENERATION, Upto: first})
	return a.success()
}

func (a *applier) pauseClasses(classes uint32, at *pb.Version) {
	a.cluster.Settings = knownSettingsFields(a.cluster.Settings)
	a.cluster.Settings.PausedClasses |= classes
	a.cluster.SettingsVersion = at
}

// pauseIfRecoveryLost pauses garbage collection after a recovery that was believed to be lossless, if a node has seen a
// metadata version that the surviving metaserver lacked. The node may hold blocks that only the lost, newer metadata
// references.
func (a *applier) pauseIfRecoveryLost(seen protocol.Version) {
	if at := a.cluster.RecoveredAt; at != nil && VersionFromPB(at).Less(seen) && seen.Generation < a.cluster.Generation {
		a.cluster.RecoveredAt = nil
		a.pauseClasses(HeldByRestore, VersionToPB(a.takeVersion()))
		a.pauseForLocks()
		a.confirmLostTimes()
	}
}

// recordRollback records that a node has reported a metadata version which this metadata never issued, which proves a
// rollback. From this entry on, the cluster serves nothing until an operator starts a new recovery generation. All
// replicas apply this entry, so they agree on the rollback.
func (a *applier) recordRollback(seen protocol.Version) *record.Result {
	a.cluster.Met = VersionToPB(VersionFromPB(a.cluster.Met).Max(seen))
	return a.refuseRolledBack()
}

func (a *applier) refuseRolledBack() *record.Result {
	return a.refuseWith(rolledBackError(a.cluster))
}

func rolledBackError(c *record.Cluster) error {
	highest := HighestGeneration(c)
	if c.Met.GetGeneration() > highest {
		return protocol.Errorf(protocol.Unavailable,
			"a node has seen version %s, which is implausibly high, and this metadata is at %s: the number is corrupt or forged, or the metadata was rolled back. Nothing is served until an operator starts a generation above %d (ashlar cluster start-generation); if the number is not true, stop the blockserver that shows it (highest_seen in its /v1/status) first, or it shows it again",
			VersionFromPB(c.Met), PresentVersion(c), highest)
	}
	return protocol.Errorf(protocol.Unavailable,
		"a node has seen version %s and this metadata is at %s: it was rolled back, or the cluster has continued without these metaservers, and nothing is served. If it was recovered into generation %d on purpose, use its new metaservers; otherwise end any trial restore, and run `ashlar doctor`. Only if no disk has newer metadata or a newer backup, start a generation above %d (ashlar cluster start-generation)",
		VersionFromPB(c.Met), PresentVersion(c), c.Met.GetGeneration(), highest)
}

// HighestGeneration returns the highest recovery generation that this metadata has had, or that a node has reported.
// The next one must be higher. A node's report is capped at protocol.MaxMetGeneration: an implausibly high number still
// halts service as a suspected rollback, but cannot exhaust the generation numbers. Such a node repeats its report in
// the next generation, until an operator stops it.
func HighestGeneration(c *record.Cluster) uint32 {
	return max(c.GetGeneration(), min(c.GetMet().GetGeneration(), protocol.MaxMetGeneration))
}

// CheckServing returns Unavailable while the metadata is known to be rolled back, because
// its responses could contradict earlier ones.
func CheckServing(r Reader) error {
	c, err := ClusterRow(r)
	if err == nil && c.Met != nil {
		err = rolledBackError(c)
	}
	return err
}

// endSuspicion clears a node's suspect status after its file list was checked, so that its copies count for redundancy
// again (reclamation.md, Suspect). By now, all copies that predate the request for that inventory are confirmed or
// reported lost. If another inventory was requested since, the command changes nothing.
func (a *applier) endSuspicion(q *record.InventoryTaken) *record.Result {
	n := a.node(q.Node)
	if !IsMember(n) || n.InventoryDue == nil || VersionFromPB(n.InventoryDue) != VersionFromPB(q.Due) {
		return a.finishBatch(effect{ignored: 1}, false)
	}
	n.InventoryDue, n.OnlyLostDisks = nil, false
	a.markNodeDirty(q.Node)
	a.cluster.Suspects = suspects(a.m.nodes)
	return a.finishBatch(effect{applied: 1}, true)
}
