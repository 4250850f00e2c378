package giveup

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Cost has the objects that depend on the nodes which are given up.
type Cost struct {
	damage.Count
	// unconfirmed objects need the nodes in doubtful, whose copies the leader has not confirmed yet.
	unconfirmed uint64
	doubtful    []*pb.BlockNode
}

// Count asks the leader what the removal of the nodes in lost would cost. The nodes in starting do not respond yet, but
// are known to have their blocks.
func Count(ctx context.Context, c damage.Asker, status *pb.ClusterStatus, lost, starting []uint32) (cost Cost, err error) {
	if len(lost) == 0 {
		return cost, nil
	}
	var silent, doubtful []uint32
	for _, n := range status.GetNodes() {
		switch node := n.GetNode(); {
		case slices.Contains(lost, node), slices.Contains(starting, node), n.GetState() == pb.NodeState_NODE_STATE_REMOVED:
		case !n.GetReachable():
			silent = append(silent, node)
		case !n.GetAnswered() || n.GetSuspect():
			doubtful = append(doubtful, node)
			cost.doubtful = append(cost.doubtful, n)
		}
	}
	// The leader would take the nodes in starting for unreachable. Then a second count leaves out the silent ones.
	leaderKnowsSilent := len(starting) == 0
	countWithout := func(nodes ...[]uint32) (damage.Count, error) {
		return damage.CountAll(damage.Objects(ctx, c, damage.Query{Unreachable: leaderKnowsSilent, Without: slices.Concat(nodes...)}))
	}
	cost.Count, err = countWithout(lost)
	if err != nil || sum(cost.Count) > 0 {
		return cost, err
	}
	if leaderKnowsSilent {
		silent = nil
	}
	if len(silent) > 0 {
		more, err := countWithout(lost, silent)
		cost.Unreachable, cost.UnreachableBackups = more.Damaged, more.DamagedBackups
		if err != nil || sum(more) > 0 {
			return cost, err
		}
	}
	if len(doubtful) == 0 {
		return cost, nil
	}
	more, err := countWithout(lost, silent, doubtful)
	cost.unconfirmed = sum(more)
	return cost, err
}

func sum(c damage.Count) uint64 {
	return c.Damaged.Total() + c.Unreachable.Total() + c.DamagedBackups + c.UnreachableBackups
}

// ForVerdict returns the totals. The backups of the metadata count like objects.
func (c Cost) ForVerdict() *verdict.Cost {
	return &verdict.Cost{
		Damaged: c.Damaged.Total() + c.DamagedBackups, Unreachable: c.Unreachable.Total() + c.UnreachableBackups, Unconfirmed: c.unconfirmed,
	}
}

// RefuseUnconfirmed returns the error for verdict.Unconfirmed. what names the lost servers in a sentence.
func (c Cost) RefuseUnconfirmed(what string) error {
	n := c.doubtful[0]
	if !n.GetAnswered() {
		return errUnprobed(n)
	}
	return protocol.Errorf(protocol.Unavailable,
		"nothing was done: %s may hold the last copy of a block, because the inventory of node %d has not confirmed its copies yet; try again later", what, n.GetNode())
}
