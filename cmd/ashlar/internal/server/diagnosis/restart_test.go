package diagnosis

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAnEarlierReleaseRestartsOnlyIfAllOthersWork(t *testing.T) {
	listen := func() net.Listener {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ln.Close() })
		return ln
	}
	open, closed := []net.Listener{listen(), listen(), listen()}, listen()
	_ = closed.Close()
	metaserver := func(f *Facts) { f.Disks[0].Node = 0 }
	blockserver := func(f *Facts) { f.Disks[0].Member = "" }
	hasEnded := func(f *Facts) { f.Status.Members[1].ClientAddress = closed.Addr().String() }
	isSilent := func(f *Facts) { f.Status.Nodes[1].Reachable = false }
	isRebuilt := func(f *Facts) { f.Status.Nodes[1].State = pb.NodeState_NODE_STATE_DOWN }
	inMaintenance := func(f *Facts) { f.Status.Nodes[0].State = pb.NodeState_NODE_STATE_MAINTENANCE }
	isCutOff := func(f *Facts) {
		f.Status.Members[1].BadLinks = []*pb.Link{{Member: f.Status.Members[2].GetId(), Address: "h3:7410", State: pb.Link_BROKEN}}
	}
	for name, c := range map[string]struct {
		changes []change
		want    string
	}{
		"all are up":                  {nil, ""},
		"a voter that has just ended": {[]change{metaserver, hasEnded}, "does not respond"},
		"a broken link":               {[]change{metaserver, isCutOff}, "cannot reach each other"},
		"a server of another kind":    {[]change{metaserver, isSilent}, ""},
		"a silent node":               {[]change{blockserver, isSilent}, "does not respond"},
		"the copies are rebuilt":      {[]change{blockserver, isSilent, isRebuilt}, ""},
		"the leader has allowed it":   {[]change{blockserver, isSilent, inMaintenance}, ""},
	} {
		f := site(3, 1)
		for i, ln := range open {
			f.Status.Members[i].ClientAddress, f.Status.Nodes[i].Address = ln.Addr().String(), ln.Addr().String()
		}
		got := with(f, c.changes...).FindMissingServer(t.Context(), time.Minute)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}
