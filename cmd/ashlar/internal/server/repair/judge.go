package repair

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/protocol/pb"
)

// judge decides whether Raft can continue with these folders, and whether they have all committed entries.
func (x *examined) judge(r disks.Record) {
	x.hasOtherMachines = len(x.others) > 0
	if len(x.metas) == 0 {
		x.lacksQuorum = !x.hasOtherMachines && len(x.replaced) > 0 && len(x.replaced) == len(disks.ListMetadataDisks(x.missing, nil))
		return
	}
	if x.isRecovering() {
		return
	}
	newest := slices.MaxFunc(x.metas, func(a, b examinedMeta) int {
		if !a.Version.IsZero() && !b.Version.IsZero() && a.Version.Generation != b.Version.Generation {
			return a.Version.Compare(b.Version)
		}
		return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
	})
	for i, n := range newest.Nodes {
		isHere := n.GetZone() == r.Name || slices.ContainsFunc(slices.Concat(r.Disks, r.Lost), func(e disks.Entry) bool { return int(e.Node) == i+1 })
		x.hasOtherMachines = x.hasOtherMachines || !isHere && n.GetState() != pb.NodeState_NODE_STATE_REMOVED
	}
	voters := disks.ListVoters(newest.Members)
	if len(voters) == 0 {
		// No log tells who votes. Two other machines would have a quorum.
		x.lacksQuorum = len(x.others) < 2 && slices.ContainsFunc(x.metas, func(c examinedMeta) bool { return c.Damage != nil })
		return
	}
	mayBeElsewhere := x.hasOtherMachines || x.missesMetadata()
	var damaged, outdated, withEnd int
	for _, id := range voters {
		at := slices.IndexFunc(x.metas, func(c examinedMeta) bool { return c.ID == id })
		switch {
		case at < 0 && mayBeElsewhere:
		case at < 0 || x.metas[at].Damage != nil:
			damaged++
		case x.isOutdated(x.metas[at]):
			outdated++
		}
		if at >= 0 && x.metas[at].HasLogEnd && !x.isOutdated(x.metas[at]) {
			withEnd++
		}
	}
	quorum := len(voters)/2 + 1
	x.lacksQuorum = len(voters)-damaged < quorum
	x.isRolledBack = outdated >= quorum && !x.hasOtherMachines
	// A committed entry is in the logs of a quorum, and so in one of any more than the rest.
	if newest.HasLogEnd && withEnd > len(voters)-quorum && (!newest.MayBeUndone || withEnd == len(x.metas) && !mayBeElsewhere) {
		x.newest = &newest
	}
}

func (x *examined) isOutdated(c examinedMeta) bool {
	return !c.Version.IsZero() && c.Version.Less(x.seen)
}

// mayBeLossless predicts the result of a rebuild without building anything.
func (x *examined) mayBeLossless() bool {
	return x.newest != nil && slices.ContainsFunc(x.metas, func(c examinedMeta) bool { return c.HasCA })
}

func (x *examined) needsRebuild() bool { return x.obstacle == nil && (x.lacksQuorum || x.isRolledBack) }
