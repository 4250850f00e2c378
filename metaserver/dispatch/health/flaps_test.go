package health

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestANodeThatKeepsComingBack: for an hour, node 1 is silent and responds in turns. Then it stays.
func TestANodeThatKeepsComingBack(t *testing.T) {
	const tick = 2 * time.Second
	for _, c := range []struct {
		name            string
		silent, answers time.Duration
		// registers means that each return is a start, which the log answers by making the node up.
		registers   bool
		least, most time.Duration // of the hour, it is away
	}{
		{"a link that returns for seconds", 5 * time.Minute, 6 * time.Second, false, 48 * time.Minute, 50 * time.Minute},
		{"too short to be down", 20 * time.Second, 4 * time.Second, false, 40 * time.Minute, 50 * time.Minute},
		{"a crash loop", 2 * time.Minute, 6 * time.Second, true, 40 * time.Minute, 50 * time.Minute},
		{"mostly there", 6 * time.Second, 30 * time.Second, false, 0, 0},
		{"restarts", 5 * time.Minute, 2 * time.Minute, true, 0, 0},
	} {
		l, start := New(Config{}), time.Unix(0, 0)
		nodes := []*record.Node{{}, {}, {}, {}}
		for _, n := range nodes {
			n.State = pb.NodeState_NODE_STATE_UP
		}
		var away time.Duration
		for at := time.Duration(0); at < time.Hour+steadyAfter+2*tick; at += tick {
			seen, phase := Sight{Answers: true}, at%(c.silent+c.answers)
			if phase < c.silent && at < time.Hour {
				seen = Sight{Silent: phase + tick}
			} else if c.registers && phase == c.silent {
				nodes[0].State, nodes[0].Away = pb.NodeState_NODE_STATE_UP, false
			}
			v := View{Nodes: nodes, Settings: &record.Settings{Redundancy: 3}, See: func(id protocol.NodeID) Sight {
				if id == 1 {
					return seen
				}
				return Sight{Answers: true}
			}}
			l.flaps.observe(start.Add(at), v)
			seen.Flaps = l.IsFlapping(1)
			for _, q := range Decide(v) {
				nodes[q.Node-1].State, nodes[q.Node-1].Away = q.State, q.Away
			}
			if nodes[0].Away && at < time.Hour {
				away += tick
			}
		}
		if away < c.least || away > c.most || nodes[0].State != pb.NodeState_NODE_STATE_UP || l.IsFlapping(1) {
			t.Errorf("%s: away for %v, and in the end %v", c.name, away, nodes[0])
		}
	}
}
