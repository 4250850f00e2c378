package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// changeLayout plans and applies a change of layout.
func (m *machine) changeLayout(changes ...*pb.NodeChange) *record.Result {
	m.tb.Helper()
	plan, err := state.PlanLayout(m.table, changes)
	if err != nil {
		m.tb.Fatal(err)
	}
	return m.mustApply(&record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		IfLayoutVersion: plan.LayoutVersion, Changes: plan.Changes, Algorithm: plan.Algorithm, TableDigest: plan.TableDigest,
	}}})
}

// stepSweep carries out the next step of the running sweep.
func (m *machine) stepSweep(count uint32) *record.Result {
	m.tb.Helper()
	number, sweep, err := state.RunningSweep(m.table)
	if err != nil || sweep == nil {
		m.tb.Fatal("no sweep runs", err)
	}
	return m.mustApply(&record.Command{Body: &record.Command_SweepStep{SweepStep: &record.SweepStep{Sweep: number, Cursor: sweep.Cursor, Count: count}}})
}

// machineWithMarks returns a machine with eight blocks on three nodes, one of which is
// being drained. The sweep has marked one block so far.
func machineWithMarks(t *testing.T) *machine {
	m := bootstrappedMachine(t, 3)
	m.mustApply(commitCommand(blocksRequest(manyBlocks("", 8), claimsOf(8, m.Version(), 1, 2, 3))))
	m.mustApply(registerCommand(4, 1))
	m.mustApply(registerCommand(5, 1))
	m.changeLayout(&pb.NodeChange{Node: 4, Kind: pb.NodeChange_ADD}, &pb.NodeChange{Node: 5, Kind: pb.NodeChange_ADD})
	m.changeLayout(&pb.NodeChange{Node: 1, Kind: pb.NodeChange_DRAIN})
	m.stepSweep(1)
	return m
}

// changeMarkedBlock changes the record of the first marked block.
func (d damaged) changeMarkedBlock(f func(*record.Block)) {
	d.t.Helper()
	done := false
	err := state.ScanBlocks(d, protocol.Hash{}, 100, func(h protocol.Hash, b *record.Block) bool {
		if b.Moving > 0 && !done {
			done = true
			f(b)
			d.putRow(string(state.KeyBlock(h[:])), marshal(d.t, b))
		}
		return !done
	})
	if err != nil || !done {
		d.t.Fatal("no block is marked", err)
	}
}

func (d damaged) changeNode(f func(*record.Node)) {
	n := &record.Node{}
	d.changeRow("n", n, func() { f(n) })
}

func (d damaged) changeSweep(f func(*record.Sweep)) {
	s := &record.Sweep{}
	d.changeRow("S", s, func() { f(s) })
}

// changeRunningSweep changes the row of the running sweep.
func (d damaged) changeRunningSweep(f func(*record.Sweep)) {
	d.t.Helper()
	number, s, err := state.RunningSweep(d)
	if err != nil || s == nil {
		d.t.Fatal("no sweep runs", err)
	}
	f(s)
	d.putRow(string(state.KeySweep(number)), marshal(d.t, s))
}

// TestCheckSeesPlacement is TestCheckSees for nodes, layouts and sweeps.
func TestCheckSeesPlacement(t *testing.T) {
	tier.Need(t, tier.CI)
	unmark := func(d damaged) {
		d.changeCluster(func(c *record.Cluster) { c.Counters.MovingBlocks--; c.Counters.MovingStoredBytes -= 60 })
		d.changeMarkedBlock(func(b *record.Block) { b.Moving = 0 })
		if err := state.ScanWork(d, state.ClassMove, func(w state.DueWork) bool {
			key := state.KeyWork(w.Class, w.Lane, w.DueUnixMs, w.Hash[:])
			return d.Write([]state.Mutation{{Key: key, Delete: true}}) != nil
		}); err != nil {
			d.t.Fatal(err)
		}
	}
	checkSees(t, machineWithMarks, []damage{
		{"nodes", "a node away that the cluster does not know", func(d damaged) { d.changeNode(func(n *record.Node) { n.State = up }) }},
		{"nodes", "a node away that is not", func(d damaged) { d.changeCluster(func(c *record.Cluster) { c.Away = append(c.Away, 2) }) }},
		{"holders", "a node's copies", func(d damaged) { d.changeNode(func(n *record.Node) { n.Copies++ }) }},
		{"holders", "their bytes", func(d damaged) { d.changeNode(func(n *record.Node) { n.CopiesStoredBytes-- }) }},
		{"holders", "deletes owed", func(d damaged) { d.changeNode(func(n *record.Node) { n.OwedDeletes++ }) }},
		{"counters", "blocks to be moved", func(d damaged) { d.changeCluster(func(c *record.Cluster) { c.Counters.MovingBlocks++ }) }},
		{"counters", "bytes to be moved", func(d damaged) { d.changeCluster(func(c *record.Cluster) { c.Counters.MovingStoredBytes = 0 }) }},
		{"schedule", "a mark without its row", func(d damaged) { d.changeMarkedBlock(func(b *record.Block) { b.Moving++ }) }},
		{"schedule", "a row without its mark", func(d damaged) { d.changeMarkedBlock(func(b *record.Block) { b.Moving = 0 }) }},
		{"layout", "a place on a node that is drained", func(d damaged) {
			l := &record.Layout{}
			d.changeRow("l", l, func() { l.Table[3] = 1 })
		}},
		{"layouts", "a layout of another version", func(d damaged) {
			l := &record.Layout{}
			d.changeRow("L", l, func() { l.LayoutVersion++ })
		}},
		{"layouts", "a layout cut short", func(d damaged) {
			l := &record.Layout{}
			d.changeRow("L", l, func() { l.Table = l.Table[4:] })
		}},
		{"sweeps", "two that run", func(d damaged) {
			d.changeSweep(func(s *record.Sweep) { s.State, s.Ended = record.Sweep_RUNNING, nil })
		}},
		{"sweeps", "one that ended and did not", func(d damaged) { d.changeSweep(func(s *record.Sweep) { s.Ended = nil }) }},
		{"sweeps", "one lost", func(d damaged) { d.changeCluster(func(c *record.Cluster) { c.LastSweep++ }) }},
		{"sweeps", "one that has nothing left", func(d damaged) {
			unmark(d)
			d.changeRunningSweep(func(s *record.Sweep) { s.Walked, s.Cursor = true, nil })
		}},
		{"marks", "one lost behind the sweep", unmark},
		{"marks", "one lost on a node that is drained", func(d damaged) {
			unmark(d)
			d.changeRunningSweep(func(s *record.Sweep) { s.State, s.Ended = record.Sweep_DONE, sampleVersion() })
		}},
	})
}

// TestKeptLayoutsAndSweeps: only a limited number of old layouts and sweeps is kept. A
// machine that is opened again continues the running sweep.
func TestKeptLayoutsAndSweeps(t *testing.T) {
	tier.Need(t, tier.CI)
	m := machineWithMarks(t)
	for range 40 {
		m.changeLayout()
		m = newMachineOn(t, m.table)
		m.stepSweep(1)
	}
	history, err := state.LayoutHistory(m.table)
	if err != nil || len(history.Layouts) != 17 {
		t.Fatal(err, len(history.Layouts))
	}
	sweeps, err := state.Sweeps(m.table)
	if err != nil || len(sweeps) != 33 || sweeps[0].Number != 42 || sweeps[0].State != record.Sweep_RUNNING {
		t.Fatal(err, len(sweeps), sweeps[0])
	}
	m.mustApply(&record.Command{Body: &record.Command_CancelSweep{CancelSweep: &record.CancelSweep{Sweep: 42}}})
	if sweeps, err = state.Sweeps(m.table); err != nil || len(sweeps) != 32 {
		t.Fatal(err, len(sweeps))
	}
}

// TestSweepRows: an entry with sweep steps, or with the moves that follow from them, never
// changes too many rows. The next entry does what did not fit.
func TestSweepRows(t *testing.T) {
	counting := &countingTable{Table: table.NewMemory()}
	m := newMachineOn(t, counting)
	m.unchecked = true
	m.bootstrap(3)
	const pages = 4
	var all []byte
	for i := range pages {
		blocks := manyBlocks(fmt.Sprint(i, " "), protocol.MaxBlocksPerPage)
		all = append(all, blocks.Hashes...)
		m.mustApply(commitCommand(blocksRequest(blocks, claimsOf(protocol.MaxBlocksPerPage, m.Version(), 1, 2, 3))))
	}
	for n := range uint32(3) {
		m.mustApply(registerCommand(4+n, 1))
	}
	m.changeLayout(&pb.NodeChange{Node: 4, Kind: pb.NodeChange_ADD}, &pb.NodeChange{Node: 5, Kind: pb.NodeChange_ADD}, &pb.NodeChange{Node: 6, Kind: pb.NodeChange_ADD})
	for {
		_, sweep, err := state.RunningSweep(m.table)
		if err != nil || sweep == nil {
			t.Fatal(err, sweep)
		}
		if sweep.Walked {
			break
		}
		if m.stepSweep(state.MaxBatch).GetEffect().Applied == 0 && m.Version().Counter > 1000 {
			t.Fatal("the sweep does not go on")
		}
	}
	m.check()
	var entry []*record.Command
	for len(all) > 0 {
		n := min(len(all), state.MaxBatch*protocol.HashSize)
		entry = append(entry, &record.Command{Body: &record.Command_MoveSettled{MoveSettled: &record.MoveSettled{Hashes: all[:n]}}})
		all = all[n:]
	}
	m.changeLayout(&pb.NodeChange{Node: 1, Kind: pb.NodeChange_DRAIN})
	m.apply(entry...)
	if err := state.Check(m.table); err != nil || counting.most > protocol.MaxEntryRows {
		t.Fatalf("an entry touched %d rows: %v", counting.most, err)
	}
}

// TestPlanIsApplied: a change of layout leads to exactly the table that its plan has
// described.
func TestPlanIsApplied(t *testing.T) {
	m := machineWithMarks(t)
	changes := []*pb.NodeChange{{Node: 2, Kind: pb.NodeChange_ZONE, Zone: "z"}, {Node: 1, Kind: pb.NodeChange_CANCEL_DRAIN}}
	plan, err := state.PlanLayout(m.table, changes)
	if err != nil {
		t.Fatal(err)
	}
	m.changeLayout(changes...)
	infos, err := state.NodeInfos(m.table, false)
	if err != nil || len(infos) != len(plan.Shares) {
		t.Fatal(err, infos, plan.Shares)
	}
	for i, share := range plan.Shares {
		if infos[i].Places != share.PlacesAfter || infos[i].Node.Zone != share.Zone {
			t.Errorf("planned %v, became %v", share, infos[i])
		}
	}
}

// TestWanted: the wanted nodes of a block are the first R in its partition that are not
// away.
func TestWanted(t *testing.T) {
	l := &record.Layout{Width: 4, Table: make([]byte, protocol.Partitions*4*4)}
	for i := range l.Table {
		if i%4 == 3 {
			l.Table[i] = byte(1 + i/4%4)
		}
	}
	hash := blocksOf("A").Hashes
	for _, c := range []struct {
		away, want []uint32
		redundancy uint32
	}{
		{nil, []uint32{1, 2, 3}, 3},
		{[]uint32{2}, []uint32{1, 3, 4}, 3},
		{[]uint32{1, 2}, []uint32{3, 4}, 3},
		{nil, []uint32{1}, 1},
		{[]uint32{1, 2, 3, 4}, nil, 3},
		{nil, []uint32{1, 2, 3, 4}, 5},
	} {
		if got := state.WantedNodes(l, c.away, c.redundancy, hash); !slices.Equal(got, c.want) {
			t.Errorf("away %v, R %d: %v", c.away, c.redundancy, got)
		}
	}
	if got := state.WantedNodes(&record.Layout{}, nil, 3, hash); len(got) != 0 {
		t.Error(got)
	}
}
