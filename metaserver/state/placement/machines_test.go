package placement_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/protocol"
)

// findCrowdedMachine returns a machine with more slots in one partition than its quotas force on it, or "".
func findCrowdedMachine(in placement.Input, table placement.Table) string {
	machineOf, slots := map[uint32]string{}, map[string]int{}
	for v, quota := range placement.Quotas(in) {
		n := in.Nodes[v]
		machineOf[n.ID] = n.Zone + "/" + n.Machine
		slots[machineOf[n.ID]] += quota
	}
	for row := range slices.Chunk(table.Places, max(table.Width, 1)) {
		counts := map[string]int{}
		for _, id := range row[:min(in.Redundancy, len(row))] {
			machine := machineOf[id]
			counts[machine]++
			if (counts[machine]-1)*in.Partitions >= slots[machine] {
				return machine
			}
		}
	}
	return ""
}

// TestRandomMachines checks the invariant Spread, and that it costs no other one.
func TestRandomMachines(t *testing.T) {
	draw := chance.New(t).IntN
	for range 60 {
		in := placement.Input{Partitions: 1 + draw(256), Redundancy: 2 + draw(5), Spares: 2}
		zones, machines := 1+draw(3), 1+draw(4)
		for id := range uint32(2 + draw(20)) {
			in.Nodes = append(in.Nodes, placement.Node{
				ID: id + 1, Zone: fmt.Sprint(draw(zones)), Machine: fmt.Sprint(draw(machines)), Weight: uint64(1 + draw(4)),
			})
			in.Goal = nil
			table := placement.Compute(in)
			if err := checkLegal(in, table); err != nil {
				t.Fatalf("%v: %+v", err, in.Nodes)
			}
			if draw(2) == 0 {
				in.Goal = &placement.Goal{}
				table = placement.Compute(in)
			}
			if machine := findCrowdedMachine(in, table); machine != "" {
				t.Fatalf("machine %s has too many slots in a partition: %+v", machine, in.Nodes)
			}
			in.Previous = table
			if moved := placement.CountMoved(table, placement.Compute(in), in.Redundancy); moved != 0 {
				t.Fatalf("%d slots move without a change: %+v", moved, in.Nodes)
			}
		}
	}
}

func inOneZone(machines string) placement.Input {
	in := placement.Input{Partitions: protocol.Partitions, Redundancy: 3, Spares: 2, Goal: &placement.Goal{}}
	for i, machine := range machines {
		in.Nodes = append(in.Nodes, placement.Node{ID: uint32(i + 1), Machine: string(machine), Weight: 1})
	}
	return in
}

func TestSpreadingOverMachinesMovesLittle(t *testing.T) {
	for before, added := range map[string]string{"aabbccdd": "a", "aabbcc": "dd", "aaabbbcccdddeee": "ab"} {
		in := inOneZone(before + added)
		in.Previous = placement.Compute(inOneZone(before))
		table := placement.Compute(in)
		moved, least := placement.CountMovedFrom(in, table), placement.LeastMoves(in)
		t.Logf("%s and %s: %d slots move, and at least %d must", before, added, moved, least)
		if machine := findCrowdedMachine(in, table); machine != "" || moved > least*3/2 {
			t.Errorf("%s and %s: machine %q is crowded, or too much moves", before, added, machine)
		}
	}
}

func TestMachinesOfSimilarSizeGetOneCopyEach(t *testing.T) {
	for weight, isEven := range map[uint64]bool{100: true, 125: true, 200: false} {
		in := inOneZone("aaabbbccc")
		for i := range in.Nodes {
			in.Nodes[i].Weight = 100
		}
		in.Nodes[0].Weight = weight
		if quotas := placement.Quotas(in); (quotas[0]+quotas[1]+quotas[2] == in.Partitions) != isEven {
			t.Errorf("with a disk of weight %d, the quotas are %v", weight, quotas)
		}
	}
}

func TestMachinesThatAreZonesChangeNoTable(t *testing.T) {
	in := inOneZone("aaaabbc")
	for i, n := range in.Nodes {
		in.Nodes[i].Zone = n.Machine
	}
	named := placement.Digest(placement.Compute(in))
	for i := range in.Nodes {
		in.Nodes[i].Machine = ""
	}
	if named != placement.Digest(placement.Compute(in)) {
		t.Error("the names of the machines have changed the table")
	}
}
