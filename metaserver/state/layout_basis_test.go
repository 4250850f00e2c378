package state_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// replacement is a cluster in which nodes are replaced before any block has moved.
type replacement struct {
	name string
	// Each of nodes and later is a zone, a machine and a size in GiB, one character each. later are not in the first layout.
	nodes, later string
	// Each step adds (+), drains (d) or removes (-) a node.
	steps []string
}

const replacedCode protocol.Code = 3<<8 | 2

// targets has the target nodes of every partition: for copies, and for stripes.
type targets [2][][]uint32

func (m *machine) readTargets() (out targets) {
	p, err := state.ReadPlacing(m.table)
	if err != nil {
		m.tb.Fatal(err)
	}
	for partition := range uint32(protocol.Partitions) {
		out[0] = append(out[0], p.WantedNodes([]byte{byte(partition >> 4), byte(partition << 4)}, nil))
		out[1] = append(out[1], p.WantedForStripe(replacedCode, partition))
	}
	return out
}

func (r replacement) run(t *testing.T, level uint32, steps string) (before, after targets) {
	m := newMachine(t)
	m.unchecked = true
	m.bootstrapAt(level, 0)
	var count uint32
	register := func(list string) {
		for n := range strings.FieldsSeq(list) {
			count++
			c := registerCommand(count, 1)
			q := c.GetRegister()
			q.Zone, q.Machine, q.Address = n[:1], n[:2], fmt.Sprintf("%s:%d", n[:2], count)
			q.Disks[0].CapacityBytes = uint64(n[2]-'0') << 30
			m.mustApply(c)
		}
	}
	register(r.nodes)
	m.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "coded", Code: uint32(replacedCode), AcceptZoneLoss: true}}})
	m.mustApply(commitCommand(blocksRequest(manyBlocks("", 1), claimsOf(1, m.Version(), 1, 2, 3, 4, 5))))
	before = m.readTargets()
	register(r.later)
	for step := range strings.FieldsSeq(steps) {
		node, _ := strconv.Atoi(step[1:])
		switch step[0] {
		case '+':
			m.changeLayout(&pb.NodeChange{Node: uint32(node), Kind: pb.NodeChange_ADD})
		case 'd':
			m.changeLayout(&pb.NodeChange{Node: uint32(node), Kind: pb.NodeChange_DRAIN})
		default:
			m.mustApply(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: uint32(node), AcceptLoss: true}}})
		}
	}
	if err := state.Check(m.table); err != nil {
		t.Fatal(err)
	}
	return before, m.readTargets()
}

// describeTable returns what must not depend on the basis: the slots of each node, and the most slots that a zone and a
// machine have in one partition.
func (r replacement) describeTable(table [][]uint32) (slots []int, inZone, onMachine int) {
	nodes := strings.Fields(r.nodes + " " + r.later)
	slots = make([]int, len(nodes))
	for _, row := range table {
		counts := map[string]int{}
		for _, node := range row {
			zone, machine := nodes[node-1][:1], nodes[node-1][:2]
			slots[node-1]++
			counts[zone]++
			counts[machine]++
			inZone, onMachine = max(inZone, counts[zone]), max(onMachine, counts[machine])
		}
	}
	return slots, inZone, onMachine
}

// countNeedlessMoves returns the slots that move, beyond those that nodes must gain to reach their shares.
func (r replacement) countNeedlessMoves(before, after [][]uint32) (needless, needed int) {
	had, _, _ := r.describeTable(before)
	has, _, _ := r.describeTable(after)
	for i := range has {
		needed += max(has[i]-had[i], 0)
	}
	for partition, row := range after {
		for _, node := range row {
			if !slices.Contains(before[partition], node) {
				needless++
			}
		}
	}
	return needless - needed, needed
}

func TestReplacementMovesOnlyTheSlotsOfTheOldNode(t *testing.T) {
	tier.Need(t, tier.CI)
	const oneMachine, threeZones, oneZone = "a14 a14 a14 a14 a14 a14 a14", "a14 a14 a14 b14 b14 b14 c14 c14 c14", "a14 a14 a24 a24 a34 a34 a44 a44"
	for _, r := range []replacement{
		{"one machine", oneMachine, "a14", []string{"-2 +8", "+8 -2", "d2 +8", "+8 d2"}},
		{"a larger disk", oneMachine, "a15", []string{"-2 +8", "+8 d2"}},
		{"a smaller disk", oneMachine, "a13", []string{"-2 +8"}},
		{"three zones", threeZones, "b14", []string{"-5 +10", "+10 d5"}},
		{"a whole zone", threeZones, "d14 d14 d14", []string{"+10 +11 +12 -4 -5 -6"}},
		{"machines of a zone", oneZone, "a24", []string{"-3 +9", "+9 d3"}},
		{"a whole machine", oneZone, "a54 a54", []string{"-3 -4 +9 +10", "+9 +10 d3 d4"}},
		{"disks of two machines", oneZone, "a14 a24", []string{"-1 +9 -3 +10", "-1 -3 +9 +10", "+9 +10 d3 d1"}},
	} {
		for _, steps := range r.steps {
			t.Run(r.name+", "+steps, func(t *testing.T) {
				t.Parallel()
				before, after := r.run(t, 10, steps)
				_, released := r.run(t, 9, steps)
				for i, kind := range []string{"copies", "shards"} {
					needless, needed := r.countNeedlessMoves(before[i], after[i])
					formerly, _ := r.countNeedlessMoves(before[i], released[i])
					t.Logf("%s: %d slots must move; %d more do, and %d more at level 9", kind, needed, needless, formerly)
					if needless > needed/100 {
						t.Errorf("%s: %d slots move needlessly", kind, needless)
					}
					if i == 0 && formerly <= needless {
						t.Error("level 9 does not compute the tables of release 0.9")
					}
					slots, inZone, onMachine := r.describeTable(after[i])
					wantSlots, wantInZone, wantOnMachine := r.describeTable(released[i])
					if !slices.Equal(slots, wantSlots) || inZone > wantInZone || onMachine > wantOnMachine {
						t.Errorf("%s: the shares are %v, with up to %d in a zone and %d on a machine; want %v, %d and %d",
							kind, slots, inZone, onMachine, wantSlots, wantInZone, wantOnMachine)
					}
				}
			})
		}
	}
}
