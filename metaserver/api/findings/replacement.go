package findings

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// All steps that give up a server that does not respond are in this file. None has --accept-loss, so the cluster
// checks again when the command runs.

// isCurrent reports whether the responding server has all committed metadata.
func (j *judge) isCurrent() bool {
	return j.leads && j.ReadOnly == "" && j.Status.GetNotServing() == ""
}

// mayLackLastCopy reports whether a disk that does not respond may hold the last copy of a block. The count of
// unreadable blocks is too low while it relies on a node that has not responded yet, or whose inventory is due.
func (j *judge) mayLackLastCopy() bool {
	isUnproven := func(n *pb.NodeInfo) bool {
		b := n.GetNode()
		return b.GetReachable() && (!b.GetAnswered() || b.GetSuspect())
	}
	return !j.isCurrent() || j.Status.GetUnreadableBlocks() > j.Status.GetLostBlocks() || slices.ContainsFunc(j.nodes, isUnproven)
}

func keepDisks() steps {
	return steps{advice.Read("do not erase or give up a disk that is missing: it may hold the last copy of some data").See("docs/recover/heal.md")}
}

func (j *judge) replaceNode(n *pb.NodeInfo) steps {
	b := n.GetNode()
	name, machine := names([]*pb.NodeInfo{n}), j.machineOf(b)
	gone := "if " + name + " will not return, "
	switch {
	case j.mayLackLastCopy():
		return keepDisks()
	case j.running[machine]:
		return steps{
			advice.Run("if the disk of "+name+" is dead, continue without it", "disk", "forget", "--node", numberOf(b)),
			advice.InsertDisk("then mount a new disk in place of that of "+name+", if you have one", j.DiskPaths[b.GetNode()]).On(machine),
		}
	case machine != "":
		return replaceMachine(machine)
	case b.GetState() == pb.NodeState_NODE_STATE_JOINING, n.GetAway() && j.hasPlaceForCopies():
		return steps{advice.Run(gone+"remove it", "node", "remove", numberOf(b))}
	}
	// A node that has taken this one's address gets its place in the layout.
	forget := advice.Run(gone+"continue without it", "disk", "forget", "--node", numberOf(b))
	if j.hasPlaceForAllBuckets() {
		return steps{forget, advice.Wait("if " + name + " stays down, its blocks are re-replicated in any case (`ashlar node settings` shows when)").Else()}
	}
	why := fmt.Sprintf("its blocks can only be re-replicated while %s respond", text.Count(j.Status.GetRedundancy(), "blockserver"))
	if j.hasPlaceForCopies() {
		why = "too few blockservers respond for the replication factor or the erasure code of some buckets"
	}
	return steps{forget, advice.Read("start a new one: " + why).See("docs/recover/machine.md")}
}

func (j *judge) replaceMember(m *pb.MetaMember) steps {
	switch machine := m.GetMachine(); {
	case !j.isCurrent():
		return nil
	case machine == "" || j.running[machine]:
		return steps{advice.Run("if metaserver "+shortID(m.GetId())+" will not return, remove it", "member", "remove", m.GetId())}
	case j.mayLackLastCopy():
		return keepDisks()
	}
	return replaceMachine(m.GetMachine())
}

func replaceMachine(name string) steps {
	return steps{advice.Run("if "+name+" is lost for good, continue without it", "node", "remove", "--machine", name)}
}

// repairDisks returns the steps for a blockserver that runs without some of its disks, and their errors.
func (j *judge) repairDisks(b *pb.BlockNode) (r remedy, evidence []string) {
	host := j.hostOf(b)
	for _, d := range j.FailedDisks[b.GetNode()] {
		id := fmt.Sprintf("%x", d.GetDisk())
		name := cmp.Or(d.GetPath(), "disk "+shortID(id)) + " on " + host
		evidence = append(evidence, name+": "+d.GetFailure())
		r.likely = append(r.likely, advice.CheckDisk("mount or reconnect "+name+", and check that it is writable", d.GetPath()).On(host))
		if id != "" {
			r.replacement = append(r.replacement, advice.Run("if "+name+" is dead, continue without it", "disk", "forget", numberOf(b), id))
		}
		if d.GetPath() != "" {
			r.replacement = append(r.replacement, advice.InsertDisk("then mount a new disk for "+name+", if you have one", d.GetPath()).On(host))
		}
	}
	// A blockserver cannot look for a missing disk whose folder it does not know.
	if slices.ContainsFunc(j.FailedDisks[b.GetNode()], func(d *pb.DiskStatus) bool { return d.GetPath() == "" }) || len(r.likely) == 0 {
		r.likely = append(r.likely, advice.Show("restart the blockserver unless all its disks then work", "disk", "list"))
	}
	if j.mayLackLastCopy() {
		r.replacement = keepDisks()
	}
	return r, evidence
}
