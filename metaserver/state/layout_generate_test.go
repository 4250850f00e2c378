package state_test

import (
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// anyPlacementCommand returns a random command about nodes, layouts or sweeps, mostly one
// that a leader or an operator could send.
func (g *generator) anyPlacementCommand() *record.Command {
	switch g.draw(15) {
	case 0:
		return g.anyChangeLayout()
	case 1, 2, 3, 4, 5:
		return g.anySetNodeState()
	case 12, 13:
		return g.anySetRedundancy()
	case 14:
		return g.anyZones()
	case 6:
		return &record.Command{Body: &record.Command_MoveSettled{MoveSettled: &record.MoveSettled{Hashes: g.anyBlocks().Hashes}}}
	case 7:
		if g.chance(30) {
			return &record.Command{Body: &record.Command_CancelSweep{CancelSweep: &record.CancelSweep{Sweep: g.clusterRow().LastSweep + uint64(g.draw(10)/9)}}}
		}
	}
	return g.anySweepStep()
}

func (g *generator) anySweepStep() *record.Command {
	number, sweep, err := state.RunningSweep(g.m.table)
	if err != nil {
		g.m.tb.Fatal(err)
	}
	q := &record.SweepStep{Sweep: number, Cursor: sweep.GetCursor(), Count: uint32(1 + g.draw(3))}
	if g.chance(10) {
		q.Cursor, _ = g.anyBlockRow()
	}
	return &record.Command{Body: &record.Command_SweepStep{SweepStep: q}}
}

func (g *generator) anyNode() uint32 { return uint32(1 + g.draw(len(g.incarnation)+1)) }

// anyChangeLayout returns a planned change of one or two nodes, or of none.
func (g *generator) anyChangeLayout() *record.Command {
	q := &record.ChangeLayout{Algorithm: state.LayoutAlgorithm, TableDigest: make([]byte, protocol.HashSize), IfLayoutVersion: g.clusterRow().LayoutVersion}
	for range g.draw(3) {
		kinds := []pb.NodeChange_Kind{pb.NodeChange_ADD, pb.NodeChange_DRAIN, pb.NodeChange_CANCEL_DRAIN, pb.NodeChange_WEIGHT}
		c := &pb.NodeChange{Node: g.anyNode(), Kind: kinds[g.draw(len(kinds))]}
		if fits := g.findNodes(func(n *record.Node) bool { return fitsChange(n.State, c.Kind) }); len(fits) > 0 && g.chance(90) {
			c.Node = fits[g.draw(len(fits))]
		}
		if c.Kind == pb.NodeChange_WEIGHT {
			c.Weight = uint64(g.draw(3))
		}
		if len(q.Changes) == 0 || q.Changes[0].Node != c.Node {
			q.Changes = append(q.Changes, c)
		}
	}
	if plan, err := state.PlanLayout(g.m.table, q.Changes); err == nil && g.chance(95) {
		q.TableDigest = plan.TableDigest
	}
	if g.chance(5) {
		q.IfLayoutVersion--
	}
	return &record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: q}}
}

// anyZones returns a change that puts every member into one of three zones.
func (g *generator) anyZones() *record.Command {
	q := &record.ChangeLayout{Algorithm: state.LayoutAlgorithm, IfLayoutVersion: g.clusterRow().LayoutVersion, AcceptZoneLoss: true}
	for _, node := range g.findNodes(state.IsMember) {
		q.Changes = append(q.Changes, &pb.NodeChange{Node: node, Kind: pb.NodeChange_ZONE, Zone: g.anyName("zone", 3)})
	}
	plan, err := state.PlanLayout(g.m.table, q.Changes)
	if err != nil {
		g.m.tb.Fatal(err)
	}
	q.TableDigest = plan.TableDigest
	return &record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: q}}
}

// anySetRedundancy returns a change in which each number is given, automatic or left out.
func (g *generator) anySetRedundancy() *record.Command {
	q := &pb.ClusterSetRequest{AutoRedundancy: g.chance(50), AutoQuorum: g.chance(50)}
	if !q.AutoRedundancy {
		q.Redundancy = uint32(g.draw(protocol.MaxRedundancy + 1))
	}
	if !q.AutoQuorum {
		q.Quorum = uint32(g.draw(4))
	}
	c := setRedundancyCommand(g.clusterRow().SettingsVersion, q)
	c.GetSetRedundancy().AlwaysByZones = g.chance(10)
	return c
}

func fitsChange(s pb.NodeState, kind pb.NodeChange_Kind) bool {
	switch kind {
	case pb.NodeChange_ADD:
		return s == joining
	case pb.NodeChange_DRAIN:
		return isPlaced(s)
	case pb.NodeChange_CANCEL_DRAIN:
		return s == draining || s == drained
	}
	return s != pb.NodeState_NODE_STATE_REMOVED
}

// anySetNodeState returns a change from the node's present state, mostly to a state that
// may follow it.
func (g *generator) anySetNodeState() *record.Command {
	q := &record.SetNodeState{Node: g.anyNode(), AcceptRisk: g.chance(20)}
	nodes, err := state.Nodes(g.m.table)
	if err != nil {
		g.m.tb.Fatal(err)
	}
	if at := int(q.Node) - 1; at < len(nodes) {
		q.IfState, q.IfIncarnation = nodes[at].State, nodes[at].Incarnation
	}
	switch q.IfState {
	case up:
		q.State = []pb.NodeState{down, maintenance}[g.draw(2)]
	case down:
		q.State = []pb.NodeState{down, up}[g.draw(2)]
		q.Away = q.State == down
	case maintenance:
		q.State = up
	default:
		q.State = drained
	}
	switch g.draw(20) {
	case 0:
		q.State = pb.NodeState(g.draw(8))
	case 1:
		q.IfState = pb.NodeState(g.draw(8))
	case 2:
		q.IfIncarnation++
	case 3:
		q.Away = !q.Away
	}
	return &record.Command{Body: &record.Command_SetNodeState{SetNodeState: q}}
}
