package state_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (m *machine) layout() *pb.Layout {
	m.tb.Helper()
	l, err := state.Layout(m.table)
	if err != nil {
		m.tb.Fatal(err)
	}
	return l
}

func (m *machine) setBucketRedundancy(bucket string, redundancy uint32) {
	m.tb.Helper()
	answer, err := state.BucketSettings(m.table, &pb.BucketGetRequest{Bucket: bucket})
	if err != nil {
		m.tb.Fatal(err)
	}
	m.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: bucket, Redundancy: redundancy, IfVersion: answer.Bucket.Version}}})
}

// extraRedundancies returns the redundancies that have a table of their own in the layout.
func extraRedundancies(l *pb.Layout) (out []uint32) {
	for _, own := range l.Own {
		out = append(out, own.Redundancy)
	}
	return out
}

// checkBalanced checks each table. The nodes must have their quotas of the wanted places,
// and no partition may use one zone twice while another zone is unused.
func checkBalanced(t *testing.T, l *pb.Layout, nodes []placement.Node) {
	t.Helper()
	zones := map[uint32]string{}
	for _, n := range nodes {
		zones[n.ID] = n.Zone
	}
	for _, own := range append(slices.Clone(l.Own), &pb.LayoutTable{Redundancy: l.Redundancy, Width: l.Width, Table: l.Table}) {
		counts := map[uint32]int{}
		in := placement.Input{Nodes: nodes, Redundancy: int(own.Redundancy), Partitions: protocol.Partitions}
		for p := range protocol.Partitions {
			seen := map[string]bool{}
			wanted := own.Table[p*int(own.Width):][:min(own.Width, own.Redundancy)]
			for _, node := range wanted {
				counts[node]++
				seen[zones[node]] = true
			}
			if len(seen) < min(3, len(wanted)) {
				t.Fatalf("redundancy %d: partition %d stands on %v, in %d zones", own.Redundancy, p, wanted, len(seen))
			}
		}
		for i, quota := range placement.Quotas(in) {
			if id := nodes[i].ID; counts[id] != quota {
				t.Errorf("redundancy %d: node %d has %d places and a quota of %d", own.Redundancy, id, counts[id], quota)
			}
		}
	}
}

// TestOwnTables: each redundancy that a bucket asks for gets a table, as good as the
// cluster's own. A new table moves no blocks and makes no new layout. A change of layout
// moves as little as possible in every table. The cluster's own redundancy needs no second
// table.
func TestOwnTables(t *testing.T) {
	tier.Need(t, tier.CI)
	m := newMachine(t)
	m.bootstrap(0)
	var nodes []placement.Node
	for i := range uint32(7) {
		q := registerCommand(i+1, 1)
		q.GetRegister().Zone = string(rune('a' + i%3))
		m.mustApply(q)
		nodes = append(nodes, placement.Node{ID: i + 1, Zone: q.GetRegister().Zone, Weight: 1})
	}
	m.mustApply(commitCommand(blocksRequest(blocksOf("A"), claimsOf(1, m.Version(), 1, 2, 3))))
	before := m.layout()
	for _, r := range []uint32{5, 1, 3, 2, 1} {
		m.setBucketRedundancy("bucket", r)
		m.setBucketRedundancy("other", r)
		checkBalanced(t, m.layout(), nodes)
	}
	asked := m.layout()
	if got := extraRedundancies(asked); !slices.Equal(got, []uint32{1, 2, 5}) || asked.LayoutVersion != before.LayoutVersion || !slices.Equal(asked.Table, before.Table) {
		t.Fatalf("tables of %v, version %d after %d", got, asked.LayoutVersion, before.LayoutVersion)
	}
	// Buckets share blocks. So the node for a block's single copy should be one of the
	// three nodes for its three copies, nearly always.
	apart := 0
	for p := range protocol.Partitions {
		if one := asked.Own[0]; !slices.Contains(asked.Table[p*int(asked.Width):][:3], one.Table[p*int(one.Width)]) {
			apart++
		}
	}
	if apart > protocol.Partitions/10 {
		t.Errorf("in %d partitions one copy stands beside the three", apart)
	}
	m.changeLayout(&pb.NodeChange{Node: 7, Kind: pb.NodeChange_DRAIN})
	after := m.layout()
	checkBalanced(t, after, nodes[:6])
	for i, own := range after.Own {
		was := asked.Own[i]
		in := placement.Input{
			Nodes: nodes[:6], Redundancy: int(own.Redundancy), Partitions: protocol.Partitions,
			Previous: placement.Table{Width: int(was.Width), Places: was.Table},
		}
		moved := placement.CountMovedFrom(in, placement.Table{Width: int(own.Width), Places: own.Table})
		if least := placement.LeastMoves(in); 10*moved > 11*least {
			t.Errorf("redundancy %d: %d places move, of at least %d", own.Redundancy, moved, least)
		}
	}
	m.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{
		Settings: &record.Settings{Redundancy: 5, Quorum: 2}, IfVersion: versionPB(protocol.Version{Generation: 1, Counter: 1}),
	}}})
	last := m.layout()
	checkBalanced(t, last, nodes[:6])
	if got := extraRedundancies(last); !slices.Equal(got, []uint32{1, 2, 3}) {
		t.Fatalf("tables of %v", got)
	}
	m.check()
}

// TestTableOfBefore: a table from before the count of references by redundancy can still be
// opened and used.
func TestTableOfBefore(t *testing.T) {
	m := bootstrappedMachine(t, 3)
	m.mustApply(commitCommand(blocksRequest(blocksOf("A", "B"), claimsOf(2, m.Version(), 1, 2, 3))))
	c, err := state.ClusterRow(m.table)
	if err != nil {
		t.Fatal(err)
	}
	c.Counters.ReferencesByRedundancy = nil
	if err := m.table.Write([]state.Mutation{{Key: []byte("c"), Value: marshal(t, c)}}); err != nil {
		t.Fatal(err)
	}
	m = newMachineOn(t, m.table)
	m.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "photos", Redundancy: 1}}})
	m.check()
}
