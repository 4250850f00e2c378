package schedule

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// planningState holds the parts of the replicated metadata that every scheduling decision needs.
type planningState struct {
	r         state.Reader
	cluster   *record.Cluster
	version   protocol.Version
	first     protocol.Version
	watermark protocol.Version
	// nodes[i] is node i+1.
	nodes []*record.Node
	// placing says where blocks belong.
	placing *state.Placing
	// failed is the first error from reading a stripe record. Scheduling decisions made after that error must be
	// discarded.
	failed error
}

func (p *planningState) noteError(err error) {
	if p.failed == nil {
		p.failed = err
	}
}

func readPlanningState(r state.Reader) (p planningState, err error) {
	p.r = r
	if p.cluster, err = state.ClusterRow(r); err != nil {
		return p, err
	}
	p.version = state.PresentVersion(p.cluster)
	p.first, p.watermark = state.VersionFromPB(p.cluster.First), state.VersionFromPB(p.cluster.Watermark)
	if p.placing, err = state.ReadPlacing(r); err != nil {
		return p, err
	}
	p.nodes = p.placing.Nodes
	return p, nil
}

func (p *planningState) node(id uint32) *record.Node {
	if id == 0 || int(id) > len(p.nodes) {
		return nil
	}
	return p.nodes[id-1]
}

// isMember reports whether the log has admitted the node and not removed it.
func (p *planningState) isMember(id uint32) bool { return state.IsMember(p.node(id)) }

// isTrusted reports whether a recorded copy can be relied on: its node is a cluster member, and the copy is not
// awaiting confirmation by an inventory of that node's files.
func (p *planningState) isTrusted(h *record.Held) bool {
	n := p.node(h.Node)
	return state.IsMember(n) && !state.HeldVersion(h).Less(state.VersionFromPB(n.InventoryDue))
}

func (p *planningState) countTrustedCopies(b *record.Block) (count int) {
	for _, h := range b.Copies {
		if p.isTrusted(h) {
			count++
		}
	}
	return count
}

// copyOn returns the copy that the block record lists on a node, or nil if there is none.
func copyOn(b *record.Block, node uint32) *record.Held {
	for _, h := range b.GetCopies() {
		if h.Node == node {
			return h
		}
	}
	return nil
}

// countPlacedCopies counts the block's copies on member nodes that are eligible for placement. It includes unconfirmed
// (suspect) copies: their nodes' files are checked soon, and waiting for that is better than re-replicating.
func (p *planningState) countPlacedCopies(b *record.Block) (count int) {
	for _, h := range b.Copies {
		if p.isMember(h.Node) && !p.isAway(h.Node) {
			count++
		}
	}
	return count
}

// isAway reports whether a node is excluded from placement, so that its copies must be replaced on other nodes.
func (p *planningState) isAway(node uint32) bool { return slices.Contains(p.placing.Away, node) }

// isWanted reports whether the block belongs on the node. b is nil if the block has no
// record.
func (p *planningState) isWanted(h protocol.Hash, b *record.Block, node uint32) bool {
	return slices.Contains(p.placing.WantedNodes(h[:], b), node)
}

// redundancy returns how many copies the block should have.
func (p *planningState) redundancy(b *record.Block) int { return int(p.placing.RedundancyOf(b)) }

// quorum returns the block's write quorum.
func (p *planningState) quorum(b *record.Block) uint32 {
	return min(p.cluster.GetSettings().GetQuorum(), p.placing.RedundancyOf(b))
}

// floor returns the version below which write acknowledgements (claims) for a block are rejected, fl(h) in
// reclamation.md. b is nil if the block has no record.
func (p *planningState) floor(b *record.Block) protocol.Version {
	if b == nil {
		return p.first.Max(p.watermark)
	}
	return p.first.Max(state.VersionFromPB(b.Floor))
}

// canDrop reports whether the state machine would drop the block's copy on node n (reclamation.md, Drop). The block's
// other target nodes must have enough confirmed copies for its replication factor, and enough of these nodes must be
// reachable.
func (p *planningState) canDrop(obs *Observation, h protocol.Hash, b *record.Block, n uint32) bool {
	if b.GetPhase() != record.Block_LIVE || !p.isMember(n) {
		return false
	}
	others, targets := 0, p.placing.WantedNodes(h[:], b)
	for _, c := range b.Copies {
		if c.Node != n && p.isTrusted(c) && slices.Contains(targets, c.Node) {
			others++
		}
	}
	return others >= p.redundancy(b) && p.whyDropWaits(obs, b, targets) == ""
}

// whyDropWaits says why the copies on the targets are not enough to drop the others, or returns ""
// if they are. It is stricter than the state machine, because the log learns late that a node is down.
func (p *planningState) whyDropWaits(obs *Observation, b *record.Block, targets []uint32) string {
	if why := p.whyStripeKeepsCopies(obs, b); why != "" {
		return why
	}
	var doubtful []uint32
	for _, node := range targets {
		n := obs.node(node)
		if n != nil && n.Flaps {
			return fmt.Sprintf("node %d has not responded steadily", node)
		}
		if n == nil || n.IsUnreliable() || p.node(node).GetState() != pb.NodeState_NODE_STATE_UP {
			doubtful = append(doubtful, node)
		}
	}
	if len(doubtful) == 0 || len(targets)-len(doubtful) >= state.CopiesUpAfterDrop(p.cluster.Settings, p.placing.RedundancyOf(b)) {
		return ""
	}
	return "the copies that would stay are on nodes that are not up, do not respond or lack a disk: " + strings.Join(formatNodes(doubtful), ", ")
}

// isPaused reports whether the cluster settings pause this class of background work.
func (p *planningState) isPaused(class uint32) bool {
	return state.IsPaused(p.cluster, class)
}

// sourcesOf lists the addresses from which node target can copy a block, at most protocol.MaxSources. Nodes with
// confirmed copies come first, then draining nodes, then the rest. Draining nodes are ranked lower because a single
// disk would otherwise serve a third of the reads for its own drain. Each group is rotated by n places, which spreads
// the load and makes a retry start with another node.
func (p *planningState) sourcesOf(obs *Observation, b *record.Block, target uint32, n uint64) []string {
	var trusted, draining, others []string
	for _, h := range b.Copies {
		node := obs.node(h.Node)
		if h.Node == target || node == nil || !node.Reachable || !p.isMember(h.Node) {
			continue
		}
		switch {
		case !p.isTrusted(h):
			others = append(others, node.Address)
		case p.isDraining(h.Node):
			draining = append(draining, node.Address)
		default:
			trusted = append(trusted, node.Address)
		}
	}
	all := slices.Concat(rotate(trusted, n), rotate(draining, n), rotate(others, n))
	return all[:min(len(all), protocol.MaxSources)]
}
