package survival

import (
	"slices"

	rules "github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	lost         = pb.LossOutcome_LOST
	allButNewest = pb.LossOutcome_ALL_BUT_NEWEST
	kept         = pb.LossOutcome_KEPT
)

// verdict is the outcome of a simulated hardware failure.
type verdict struct {
	loss             loss
	metadata, blocks pb.LossOutcome_Data
	// hasLeader is set if enough Raft voters remain to elect a leader, and hasQuorum if enough nodes remain for the
	// write quorum.
	hasLeader, hasQuorum bool
	// hasGateways is set if each gateway that remains still reaches a metaserver.
	hasGateways bool
}

func (v verdict) toWire(name string) *pb.LossOutcome {
	data := min(v.metadata, v.blocks)
	return &pb.LossOutcome{Name: name, Data: data, KeepsRunning: data != lost && v.hasLeader && v.hasQuorum && v.hasGateways}
}

// holders are the nodes with good copies of some blocks, as indexes into Cluster.Nodes.
type holders struct {
	nodes []int
	// quorum is how many of these nodes store a new block when its write is acknowledged. It is 0 for existing blocks.
	quorum int
}

type judge struct {
	Cluster
	// holdersWith[i] lists the replica sets that include node i.
	holdersWith [][]*holders
	// stripedWith[i] lists the blocks in stripes that have a copy or a shard on node i.
	stripedWith [][]*striped
	// unreliable is the number of nodes whose block copies are disregarded, because the node is down or may have lost
	// copies.
	unreliable int
	// lostAlready: some blocks have no good copy even now.
	lostAlready bool
}

func newJudge(c Cluster) *judge {
	j := &judge{Cluster: c, holdersWith: make([][]*holders, len(c.Nodes))}
	index := map[uint32]int{}
	for i, n := range c.Nodes {
		if !n.Down {
			index[n.ID] = i
		}
		if n.Down || n.Doubtful {
			j.unreliable++
		}
	}
	for _, t := range c.Tables {
		for _, row := range t.Rows {
			h := &holders{quorum: min(c.Quorum, t.Copies)}
			for _, id := range row {
				if i, isUp := index[id]; isUp && len(h.nodes) < t.Copies {
					h.nodes = append(h.nodes, i)
				}
			}
			j.addHolders(h)
		}
	}
	for _, set := range c.Stored {
		h := &holders{}
		for _, id := range set {
			if i, isUp := index[id]; isUp && !c.Nodes[i].Doubtful {
				h.nodes = append(h.nodes, i)
			}
		}
		j.lostAlready = j.lostAlready || len(h.nodes) == 0
		j.addHolders(h)
	}
	j.addStripes(index)
	return j
}

func (j *judge) addHolders(h *holders) {
	for _, i := range h.nodes {
		j.holdersWith[i] = append(j.holdersWith[i], h)
	}
}

// judgeAll simulates each hardware failure, except those that affect only servers that are already down.
func (j *judge) judgeAll(losses []loss) (verdicts []verdict) {
	for _, l := range losses {
		if slices.ContainsFunc(l.metaservers, func(i int) bool { return !j.Metaservers[i].Down }) ||
			slices.ContainsFunc(l.nodes, func(i int) bool { return !j.Nodes[i].Down }) {
			verdicts = append(verdicts, j.judgeLoss(l))
		}
	}
	return verdicts
}

func (j *judge) judgeLoss(l loss) verdict {
	v := verdict{loss: l, blocks: j.judgeBlocks(l), hasQuorum: j.hasQuorum(l), hasGateways: !j.cutsOffGateway(l)}
	v.metadata, v.hasLeader = j.judgeMetadata(l), j.canElect(l)
	return v
}

// canElect reports whether one of the voters that remain reaches a majority.
func (j *judge) canElect(l loss) bool {
	var voters int
	var left []int
	for i, m := range j.Metaservers {
		if !m.Voter {
			continue
		}
		voters++
		if !m.Down && !slices.Contains(l.metaservers, i) {
			left = append(left, i)
		}
	}
	return links.CountElectors(left, j.isBroken) > voters/2
}

func (c *Cluster) isBroken(a, b int) bool {
	return slices.Contains(c.BrokenLinks, [2]int{a, b}) || slices.Contains(c.BrokenLinks, [2]int{b, a})
}

// judgeMetadata determines whether the metadata survives the failure l. Raft acknowledges an entry once a majority of
// voters has it, so no entry is lost unless the failed voters can form such a majority. Other members have the log too,
// but may lag, unless they are a mirror.
func (j *judge) judgeMetadata(l loss) pb.LossOutcome_Data {
	var voters, votersLost, votersLeft, left int
	for i, m := range j.Metaservers {
		vote := 0
		if m.Voter {
			vote = 1
		}
		voters += vote
		switch {
		case m.Down:
		case slices.Contains(l.metaservers, i):
			votersLost += vote
		default:
			votersLeft += vote
			left++
		}
	}
	switch {
	case left == 0:
		return lost
	case !rules.KeepsAllEntries(voters, votersLost, votersLeft) && !j.sparesMirror(l):
		return allButNewest
	}
	return kept
}

// sparesMirror reports whether the cluster is a mirror that is in sync, and l leaves one of its machines untouched.
func (j *judge) sparesMirror(l loss) bool {
	var hosts []string
	for _, i := range l.metaservers {
		hosts = append(hosts, j.Metaservers[i].Host)
	}
	for _, i := range l.nodes {
		hosts = append(hosts, j.Nodes[i].Host)
	}
	isRunning := slices.ContainsFunc(j.Metaservers, func(m Metaserver) bool { return m.IsMirror && !m.Down })
	return isRunning && !j.IsMirrorBehind && len(distinct(hosts)) == 1
}

// judgeBlocks determines whether the failure l loses data: existing blocks with all their copies on the failed nodes,
// or newly written blocks whose whole write quorum is on those nodes.
func (j *judge) judgeBlocks(l loss) pb.LossOutcome_Data {
	// Blocks with fewer copies than the write quorum are too rare to appear reliably in the sample, so assume the
	// worst: that their copies are on the failed nodes.
	if j.lostAlready || j.FewestCopies > 0 && j.FewestCopies < j.Quorum && j.FewestCopies <= len(l.nodes)+j.unreliable && len(l.nodes) > 0 {
		return lost
	}
	gone := make([]bool, len(j.Nodes))
	var zones []string
	for _, i := range l.nodes {
		gone[i], zones = true, append(zones, j.Nodes[i].Zone)
	}
	if j.losesStripedBlock(l, gone) {
		return lost
	}
	mayHaveQuorum := !j.QuorumSpansZones || hasTwo(zones)
	data, isMirrored := kept, j.sparesMirror(l)
	for _, i := range l.nodes {
		for _, h := range j.holdersWith[i] {
			count := 0
			for _, n := range h.nodes {
				if gone[n] {
					count++
				}
			}
			switch {
			case count == len(h.nodes):
				return lost
			case isMirrored:
			case h.quorum > 0 && count >= h.quorum && (mayHaveQuorum || h.quorum == 1):
				data = allButNewest
			}
		}
	}
	return data
}

// hasQuorum reports whether the nodes that can still store blocks make a write quorum, also for each gateway that remains
// and has one now.
func (j *judge) hasQuorum(l loss) bool {
	losesQuorum := func(g Gateway) bool {
		return !j.takesGateway(l, g.Host) && j.reachesQuorum(loss{}, g.Misses) && !j.reachesQuorum(l, g.Misses)
	}
	return j.reachesQuorum(l, nil) && !slices.ContainsFunc(j.Gateways, losesQuorum)
}

func (j *judge) reachesQuorum(l loss, missed []uint32) bool {
	var zones []string
	for i, n := range j.Nodes {
		hasAnotherDisk := l.disk != 0 && slices.ContainsFunc(n.Disks, func(d uint64) bool { return d != 0 && d != l.disk })
		isLost := slices.Contains(l.nodes, i) && !hasAnotherDisk
		if n.Down || isLost || slices.Contains(missed, n.ID) || j.cutsOffNode(l, n.ID) {
			continue
		}
		if zones = append(zones, n.Zone); len(zones) >= j.Quorum && (!j.QuorumSpansZones || hasTwo(zones)) {
			return true
		}
	}
	return false
}

func hasTwo(zones []string) bool {
	return slices.ContainsFunc(zones, func(z string) bool { return z != zones[0] })
}
