package state

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// layoutRows is a Reader with the rows of a cluster, its nodes and its layouts.
type layoutRows map[string][]byte

func (r layoutRows) Get(key []byte) ([]byte, bool, error) {
	value, ok := r[string(key)]
	return value, ok, nil
}

func (r layoutRows) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	for _, key := range slices.Sorted(maps.Keys(r)) {
		if key >= string(lower) && key < string(upper) && !fn([]byte(key), r[key]) {
			break
		}
	}
	return nil
}

// parseChanges reads changes such as "+3,-1", which add and drain nodes. "z1" changes a zone.
func parseChanges(text string) (changes []*pb.NodeChange) {
	kinds := map[byte]pb.NodeChange_Kind{'+': pb.NodeChange_ADD, '-': pb.NodeChange_DRAIN, 'z': pb.NodeChange_ZONE}
	for c := range strings.SplitSeq(text, ",") {
		changes = append(changes, &pb.NodeChange{Kind: kinds[c[0]], Node: uint32(c[1] - '0')})
	}
	return changes
}

func TestIsSwap(t *testing.T) {
	for _, c := range []struct {
		name string
		// zones has a letter for each node: a capital one if the node is not in the layout now.
		zones string
		// layouts are the kept ones, oldest first. "j2" is a join or a move without blocks, and "r2" a removal.
		layouts, changes string
		want             bool
	}{
		{"one disk", "aa", "lock +2", "-1", true},
		{"two disks", "aaa", "lock +3", "-1", true},
		{"no new disk", "aaa", "+3 lock", "-1", false},
		{"the layout is no longer kept", "aaa", "lock", "-1", false},
		{"two for two", "Aaaa", "lock +3 +4 -1", "-2", true},
		{"two for two at once", "aaaa", "lock +3,+4", "-1,-2", true},
		{"a second swap", "Aaaa", "lock +3 -1 +4", "-2", true},
		{"a second step down", "Aaa", "lock +2 +3 -1", "-2", false},
		{"a second step down after a removal", "Aaa", "lock +2 +3 r1", "-2", false},
		{"two steps at once", "aaa", "lock +2 +3", "-1,-2", false},
		{"two machines", "abb", "lock +3", "-2", true},
		{"the zones lower the quorum", "aab", "lock +3", "-1", false},
		{"as many nodes, in fewer zones", "abcB", "+3 lock", "+4,-3", false},
		{"a join without blocks", "aaa", "lock j3", "-1", true},
		{"a move without blocks", "aaa", "lock j1", "-1", false},
		{"a change of a zone", "aaa", "lock +3", "-1,z2", false},
	} {
		rows := layoutRows{}
		store := func(key []byte, row interface{ MarshalVT() ([]byte, error) }) {
			value, err := row.MarshalVT()
			if err != nil {
				t.Fatal(err)
			}
			rows[string(key)] = value
		}
		for i, zone := range c.zones {
			n := &record.Node{Zone: strings.ToLower(string(zone)), State: pb.NodeState_NODE_STATE_UP}
			if n.Zone != string(zone) {
				n.State = pb.NodeState_NODE_STATE_JOINING
			}
			store(keyNode(uint32(i+1)), n)
		}
		number := uint64(0)
		for i, event := range strings.Fields(c.layouts) {
			at := &pb.Version{Generation: 1, Counter: uint64(i + 1)}
			if event == "lock" {
				store(keyCluster(), &record.Cluster{Settings: &record.Settings{AutoRedundancy: true, AutoQuorum: true}, Locks: &record.Locks{First: at}})
				continue
			}
			number++
			l := &record.Layout{LayoutVersion: number, Applied: at, Cause: LayoutAsked, Changes: parseChanges(event)}
			if cause := map[byte]uint32{'j': LayoutJoined, 'r': LayoutRemoved}[event[0]]; cause != 0 {
				l.Cause, l.Node, l.Changes = cause, l.Changes[0].Node, nil
			}
			store(keyLayout(), l)
			store(keyKeptLayout(number), l)
		}
		if got, err := IsSwap(rows, parseChanges(c.changes)); got != c.want || err != nil {
			t.Errorf("%s: %v, %v", c.name, got, err)
		}
	}
}
