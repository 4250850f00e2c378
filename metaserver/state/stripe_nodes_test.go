package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestCheapestCode(t *testing.T) {
	for _, c := range []struct {
		zones  string // one letter for each node
		copies uint32
		want   string
	}{
		{"aaaaaaaaaa", 3, "7+2"},
		{"aaaaaaaaaaaaaaaaaaaaaaaa", 3, "16+2"},
		{"aaaa", 3, "2+2"},
		{"aaaa", 2, "2+1"},
		{"aaaabbbbcccc", 3, "4+2"},
		{"aaabbbcccddd", 3, "6+2"},
		{"aaabbb", 3, "2+2"},
		{"aaabbb", 2, ""},
		{"aaa", 3, ""},
		{"aaaaaa", 1, ""},
	} {
		p := &state.Placing{}
		for _, zone := range c.zones {
			p.Nodes = append(p.Nodes, &record.Node{Zone: string(zone), State: pb.NodeState_NODE_STATE_UP})
		}
		code, err := p.CheapestCode(c.copies)
		if c.want == "" && protocol.KindOf(err) != protocol.PreconditionFailed || c.want != "" && code.String() != c.want {
			t.Errorf("%d copies on %s: %s, %v; want %q", c.copies, c.zones, code, err, c.want)
		}
	}
}
