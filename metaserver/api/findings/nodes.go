package findings

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// judgeWrites reports a cluster with too few writable blockservers for the write quorum. A node's administrative state
// is ignored, because clients fall back to nodes in any state.
func (j *judge) judgeWrites() {
	if !j.leads {
		return
	}
	var silent, full, left []*pb.NodeInfo
	for _, n := range j.nodes {
		switch {
		case !n.GetNode().GetReachable():
			silent = append(silent, n)
		case n.GetNode().GetFull() || n.GetFull():
			full = append(full, n)
		default:
			left = append(left, n)
		}
	}
	quorum := int(j.Status.GetQuorum())
	var why string
	var next steps
	switch {
	case j.isQuorum(left):
		return
	case !j.isQuorum(j.nodes):
		why, next = fmt.Sprintf("the cluster has %d", len(j.nodes)), j.moreNodes()
		j.writesCause = []*advice.Kind{advice.TooFewBlockservers}
	case j.isQuorum(append(left, silent...)):
		why, next = names(silent)+" "+doNotRespond(len(silent)), j.reviveNodes(silent).all()
	default:
		why, next = "there is no free space on "+names(full), j.freeSpace(full...)
		j.writesCause = []*advice.Kind{advice.BlockserverFull}
	}
	needs := text.Count(uint64(quorum), "blockserver")
	if zones := j.Status.GetQuorumZones(); zones > 1 {
		needs += fmt.Sprintf(" in %d zones", zones)
	}
	j.add(advice.NoWriteQuorum, "", next, "new blocks cannot be stored: a write needs %s, and %s", needs, why)
}

func (j *judge) isQuorum(nodes []*pb.NodeInfo) bool {
	zones := map[string]bool{}
	for _, n := range nodes {
		zones[n.GetNode().GetZone()] = true
	}
	return len(nodes) >= int(j.Status.GetQuorum()) && len(zones) >= int(j.Status.GetQuorumZones())
}

func (j *judge) freeSpace(full ...*pb.NodeInfo) (next steps) {
	full = slices.DeleteFunc(slices.Clone(full), hasOnlyBlocks)
	for _, n := range full[:min(len(full), maxNamed)] {
		path, host := j.DiskPaths[n.GetNode().GetNode()], j.hostOf(n.GetNode())
		disk := cmp.Or(path, "the disks of blockserver "+numberOf(n.GetNode())) + " on " + host
		next = append(next, advice.FreeSpace("move the files of other programs off "+disk, path).On(host))
	}
	add := "add disks or blockservers"
	if len(next) > 0 {
		add = "or " + add
	}
	return either(next, steps{advice.InsertDisk(add, "")},
		steps{advice.Run("or delete objects that you no longer need, and then free their space at once", "gc", "run")}, j.planFewerCopies())
}

// hasOnlyBlocks reports whether a node's blocks and free space explain nine tenths of its capacity. File systems keep
// some of the rest for themselves.
func hasOnlyBlocks(n *pb.NodeInfo) bool {
	capacity := n.GetNode().GetCapacityBytes()
	return capacity > 0 && n.GetObservedUsedBytes()+n.GetObservedFreeBytes() >= capacity/10*9 && n.GetObservedUsedBytes() >= capacity/2
}

// judgeNodes reports blockservers that are unreachable or lack a disk, and a cluster with too few blockservers.
func (j *judge) judgeNodes() {
	if !j.leads {
		return
	}
	for _, n := range j.nodes {
		b := n.GetNode()
		if !b.GetReachable() && b.GetState() != pb.NodeState_NODE_STATE_MAINTENANCE {
			j.addSilent(n)
		}
		j.judgeLatency(b)
		if bad := b.GetBadDisks(); bad > 0 {
			r, evidence := j.repairDisks(b)
			f := j.add(advice.DiskFailed, nodeSubject(b), r.all(), "%s runs without %s that failed or is missing", nodeName(b), text.Count(uint64(bad), "disk"))
			f.Evidence = evidence
		}
	}
	if placed := j.countPlaced(); placed < j.Status.GetRedundancy() {
		verb := "are"
		if placed == 1 {
			verb = "is"
		}
		j.add(advice.TooFewBlockservers, "", j.moreNodes(), "there %s %s for %d copies of each block",
			verb, text.Count(uint64(placed), "blockserver"), j.Status.GetRedundancy())
	}
}

// judgeLatency names a slow disk. If most disks are slow, they probably share a cause, and none is failing.
func (j *judge) judgeLatency(b *pb.BlockNode) {
	switch {
	case b.GetSlow():
		next := steps{advice.Read("check its SMART data, its cable, and what else uses it").On(j.hostOf(b)).See("docs/recover/disk.md")}
		j.add(advice.DiskSlow, nodeSubject(b), next,
			"%s has a slow disk: %s; reads and writes avoid it where they can", nodeName(b), b.GetWhySlow())
	case b.GetWhySlow() != "":
		next := steps{advice.Read("check what else uses the disks, and their SMART data")}
		j.add(advice.DisksSlow, nodeSubject(b), next,
			"%s has a slow disk: %s; too few other nodes are quick to avoid it", nodeName(b), b.GetWhySlow())
	}
}

// joinedNodes returns the blockservers that wait for an operator to add them to the layout.
func (j *judge) joinedNodes() (joined []*pb.NodeInfo) {
	if j.AutoLayout {
		return nil
	}
	for _, n := range j.Nodes {
		if n.GetNode().GetState() == pb.NodeState_NODE_STATE_JOINING && n.GetWaitsFor() != "" {
			joined = append(joined, n)
		}
	}
	return joined
}

func planToAdd(nodes []*pb.NodeInfo) steps {
	args := []string{"layout", "plan"}
	for _, n := range nodes {
		args = append(args, "--add", numberOf(n.GetNode()))
	}
	return steps{advice.Show("plan a layout with the new blockservers, and apply it as the plan says", args...)}
}

// moreNodes returns the steps that add blockservers to the placement layout.
func (j *judge) moreNodes() steps {
	if joined := j.joinedNodes(); len(joined) > 0 {
		return planToAdd(joined)
	}
	if j.AutoLayout && slices.ContainsFunc(j.nodes, func(n *pb.NodeInfo) bool {
		return n.GetNode().GetState() == pb.NodeState_NODE_STATE_JOINING && n.GetNode().GetReachable()
	}) {
		return steps{advice.Wait("wait: a blockserver has joined, and gets its place in the layout automatically")}
	}
	add := advice.InsertDisk(j.advise("start more: "+nameRoleLine("blockserver --help"), "give `ashlar server` another disk, or add a machine with `ashlar server --join`"), "")
	placed := j.countPlaced()
	if placed == 0 {
		return steps{add}
	}
	copies, quorum := j.advise(fmt.Sprint(placed), "auto"), j.advise(fmt.Sprint(min(placed, j.Status.GetQuorum())), "auto")
	return steps{add, advice.Run("or keep fewer copies", "cluster", "set", "--copies", copies, "--quorum", quorum).Else()}
}

func (j *judge) countPlaced() (placed uint32) {
	for _, n := range j.nodes {
		if isPlaced(n.GetNode().GetState()) {
			placed++
		}
	}
	return placed
}

// isPlaced reports whether the layout assigns blocks to a node in this state.
func isPlaced(s pb.NodeState) bool {
	switch s {
	case pb.NodeState_NODE_STATE_JOINING, pb.NodeState_NODE_STATE_DRAINING, pb.NodeState_NODE_STATE_DRAINED:
		return false
	}
	return true
}

// hasPlaceForCopies reports whether enough blockservers respond to hold all copies of a block. Otherwise missing copies
// cannot be repaired. A lack of space is judged separately (repairWaitsForSpace).
func (j *judge) hasPlaceForCopies() bool { return j.countUp() >= int(j.Status.GetRedundancy()) }

// hasPlaceForAllBuckets is hasPlaceForCopies, also for the buckets that have their own replication factor or a code.
func (j *judge) hasPlaceForAllBuckets() bool {
	up := j.countUp()
	isTooWide := func(use *pb.CodeUse) bool { return protocol.Code(use.GetCode()).Pieces() > up }
	return j.hasPlaceForCopies() && !j.asksForMoreCopiesThan(up) && !slices.ContainsFunc(j.Codes, isTooWide)
}

func (j *judge) countUp() (up int) {
	for _, n := range j.nodes {
		if n.GetNode().GetState() == pb.NodeState_NODE_STATE_UP && n.GetNode().GetReachable() {
			up++
		}
	}
	return up
}

// addSilent adds the finding for a blockserver that does not respond.
func (j *judge) addSilent(n *pb.NodeInfo) {
	s := j.describeSilentNode(n)
	what, evidence := j.describeSilence(s)
	if n.GetAway() && j.hasPlaceForAllBuckets() && len(j.listNodeLinks(pb.Link_BROKEN)) == 0 && !j.repairWaitsForSpace() {
		what += "; its blocks are re-replicated"
	}
	f := j.add(advice.BlockserverSilent, nodeSubject(n.GetNode()), j.chooseRemedy(s).all(), "%s %s", nodeName(n.GetNode()), what)
	f.Evidence = evidence
}

// judgeRoom finds full disks.
func (j *judge) judgeRoom() {
	for _, n := range j.nodes {
		b := n.GetNode()
		switch full := b.GetFullDisks(); {
		case b.GetFull() || n.GetFull():
			j.add(advice.BlockserverFull, nodeSubject(b), j.freeSpace(n), "%s is full and takes no new blocks", nodeName(b))
		case full > 0:
			next := steps{advice.Show("see which", "disk", "list"), advice.FreeSpace("free space on it, or add a disk", "").On(j.hostOf(b))}
			j.add(advice.DiskFull, nodeSubject(b), next,
				"%s has %s; new blocks go to its other disks", nodeName(b), text.Count(uint64(full), "full disk"))
		}
	}
}

// judgeScrub looks at when the block files of each node were last verified.
func (j *judge) judgeScrub() {
	for _, n := range j.nodes {
		b, s := n.GetNode(), n.GetNode().GetScrub()
		if s == nil {
			continue
		}
		within := time.Duration(s.GetWithinSeconds()) * time.Second
		age := j.Now.Sub(time.UnixMilli(s.GetUnverifiedUnixMs()))
		switch {
		case s.GetProblem() != "":
			j.add(advice.ScrubStuck, nodeSubject(b), steps{advice.Show("check its disks", "disk", "list")}, "%s cannot verify its blocks: %s", nodeName(b), s.GetProblem())
		case s.GetUnverifiedUnixMs() != 0 && within > 0 && age > within+within/4:
			next := steps{advice.Run("verify everything now, faster than usual", "scrub", "start")}
			if s.GetPaused() {
				next = steps{advice.Run("scrubbing is paused there; resume it", "scrub", "resume")}
			}
			j.add(advice.ScrubLate, nodeSubject(b), next, "%s has not verified some of its blocks for %s; it should verify all within %s",
				nodeName(b), text.Age(age), text.Age(within))
		case s.GetPaused():
			j.add(advice.ScrubPaused, nodeSubject(b), steps{advice.Run("resume it", "scrub", "resume")}, "%s does not verify its blocks now: scrubbing is paused", nodeName(b))
		}
		if waiting := s.GetWaiting(); waiting > 0 {
			j.add(advice.CopiesBad, nodeSubject(b), awaitWork("good copies replace them automatically"),
				"%s found %s that no good copy has replaced yet", nodeName(b), text.Count(waiting, "bad copy"))
		}
	}
}

func (j *judge) noteNodes() {
	switch joined := j.joinedNodes(); len(joined) {
	case 0:
	case 1:
		j.add(advice.BlockserverJoined, "", planToAdd(joined), "%s has joined and holds nothing yet", nodeName(joined[0].GetNode()))
	default:
		j.add(advice.BlockserverJoined, "", planToAdd(joined), "%s have joined and hold nothing yet", names(joined))
	}
	for _, n := range j.Nodes {
		b := n.GetNode()
		switch {
		case b.GetState() == pb.NodeState_NODE_STATE_DRAINED:
			j.add(advice.BlockserverDrained, nodeSubject(b), steps{advice.Run("remove it", "node", "remove", numberOf(b))}, "%s is drained: nothing is left on it", nodeName(b))
		case b.GetState() == pb.NodeState_NODE_STATE_MAINTENANCE:
			next := steps{advice.Run("end it when the work is done", "node", "maintenance", numberOf(b), "--end")}
			j.add(advice.Maintenance, nodeSubject(b), next, "%s is in maintenance", nodeName(b))
		case b.GetSuspect() && b.GetState() != pb.NodeState_NODE_STATE_REMOVED:
			j.add(advice.Inventory, nodeSubject(b), nil, "%s is sending its block inventory; its older copies are not relied on until that is complete", nodeName(b))
		}
		if b.GetSharedDisks() > 0 {
			next := steps{advice.Read("give each disk one --data folder, or each folder a limit, as in --data /srv/a=2TB")}
			j.add(advice.DisksShared, nodeSubject(b), next,
				"%s has several data folders on one file system: its space is counted once, and if it fails, all of them do", nodeName(b))
		}
	}
}
