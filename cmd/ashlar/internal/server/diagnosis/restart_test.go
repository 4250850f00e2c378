package diagnosis

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestRestartObstacles(t *testing.T) {
	metaserver := func(f *Facts) { f.Disks[0].Node = 0 }
	blockserver := func(f *Facts) { f.Disks[0].Member = "" }
	atRisk := func(f *Facts) { f.Status.AtRiskBlocks = 1 }
	inMaintenance := func(f *Facts) { f.Status.Nodes[0].State = pb.NodeState_NODE_STATE_MAINTENANCE }
	for name, c := range map[string]struct {
		machines     int
		changes      []change
		closed, want string
	}{
		"alone":                        {1, nil, "", ""},
		"one of two":                   {2, nil, "", ""},
		"all are up":                   {3, nil, "", ""},
		"a silent voter":               {3, []change{metaserver, link(2, Silent)}, "", "no quorum"},
		"a voter that has just ended":  {3, []change{metaserver, noLeader}, "h2:7400", "no quorum"},
		"one of five voters":           {5, []change{metaserver, link(2, Silent)}, "", ""},
		"the quorum is lost anyway":    {3, []change{noLeader, link(2, Silent), link(3, Silent)}, "", ""},
		"one of three blockservers":    {3, []change{blockserver, link(2, Silent)}, "", "too few blockservers"},
		"copies are missing":           {5, []change{blockserver, link(2, Silent), atRisk}, "", "unreadable"},
		"a node that has just ended":   {5, []change{blockserver}, "h2:7420", "unreadable"},
		"the copies are rebuilt":       {5, []change{blockserver, link(2, Silent)}, "", ""},
		"the leader has allowed it":    {3, []change{blockserver, link(2, Silent), inMaintenance}, "", ""},
		"the leader cannot use it now": {3, []change{blockserver, link(1, Silent), link(2, Silent)}, "", ""},
	} {
		f := site(c.machines, 1)
		f.Status.Quorum = 2
		for _, n := range f.Status.Nodes {
			n.State = pb.NodeState_NODE_STATE_UP
		}
		got := with(f, c.changes...).FindRestartObstacle([]string{c.closed})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}
