package decommission

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

// A letter is a machine. - marks a non-voter or a drained node, and + a node that an operator has moved to the zone rack.
func TestFind(t *testing.T) {
	for _, c := range []struct{ members, nodes, leaving, last string }{
		{"a b c", "a b c", "", ""},
		{"a b c", "a b- c-", "b c", "a"},
		{"a b c", "a b b- c-", "", ""},
		{"a b c", "a b c- d", "c", ""},
		{"a c- d e-", "a b c- d- e-", "c e", ""},
		{"a b-", "a- b", "a", "b"},
		{"a b c", "a- b- c-", "", ""},
		{"a b-", "a", "", "a"},
		{"a b c", "a b c- c+ d", "", ""},
	} {
		s := &pb.ClusterStatus{}
		for word := range strings.FieldsSeq(c.members) {
			s.Members = append(s.Members, &pb.MetaMember{Machine: word[:1], ClientAddress: word[:1] + ":7400", Voter: len(word) == 1})
		}
		for word := range strings.FieldsSeq(c.nodes) {
			n := &pb.BlockNode{Zone: word[:1], Address: word[:1] + ":7420", State: pb.NodeState_NODE_STATE_UP}
			switch word[1:] {
			case "-":
				n.State = pb.NodeState_NODE_STATE_DRAINED
			case "+":
				n.Zone = "rack"
			}
			s.Nodes = append(s.Nodes, n)
		}
		if got := Find(s); strings.Join(got.Leaving, " ") != c.leaving || got.Last != c.last {
			t.Errorf("members %s, nodes %s: %+v", c.members, c.nodes, got)
		}
	}
}
