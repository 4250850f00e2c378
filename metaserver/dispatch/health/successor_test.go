package health

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

func TestTheBlocksOfAPredecessorAreRebuiltAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		// Nodes that are down do not respond.
		nodes []*record.Node
		away  []uint32
	}{
		"two disks": {
			[]*record.Node{{Address: "a:1", State: down}, {Address: "a:2", State: down}, {Address: "b:1", State: down}, {Address: "a:1", State: up}},
			[]uint32{1, 2},
		},
		"the second of two disks": {
			[]*record.Node{{Address: "a:1", State: up}, {Address: "a:2", State: down}, {Address: "a:3", State: down}, {Address: "a:2", State: up}},
			[]uint32{2},
		},
		"the first disk has failed": {nodes: []*record.Node{{Address: "a:1", State: down}, {Address: "a:2", State: up}}},
		"not in the layout yet":     {nodes: []*record.Node{{Address: "a:1", State: down}, {Address: "b:1", State: up}, {Address: "a:1", State: joining}}},
		"replaced long ago":         {nodes: []*record.Node{{Address: "a:1", State: removed}, {Address: "a:2", State: down}, {Address: "a:1", State: up}}},
		"the old disk is back":      {nodes: []*record.Node{{Address: "a:1", State: up}, {Address: "a:1", State: down}}},
	} {
		v := View{Nodes: c.nodes, Settings: &record.Settings{Redundancy: 3}, See: func(id protocol.NodeID) Sight {
			if s := c.nodes[id-1].State; s == down || s == removed {
				return silent(time.Second)
			}
			return answers
		}}
		var away []uint32
		for _, q := range Decide(v) {
			away = append(away, q.Node)
		}
		if !slices.Equal(away, c.away) {
			t.Errorf("%s: the nodes %v are away", name, away)
		}
	}
}

func TestOnlyAnEmptyNodeOfAMistypedStartIsAbandoned(t *testing.T) {
	restarted := [][]byte{{1}}
	for name, c := range map[string]struct {
		nodes               []*record.Node
		silent              protocol.NodeID
		isServer, isRemoved bool
	}{
		"the first start was mistyped": {nodes: []*record.Node{{PastStarts: restarted}, {}}, silent: 1, isRemoved: true},
		"a later start was mistyped":   {nodes: []*record.Node{{PastStarts: restarted}, {}}, silent: 2, isRemoved: true},
		"it has a copy":                {nodes: []*record.Node{{Copies: 1}, {}}, silent: 1},
		"nobody has its address":       {nodes: []*record.Node{{}, {Address: "b:1"}}, silent: 1},
		"a newer node has moved there": {nodes: []*record.Node{{}, {PastStarts: restarted}}, silent: 1},
		"an older one has moved there": {nodes: []*record.Node{{}, {PastStarts: restarted}}, silent: 2},
		"it is of `ashlar server`":     {nodes: []*record.Node{{}, {}}, silent: 1, isServer: true},
	} {
		for _, n := range c.nodes {
			n.State, n.Address = up, cmp.Or(n.Address, "a:1")
		}
		v := View{Nodes: c.nodes, Settings: &record.Settings{AutoLayout: true, AlwaysByZones: c.isServer}, See: func(id protocol.NodeID) Sight {
			if id == c.silent {
				return silent(time.Second)
			}
			return answers
		}}
		for i, n := range c.nodes {
			id := protocol.NodeID(i + 1)
			if got := v.isAbandoned(id, n); got != (c.isRemoved && id == c.silent) {
				t.Errorf("%s: node %d is abandoned: %v", name, id, got)
			}
		}
	}
}
