package state_test

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// placementVerbs returns functions that make the commands about nodes, layouts and sweeps.
// Values that a line leaves out are those that a leader would send now.
func (s *scenario) placementVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"change": s.buildChangeLayout,
		"set":    s.buildSetRedundancy,
		"become": func(a *arguments) *record.Command {
			node := uint32(a.number("node", 0))
			q := &record.SetNodeState{Node: node, State: parseNodeState(a.word(0)), Away: a.text("away") == "yes", AcceptRisk: a.text("risk") == "accepted"}
			if n := s.nodeRow(node); n != nil {
				q.IfState, q.IfIncarnation = n.State, a.number("incarnation", n.Incarnation)
			}
			if from, said := a.get("from"); said {
				q.IfState = parseNodeState(from)
			}
			return &record.Command{Body: &record.Command_SetNodeState{SetNodeState: q}}
		},
		"step": func(a *arguments) *record.Command {
			number, sweep, err := state.RunningSweep(s.m.table)
			s.requireNoError(err)
			q := &record.SweepStep{Sweep: a.number("sweep", number), Cursor: sweep.GetCursor(), Count: uint32(a.number("count", state.MaxBatch))}
			if _, said := a.get("cursor"); said {
				q.Cursor = s.blocksNamed(a.list("cursor")).Hashes
			}
			return &record.Command{Body: &record.Command_SweepStep{SweepStep: q}}
		},
		"settled": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_MoveSettled{MoveSettled: &record.MoveSettled{Hashes: s.blocksNamed(a.words).Hashes}}}
		},
		"cancel": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_CancelSweep{CancelSweep: &record.CancelSweep{Sweep: a.number("sweep", 0)}}}
		},
		"fill":        s.buildFill,
		"acknowledge": s.buildAcknowledge,
		"trim":        s.buildTrim,
	}
}

func parseNodeState(word string) pb.NodeState {
	return pb.NodeState(pb.NodeState_value["NODE_STATE_"+strings.ToUpper(word)])
}

func (s *scenario) nodeRow(id uint32) *record.Node {
	nodes, err := state.Nodes(s.m.table)
	s.requireNoError(err)
	if id == 0 || int(id) > len(nodes) {
		return nil
	}
	return nodes[id-1]
}

// parseChanges reads changes like add=1,2 drain=3 undrain=4 weight=1:500 zone=2:east.
func parseChanges(a *arguments) (out []*pb.NodeChange) {
	number := func(text string) uint64 {
		n, _ := strconv.ParseUint(text, 10, 64)
		return n
	}
	for _, verb := range []struct {
		word string
		kind pb.NodeChange_Kind
	}{
		{"add", pb.NodeChange_ADD},
		{"drain", pb.NodeChange_DRAIN},
		{"undrain", pb.NodeChange_CANCEL_DRAIN},
		{"weight", pb.NodeChange_WEIGHT},
		{"zone", pb.NodeChange_ZONE},
		{"nothing", pb.NodeChange_NONE},
	} {
		for _, text := range a.list(verb.word) {
			node, rest, _ := strings.Cut(text, ":")
			c := &pb.NodeChange{Node: uint32(number(node)), Kind: verb.kind}
			switch verb.kind {
			case pb.NodeChange_WEIGHT:
				c.Weight = number(rest)
			case pb.NodeChange_ZONE:
				c.Zone = rest
			}
			out = append(out, c)
		}
	}
	return out
}

// buildChangeLayout plans the change now, unless the line sets layout= and digest=.
func (s *scenario) buildChangeLayout(a *arguments) *record.Command {
	q := &record.ChangeLayout{Changes: parseChanges(a), Algorithm: uint32(a.number("algorithm", state.LayoutAlgorithm)), Reason: a.text("reason"), TableDigest: make([]byte, protocol.HashSize)}
	cluster, err := state.ClusterRow(s.m.table)
	s.requireNoError(err)
	q.IfLayoutVersion = a.number("layout", cluster.LayoutVersion)
	if plan, err := state.PlanLayout(s.m.table, q.Changes); err == nil && a.text("digest") == "" {
		q.TableDigest = plan.TableDigest
	}
	return &record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: q}}
}

// buildSetRedundancy reads copies= and quorum=, each a number or auto, and zones=always.
func (s *scenario) buildSetRedundancy(a *arguments) *record.Command {
	cluster, err := state.ClusterRow(s.m.table)
	s.requireNoError(err)
	q := &pb.ClusterSetRequest{AutoRedundancy: a.text("copies") == "auto", AutoQuorum: a.text("quorum") == "auto"}
	if !q.AutoRedundancy {
		q.Redundancy = uint32(a.number("copies", 0))
	}
	if !q.AutoQuorum {
		q.Quorum = uint32(a.number("quorum", 0))
	}
	c := setRedundancyCommand(cluster.SettingsVersion, q)
	if _, said := a.get("if"); said {
		c.GetSetRedundancy().IfVersion = s.versionArgument(a, "if")
	}
	c.GetSetRedundancy().AlwaysByZones = a.text("zones") == "always"
	return c
}

func (s *scenario) printRedundancy(*arguments) string {
	st, err := state.Status(s.m.table)
	s.requireNoError(err)
	auto := map[bool]string{true: " auto"}
	return fmt.Sprintf("R %d%s, Q %d%s, in %d zones\n", st.Redundancy, auto[st.AutoRedundancy], st.Quorum, auto[st.AutoQuorum], st.QuorumZones)
}

// standing compares the nodes that have a block with those that should have it.
func (s *scenario) standing(name string) (hash []byte, standing state.Standing) {
	hash = s.blocksNamed([]string{name}).Hashes
	b, ok, err := state.BlockRow(s.m.table, protocol.Hash(hash))
	s.requireNoError(err)
	p, err := state.ReadPlacing(s.m.table)
	s.requireNoError(err)
	if ok {
		standing = p.StandingOf(hash, b)
	}
	return hash, standing
}

// buildFill makes each node claim the blocks that it should have and has not. buildTrim
// drops the copies on other nodes.
func (s *scenario) buildFill(a *arguments) *record.Command {
	q := &pb.ClaimsRequest{Blocks: s.blocksNamed(a.words)}
	for i, name := range a.words {
		_, standing := s.standing(name)
		for _, node := range standing.Lacking {
			q.Claims = append(q.Claims, s.parseClaim(uint32(i), fmt.Sprint(node)))
		}
	}
	return &record.Command{Body: &record.Command_Copied{Copied: q}}
}

func (s *scenario) buildTrim(a *arguments) *record.Command {
	q := &record.Drop{}
	for _, name := range a.words {
		hash, standing := s.standing(name)
		for _, node := range standing.Elsewhere {
			q.Items = append(q.Items, &record.NodeBlock{Hash: hash, Node: node})
		}
	}
	return &record.Command{Body: &record.Command_Drop{Drop: q}}
}

// buildAcknowledge makes a node acknowledge all its delete orders.
func (s *scenario) buildAcknowledge(a *arguments) *record.Command {
	q := &record.Deleted{}
	node := uint32(a.number("node", 0))
	owed, err := state.ListDueWork(s.m.table, state.ClassDelete, node, 0, state.Place{}, state.MaxBatch)
	s.requireNoError(err)
	for _, w := range owed {
		b, _, err := state.BlockRow(s.m.table, w.Hash)
		s.requireNoError(err)
		order := &record.NodeBlock{Hash: w.Hash[:], Node: node, Version: b.Floor}
		for _, d := range b.Drops {
			if d.Node == node {
				order.Version = &pb.Version{Generation: d.Generation, Counter: d.Counter}
			}
		}
		q.Items = append(q.Items, &record.DeletedItem{Order: order})
	}
	return &record.Command{Body: &record.Command_Deleted{Deleted: q}}
}

// placementReadVerbs returns functions that print nodes, layouts and sweeps.
func (s *scenario) placementReadVerbs() map[string]func(*arguments) string {
	return map[string]func(*arguments) string{
		"members": s.printMembers,
		"factor":  s.printRedundancy,
		"history": s.printHistory,
		"sweeps":  s.printSweeps,
		"plan":    s.printPlan,
		"stop":    s.printStopCheck,
		"go":      s.printRemovalCheck,
		"refusal": func(a *arguments) string {
			_, err := state.PlanLayout(s.m.table, parseChanges(a))
			return protocol.AsError(err).Detail + "\n"
		},
		"standing": s.printStanding,
	}
}

func (s *scenario) printMembers(*arguments) string {
	infos, err := state.NodeInfos(s.m.table, true)
	s.requireNoError(err)
	out := ""
	for _, i := range infos {
		out += fmt.Sprintf("node %d %s since %d zone %q weight %d places %d copies %d of %d owes %d critical %d", i.Node.Node, state.NodeStateName(i.Node.State),
			i.StateSinceUnixMs, i.Node.Zone, i.Weight, i.Places, i.Copies, i.CopiesStoredBytes, i.OwedDeletes, i.CriticalBlocks)
		if i.Away {
			out += " away"
		}
		if i.LeftBlocks > 0 {
			out += fmt.Sprintf(" left %d of %d", i.LeftBlocks, i.LeftBytes)
		}
		out += "\n"
	}
	return out
}

func printChanges(changes []*pb.NodeChange) (out string) {
	for _, c := range changes {
		out += fmt.Sprintf(" %s %d", strings.ToLower(c.Kind.String()), c.Node)
		if c.Weight > 0 || c.Zone != "" {
			out += fmt.Sprintf(":%d%s", c.Weight, c.Zone)
		}
	}
	return out
}

func (s *scenario) printHistory(*arguments) string {
	h, err := state.LayoutHistory(s.m.table)
	s.requireNoError(err)
	out := ""
	for _, l := range h.Layouts {
		out += fmt.Sprintf("layout %d %s, applied %s at %d, %q%s", l.LayoutVersion, l.State, versionText(l.Applied), l.AppliedUnixMs, l.Reason, printChanges(l.Changes))
		if l.Retired != nil {
			out += " retired " + versionText(l.Retired)
		}
		out += "\n"
	}
	return out
}

func (s *scenario) printSweeps(*arguments) string {
	sweeps, err := state.Sweeps(s.m.table)
	s.requireNoError(err)
	out := ""
	for _, w := range sweeps {
		out += fmt.Sprintf("sweep %d %s cause %d node %d layout %d seen %d of %d marked %d of %d bytes", w.Number, strings.ToLower(w.State.String()), w.Cause, w.Node,
			w.LayoutVersion, w.BlocksSeen, w.BlocksTotal, w.BlocksMarked, w.BytesMarked)
		switch {
		case w.Ended != nil:
			out += fmt.Sprintf(" from %s to %s", versionText(w.Started), versionText(w.Ended))
		case w.Walked:
			out += " walked"
		case len(w.Cursor) > 0:
			out += " at " + s.blockName(w.Cursor)
		}
		out += "\n"
	}
	if out == "" {
		return "none\n"
	}
	return out
}

func (s *scenario) printPlan(a *arguments) string {
	p, err := state.PlanLayout(s.m.table, parseChanges(a))
	if err != nil {
		return printError(err)
	}
	out := fmt.Sprintf("layout %d algorithm %d moves %d places, %d blocks, %d bytes; zones %d restored %v\n", p.LayoutVersion, p.Algorithm, p.MovedPlaces, p.MovedBlocks, p.MovedBytes, p.Zones, p.Restored)
	for _, sh := range p.Shares {
		out += fmt.Sprintf("node %d zone %q capacity %d: %d places %d bytes, then %d and %d\n", sh.Node, sh.Zone, sh.CapacityBytes, sh.PlacesBefore, sh.BytesBefore, sh.PlacesAfter, sh.BytesAfter)
	}
	return out
}

// printStopCheck prints whether a node may stop now.
func (s *scenario) printStopCheck(a *arguments) string {
	if err := state.CheckStop(s.m.table, uint32(a.number("node", 0))); err != nil {
		return printError(err)
	}
	return "yes\n"
}

// printRemovalCheck prints whether a node may be removed without accepting a loss, with the
// whole error text. The node is silent, unless answers=yes.
func (s *scenario) printRemovalCheck(a *arguments) string {
	if _, err := state.PlanRemoval(s.m.table, uint32(a.number("node", 0)), a.text("answers") == "yes"); err != nil {
		return printError(err) + protocol.AsError(err).Detail + "\n"
	}
	return "yes\n"
}

func (s *scenario) printStanding(a *arguments) string {
	out := ""
	for _, name := range a.words {
		_, st := s.standing(name)
		out += fmt.Sprintf("%s wanted on %d, lacking %d, elsewhere %d, counting %d, in line %v\n", name, len(st.Targets), len(st.Lacking), len(st.Elsewhere), st.Counting, st.IsInPlace())
	}
	return out
}
