package schedule

import (
	"cmp"
	"math"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Risk counts the referenced blocks with fewer readable copies than wanted, and how many of
// them cannot be read (state.Outage). A copy is readable if its node responds and it cannot be on a
// missing disk.
type Risk struct {
	Blocks, Unreadable uint64
	// Lost counts the Unreadable blocks that stay unreadable when all nodes and disks respond. It is not valid if
	// AtMost is set.
	Lost uint64
	// OnLastCopy counts those of Blocks that one more loss would make unreadable. BoundRisk does not set it.
	OnLastCopy uint64
	// AtMost says that the numbers are upper bounds.
	AtMost bool
}

// AddBlocks scans up to scan block records with hashes above after, and adds the blocks at risk to k, except lost ones
// that are in omitted. It returns the last hash read, and whether there may be more.
func (k *Risk) AddBlocks(
	r state.Reader, obs *Observation, after protocol.Hash, scan int, omitted map[protocol.Hash]bool,
) (last protocol.Hash, more bool, err error) {
	p, err := readPlanningState(r)
	if err != nil {
		return after, false, err
	}
	seen, outage := 0, obs.outage()
	last = after
	var failed error
	err = state.ScanBlocks(r, after, scan, func(h protocol.Hash, b *record.Block) bool {
		seen, last = seen+1, h
		if b.Phase != record.Block_LIVE || b.Refs == 0 {
			return true
		}
		responding, wanted := p.readableStrength(obs, b)
		fate := state.Readable
		if responding == 0 || state.IsBornIn(b) {
			fate, failed = outage.Judge(r, p.cluster, b)
		}
		if fate != state.Lost || !omitted[h] {
			k.add(fate, responding, wanted)
		}
		return failed == nil
	})
	return last, seen == scan, cmp.Or(err, failed, p.failed)
}

func (k *Risk) add(fate state.Fate, responding, wanted int) {
	switch {
	case fate != state.Readable:
		k.Blocks++
		k.Unreadable++
		if fate == state.Lost {
			k.Lost++
		}
	case responding < wanted:
		k.Blocks++
		if responding <= 1 {
			k.OnLastCopy++
		}
	}
}

func (o *Observation) outage() (out state.Outage) {
	for _, n := range o.Nodes {
		out.Note(uint32(n.ID), n.Reachable, n.Missing)
	}
	return out
}

// readableStrength returns the readable and the wanted redundancy of a block, as equivalent numbers of copies.
func (p *planningState) readableStrength(obs *Observation, b *record.Block) (strength, wanted int) {
	return p.strengthOn(obs, b, func(n *Node) bool { return n.Reachable })
}

// strengthOn is readableStrength for the files on the nodes that count. It leaves out those that may be on a missing disk.
func (p *planningState) strengthOn(obs *Observation, b *record.Block, counts func(*Node) bool) (strength, wanted int) {
	for _, c := range b.GetCopies() {
		if n := obs.node(c.Node); n != nil && counts(n) && p.isMember(c.Node) && (!n.Missing || p.isTrusted(c)) {
			strength++
		}
	}
	wanted = p.redundancy(b)
	weakest := math.MaxInt
	for _, s := range p.seatsOf(b.Stripes) {
		if s.isForming() || s.Unchecked {
			continue
		}
		worth := s.strengthBy(func(piece *record.Piece) bool { return p.isShardOn(obs, piece, counts) })
		if strength = max(strength, worth); s.replacesCopies() {
			weakest = min(weakest, int(state.CopiesLike(s.code)))
		}
	}
	if state.IsCoded(b) {
		wanted = min(weakest, int(state.CopiesLike(state.BlockCode(b))))
	}
	return strength, wanted
}

// isShardOn reports whether a shard is on a node that counts, and cannot be on a missing disk.
func (p *planningState) isShardOn(obs *Observation, piece *record.Piece, counts func(*Node) bool) bool {
	n := obs.node(piece.Node)
	return n != nil && counts(n) && p.isMember(piece.Node) && (!n.Missing || state.IsTrustedPiece(p.cluster, piece))
}

// IsUnreliable reports whether copies on the node may not be readable, because it does not
// respond or lacks a disk.
func (n *Node) IsUnreliable() bool { return !n.Reachable || n.Missing }

// UnreliableNodes lists the nodes with copies that may not be readable, by number.
func (o *Observation) UnreliableNodes() (nodes []protocol.NodeID) {
	for _, n := range o.Nodes {
		if n.IsUnreliable() {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// BoundRisk returns an upper bound on the blocks at risk without scanning the block records. It uses only counters: the
// histogram of copies per block, and the copies on each node. doubtful are the nodes whose copies may be unreadable.
func BoundRisk(c *pb.Counters, nodes []*record.Node, doubtful []protocol.NodeID) Risk {
	k := boundRiskOfCopies(c, nodes, doubtful)
	var weakened, unreadable uint64
	for lack, stripes := range c.GetStripesByLack() {
		if lack > 0 {
			weakened += stripes
		}
	}
	for _, n := range doubtful {
		if int(n) <= len(nodes) {
			for _, stripes := range nodes[n-1].GetStripesByStrength() {
				weakened += stripes
			}
		}
	}
	for strength, stripes := range c.GetStripesByStrength() {
		if strength <= len(doubtful) {
			unreadable += stripes
		}
	}
	blocksOf := func(stripes uint64) uint64 { return min(stripes*protocol.MaxDataBlocks, c.GetCodedBlocks()) }
	if weakened > 0 {
		k.Blocks = min(k.Blocks+blocksOf(weakened), c.GetLiveBlocks()-c.GetParityBlocks()-c.GetSpentBlocks())
		k.Unreadable, k.AtMost = min(k.Unreadable+blocksOf(min(unreadable, weakened)), k.Blocks), true
	}
	return k
}

func boundRiskOfCopies(c *pb.Counters, nodes []*record.Node, doubtful []protocol.NodeID) Risk {
	short := c.GetUnderReplicatedBlocks()
	byCopies := c.GetReferencedByCopies()
	if len(doubtful) == 0 {
		k := Risk{Blocks: short}
		if len(byCopies) > 0 {
			k.Unreadable, k.Lost = byCopies[0], byCopies[0]
		}
		return k
	}
	var copies, few uint64
	for _, n := range doubtful {
		if int(n) <= len(nodes) {
			copies += nodes[n-1].GetCopies()
		}
	}
	// A block without a readable copy has at most as many copies as there are doubtful
	// nodes.
	for i := range min(len(byCopies), len(doubtful)+1) {
		few += byCopies[i]
	}
	live := c.GetLiveBlocks()
	return Risk{Blocks: min(short+copies, live), Unreadable: min(few, copies+short, live), AtMost: true}
}
