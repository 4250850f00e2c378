package schedule

import (
	"math/bits"
	"slices"

	"github.com/ashlar/ashlar/metaserver/schedule/gc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// crowdedShare: garbage crowds a node once it exceeds 1/crowdedShare of the node's free space. The remaining space must
// last until a backup is complete and the garbage is deleted.
const crowdedShare = 4

// shortGraceMs is what remains of the grace period on a node that is short of space. A read takes its hold only after a
// second, and until then nothing else protects its blocks.
const shortGraceMs = 5_000

// listShortOfSpace returns the responding nodes whose garbage must not wait for its whole grace period.
func (p *planner) listShortOfSpace() (nodes []uint32) {
	if p.cluster.GetSettings().GetGraceMs() > uint64(gc.DefaultGrace.Milliseconds()) {
		return nil
	}
	for _, n := range p.obs.Nodes {
		if n.Reachable && (n.Full || p.obs.MetadataFull || p.isCrowded(n)) {
			nodes = append(nodes, uint32(n.ID))
		}
	}
	return nodes
}

// isCrowded reports whether writes are about to fill a node that has much garbage. Without such writes, garbage keeps
// its grace period however large it is: that is an operator's time to notice a mistaken delete.
func (p *planner) isCrowded(n Node) bool {
	return n.Filling && p.estimateGarbageOn(uint32(n.ID)) > n.Room/crowdedShare
}

// estimateGarbageOn returns how many bytes of a node are unreferenced. The state counts garbage only for the whole
// cluster, but blocks are placed by their hashes, so it takes about the same share of each node's bytes.
func (p *planner) estimateGarbageOn(node uint32) uint64 {
	garbage, live := p.cluster.GetCounters().GetUnreferencedStoredBytes(), p.cluster.GetCounters().GetLiveStoredBytes()
	if garbage == 0 {
		return 0
	}
	high, low := bits.Mul64(p.node(node).GetCopiesStoredBytes(), garbage)
	share, _ := bits.Div64(high, low, garbage+live)
	return share
}

func (p *planner) isOnNodeShortOfSpace(b *record.Block) bool {
	return slices.ContainsFunc(b.GetCopies(), func(h *record.Held) bool { return slices.Contains(p.shortOfSpace, h.Node) })
}

// timeLeftOfShortGrace returns how many milliseconds an unreferenced block still waits if space is short.
func (p *planner) timeLeftOfShortGrace(w state.DueWork) int64 {
	skipped := max(int64(p.cluster.GetSettings().GetGraceMs())-shortGraceMs, 0)
	return max(p.timeUntilDue(w)-skipped, 0)
}
