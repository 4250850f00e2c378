//go:build scenarios

package admission

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOnlyAnEmptyNodeIsRefusedForItsSuccessor(t *testing.T) {
	for name, c := range map[string]struct {
		copies    [2]uint64
		returning byte
		address   string
		isRetry   bool
		want      protocol.Kind
	}{
		"the newer one has blocks":      {copies: [2]uint64{0, 1}, address: "a:1", want: protocol.Removed},
		"both have blocks":              {copies: [2]uint64{1, 1}, address: "a:1"},
		"neither has blocks":            {address: "a:1"},
		"it has moved":                  {copies: [2]uint64{0, 1}, address: "b:1"},
		"the newer one returns":         {copies: [2]uint64{0, 1}, returning: 1, address: "a:1"},
		"it repeats an applied request": {copies: [2]uint64{0, 1}, address: "a:1", isRetry: true},
	} {
		var nodes []*record.Node
		for i, copies := range c.copies {
			nodes = append(nodes, &record.Node{Identity: []byte{byte(i)}, Start: []byte{1}, Address: "a:1", State: pb.NodeState_NODE_STATE_UP, Copies: copies})
		}
		q := &pb.RegisterRequest{Identity: []byte{c.returning}, Start: []byte{2}, Address: c.address}
		if c.isRetry {
			q.Start = nodes[c.returning].Start
		}
		if err := refuseReplaced(nodes, q); protocol.KindOf(err) != c.want {
			t.Errorf("%s: %v", name, err)
		}
	}
}
