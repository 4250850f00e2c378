package fleet

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// LayoutPlan returns what a change of the layout would do, and the values that LayoutApply
// needs to do exactly that.
func (v *Verbs) LayoutPlan(ctx context.Context, q *pb.LayoutPlanRequest) (*pb.LayoutPlanAnswer, error) {
	var ans *pb.LayoutPlanAnswer
	var plan *state.LayoutPlan
	var nodes []*pb.NodeInfo
	err := v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader) (err error) {
		changes, notes, err := omitAutomaticJoins(r, q.GetChanges())
		if err != nil {
			return err
		}
		if plan, err = state.PlanLayout(r, changes); err != nil {
			return err
		}
		ans = plan.LayoutPlanAnswer
		ans.Risks = append(ans.Risks, notes...)
		if plan.Restored {
			ans.Risks = append(ans.Risks, "the placement is the same as before the drain")
		}
		ans.Risks = append(ans.Risks, redundancyRisks(plan.Before, plan.After)...)
		nodes, err = state.NodeInfos(r, false)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := v.cfg.Leader.DescribeNodes(ctx, nodes); err != nil {
		return nil, err
	}
	ans.SpaceRisks = append(v.overflowRisks(plan.Shares, plan.Gains), ans.SpaceRisks...)
	ans.Risks = slices.Concat(ans.SpaceRisks, ans.Risks, layoutRisks(plan, nodes))
	return ans, nil
}

// omitAutomaticJoins leaves out the additions that the leader has made already, because nobody can be quicker than it.
func omitAutomaticJoins(r state.Reader, asked []*pb.NodeChange) (changes []*pb.NodeChange, notes []string, err error) {
	cluster, err := state.ClusterRow(r)
	if err != nil || !cluster.GetSettings().GetAutoLayout() {
		return asked, nil, err
	}
	nodes, err := state.Nodes(r)
	for _, c := range asked {
		isKnown := c.GetNode() > 0 && int(c.GetNode()) <= len(nodes)
		if c.GetKind() == pb.NodeChange_ADD && isKnown && nodes[c.GetNode()-1].GetState() == pb.NodeState_NODE_STATE_UP {
			notes = append(notes, fmt.Sprintf("node %d is in the layout already", c.GetNode()))
			continue
		}
		changes = append(changes, c)
	}
	return changes, notes, err
}

// overflowRisks warns if a layout change would assign nodes more data than they can store, and names the worst-affected
// node.
func (v *Verbs) overflowRisks(shares []*pb.LayoutShare, gains func(node uint32) bool) []string {
	var worst *pb.LayoutShare
	var nodes, lack, most uint64
	for _, s := range shares {
		limit := cmp.Or(s.GetCapacityBytes(), math.MaxUint64)
		if v.cfg.FreeBytes != nil {
			if free, known := v.cfg.FreeBytes(s.GetNode()); known {
				limit = s.GetBytesBefore() + free
			}
		}
		if !gains(s.GetNode()) || s.GetBytesAfter() <= limit {
			continue
		}
		over := s.GetBytesAfter() - limit
		if nodes, lack = nodes+1, lack+over; over > most {
			worst, most = s, over
		}
	}
	if worst == nil {
		return nil
	}
	line := fmt.Sprintf("the data will not fit: node %d would hold about %s, and has space for %s",
		worst.GetNode(), text.Size(worst.GetBytesAfter()), text.Size(worst.GetBytesAfter()-most))
	if nodes > 1 {
		line += fmt.Sprintf(", and %d nodes lack %s in all", nodes, text.Size(lack))
	}
	return []string{line + "; add a node to the zone " + protocol.Quote(worst.GetZone()) + ", or delete objects"}
}

// redundancyRisks says how a change lowers an automatic replication factor or quorum.
func redundancyRisks(before, after *pb.RedundancySettings) (lines []string) {
	if was, is := before.GetRedundancy(), after.GetRedundancy(); is == 1 && was > 1 {
		lines = append(lines, fmt.Sprintf("the replication factor falls from %d to 1: every block will be on one disk only, and is lost with it", was))
	} else if is < was {
		lines = append(lines, fmt.Sprintf("the replication factor falls from %d to %d", was, is))
	}
	if was, is := before.GetQuorum(), after.GetQuorum(); is < was {
		lines = append(lines, fmt.Sprintf("the write quorum falls from %d to %d", was, is))
	}
	return lines
}

// layoutRisks lists what an operator should know before the change: nodes that do not
// respond, nodes that become full, and too few zones for the copies.
func layoutRisks(p *state.LayoutPlan, nodes []*pb.NodeInfo) (lines []string) {
	say := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	gains := map[uint32]*pb.LayoutShare{}
	for _, s := range p.GetShares() {
		if p.Gains(s.GetNode()) {
			gains[s.GetNode()] = s
		}
	}
	for _, n := range nodes {
		id, s := n.GetNode().GetNode(), gains[n.GetNode().GetNode()]
		switch {
		case s == nil:
		case !n.GetNode().GetReachable():
			say("node %d gains blocks and does not respond: moving them waits for it", id)
		case n.GetFull():
			say("node %d gains blocks and is full", id)
		case s.GetCapacityBytes() > 0 && s.GetBytesAfter() > s.GetCapacityBytes()/10*9:
			say("node %d would hold %s of its %s", id, text.Size(s.GetBytesAfter()), text.Size(s.GetCapacityBytes()))
		}
		if n.GetNode().GetSuspect() {
			say("the inventory of node %d is outstanding: nothing is copied from it yet", id)
		}
	}
	holders := uint32(0)
	for _, s := range p.GetShares() {
		if s.GetPlacesAfter() > 0 {
			holders++
		}
	}
	switch {
	case holders < p.GetRedundancy():
		say("only %d of the %d copies of each block can be made: add nodes", holders, p.GetRedundancy())
	case p.GetZones() == 1 && p.GetRedundancy() > 1:
		say("all %d copies of each block are in the same zone: if it is lost, so are they", p.GetRedundancy())
	case p.GetZones() < p.GetRedundancy():
		say("%d zones for %d copies of each block: a zone that is lost takes more than one copy of some", p.GetZones(), p.GetRedundancy())
	}
	return lines
}

// LayoutApply carries out a plan if the layout has not changed since it was made.
func (v *Verbs) LayoutApply(ctx context.Context, q *pb.LayoutApplyRequest) (*pb.LayoutApplyAnswer, error) {
	res, err := v.cfg.Propose(ctx, &record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		IfLayoutVersion: q.GetIfLayoutVersion(), Changes: q.GetChanges(), Algorithm: q.GetAlgorithm(), TableDigest: q.GetTableDigest(), Reason: q.GetReason(),
		AcceptZoneLoss: q.GetAcceptZoneLoss(),
	}}})
	if err != nil && protocol.KindOf(err) != protocol.Changed {
		return nil, err
	}
	ans := &pb.LayoutApplyAnswer{Version: res.GetVersion()}
	stands, rerr := v.isApplied(ctx, q, ans)
	switch {
	case rerr != nil:
		return nil, rerr
	case err != nil && !stands:
		return nil, protocol.Errorf(protocol.Changed, "%s; plan again and look at what it shows now", errorDetail(err))
	}
	v.cfg.Leader.StartRound()
	return ans, nil
}

// isApplied reports whether the current layout is the one that q asks for, and fills in
// ans. With it a repeated request succeeds although its change was already made.
func (v *Verbs) isApplied(ctx context.Context, q *pb.LayoutApplyRequest, ans *pb.LayoutApplyAnswer) (same bool, err error) {
	err = v.read(ctx, pb.Level_LEVEL_STALE, func(r state.Reader) error {
		cluster, err := state.ClusterRow(r)
		if err != nil {
			return err
		}
		ans.LayoutVersion = cluster.GetLayoutVersion()
		if ans.Version == nil {
			ans.Version = pbversion.To(state.PresentVersion(cluster))
		}
		if ans.Sweep, _, err = state.RunningSweep(r); err != nil {
			return err
		}
		row, err := state.LayoutRow(r)
		if err != nil {
			return err
		}
		digest, err := state.LayoutDigest(r)
		if err != nil {
			return err
		}
		same = cluster.GetLayoutVersion() == q.GetIfLayoutVersion()+1 && bytes.Equal(digest[:], q.GetTableDigest()) && row.GetReason() == q.GetReason()
		return nil
	})
	return same, err
}

// LayoutHistory lists the known layouts, newest first.
func (v *Verbs) LayoutHistory(ctx context.Context, _ *pb.LayoutHistoryRequest) (ans *pb.LayoutHistoryAnswer, err error) {
	err = v.read(ctx, pb.Level_LEVEL_LINEARIZABLE, func(r state.Reader) error {
		ans, err = state.LayoutHistory(r)
		return err
	})
	return ans, err
}
