package findings

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// judgeUnreadable reports blocks that are temporarily or permanently unreadable.
func (j *judge) judgeUnreadable() {
	lost := j.countLost()
	if lost > 0 {
		atLeast := ""
		if j.Status.GetAtRiskAtMost() {
			atLeast = "at least "
		}
		others := advice.Read("`ashlar heal` repairs them from a second site, a disk that was given up, or the original files").See("docs/recover/heal.md")
		next := either(j.healFromExports(""), steps{advice.Show("keep all old disks, and list the damaged objects", "scrub", "damaged"), others},
			steps{advice.StoreAgain("or have your programs upload those objects again", "scrub", "damaged")},
			steps{advice.Read("if nobody has their content, this finding stays until you delete them")})
		j.add(advice.BlocksLost, "", next,
			"%s%s no copy left: objects that need them are damaged", atLeast, countThatHave(lost, "block"))
	}
	unreadable := j.Status.GetUnreadableBlocks()
	if unreadable <= lost {
		return
	}
	r := j.reviveNodes(j.silentNodes())
	for _, n := range j.brokenNodes() {
		disks, _ := j.repairDisks(n.GetNode())
		r.merge(disks)
	}
	switch {
	case len(r.likely) > 0:
	case j.Status.GetAtRiskAtMost():
		r.likely = steps{advice.Wait("the leader is still counting them")}
	default:
		r.likely = steps{advice.Wait("wait until all blockservers have reported their disks"), advice.Show("see whether one is missing", "disk", "list")}
	}
	next := either(r.likely, r.possible, j.healFromExports("if the disks do not return, "),
		append(r.replacement, advice.Show("list the objects", "scrub", "damaged")))
	effect := "objects that need them cannot be read"
	if j.UnreachableBackupBlocks == unreadable-lost {
		effect = "only the backups of the metadata need them"
	}
	j.add(advice.BlocksUnreadable, "", next, "%s%s no reachable copy: %s", j.upTo(), countThatHave(unreadable-lost, "block"), effect)
}

// countLost returns the number of blocks that are permanently lost. Until the leader has counted them, the result omits
// erasure-coded blocks, and may omit others while the backups have lost blocks.
func (j *judge) countLost() uint64 {
	if j.Status != nil && j.Status.LostBlocks != nil {
		return j.Status.GetLostBlocks()
	}
	if byCopies := j.Status.GetCounters().GetReferencedByCopies(); len(byCopies) > 0 {
		return byCopies[0] - min(byCopies[0], j.LostBackupBlocks)
	}
	return 0
}

// upTo returns "up to ", to be written before a number of blocks, while that number is only
// an upper bound. Otherwise it returns nothing.
func (j *judge) upTo() string {
	if j.Status.GetAtRiskAtMost() {
		return "up to "
	}
	return ""
}

// judgeCopies finds blocks with too few copies.
func (j *judge) judgeCopies() {
	missing := max(j.Status.GetAtRiskBlocks(), j.Status.GetCounters().GetUnderReplicatedBlocks())
	lost := j.countLost()
	if missing <= lost {
		return // no repair helps these
	}
	why, next := j.whyTooFew()
	if j.Status.GetPausedClasses()&(1<<state.ClassRedundancy) != 0 {
		next = resume("re-replication is paused; resume it")
	}
	switch {
	case lost > 0:
		why += fmt.Sprintf("; that includes the %d with none left", lost)
	case j.Status.GetUnreadableBlocks() == 0 && j.leads:
		why += "; all can still be read"
	}
	j.add(advice.BlocksAtRisk, "", next, "%s%s fewer copies than wanted%s", j.upTo(), countThatHave(missing, "block"), why)
}

// whyTooFew returns why copies are missing, as the end of a sentence, and what the operator can do. Only the leader knows
// the cause.
func (j *judge) whyTooFew() (why string, next steps) {
	if !j.leads {
		return "", steps{advice.Wait("wait for a leader, which knows the cause and repairs the blocks")}
	}
	silent, away := j.silentNodes(), 0
	for _, n := range silent {
		if n.GetAway() {
			away++
		}
	}
	broken := j.brokenNodes()
	next = awaitWork("blocks are re-replicated automatically")
	switch {
	case len(silent) > 0:
		why = ", because " + names(silent) + " " + doNotRespond(len(silent))
		if away < len(silent) || !j.hasPlaceForAllBuckets() || j.repairWaitsForSpace() {
			next = j.reviveNodes(silent).likely
		}
	case j.repairWaitsForSpace():
		why, next = ", because their repair waits for space", steps{advice.InsertDisk("add disks or blockservers", "")}
	case len(broken) > 0:
		why = ", because of failed or missing disks on " + names(broken)
	case !j.hasPlaceForCopies():
		why, next = ", because there are too few blockservers", j.moreNodes()
	case j.asksForMoreCopiesThan(int(j.countPlaced())):
		why, next = ", because buckets ask for more copies than there are blockservers", steps{advice.InsertDisk("add blockservers", "")}
	case j.lacksNodesForStripes():
		why, next = ", because there are too few blockservers for their erasure code", moreNodesForCode()
	}
	return why, next
}

// awaitWork returns the steps for a repair that needs no operator. flags select its class.
func awaitWork(text string, flags ...string) steps {
	return steps{advice.Wait(text), advice.Show("watch the work", append([]string{"resync", "list"}, flags...)...)}
}

// asksForMoreCopiesThan reports whether any block requires more replicas than there are nodes. A block that cannot be
// erasure coded requires one more replica than its code has parity shards.
func (j *judge) asksForMoreCopiesThan(nodes int) bool {
	asked := j.Status.GetCounters().GetReferencesByRedundancy()
	return slices.ContainsFunc(asked[min(nodes+1, len(asked)):], func(n uint64) bool { return n > 0 }) ||
		slices.ContainsFunc(j.Codes, func(use *pb.CodeUse) bool { return protocol.Code(use.GetCode()).Parity() >= nodes })
}

// brokenNodes returns the blockservers that run without one of their disks.
func (j *judge) brokenNodes() (broken []*pb.NodeInfo) {
	for _, n := range j.nodes {
		if n.GetNode().GetBadDisks() > 0 {
			broken = append(broken, n)
		}
	}
	return broken
}

// silentNodes returns the blockservers that do not respond and may hold copies.
func (j *judge) silentNodes() (silent []*pb.NodeInfo) {
	for _, n := range j.nodes {
		switch n.GetNode().GetState() {
		case pb.NodeState_NODE_STATE_JOINING, pb.NodeState_NODE_STATE_DRAINED:
		default:
			if !n.GetNode().GetReachable() {
				silent = append(silent, n)
			}
		}
	}
	return silent
}
