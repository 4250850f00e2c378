//go:build scenarios

package admission

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestIsLocal(t *testing.T) {
	for addr, want := range map[string]bool{
		"127.0.0.1:1": true, "127.9.9.9:1": true, "[::1]:1": true, "[::ffff:127.0.0.1]:1": true, "localhost:1": true, "LocalHost.:1": true,
		"0.0.0.0:1": true, "[::]:1": true, "10.0.0.1:1": false, "node-1:1": false, "localhost.example:1": false, "[fd00::1]:1": false,
	} {
		if got := isLocal(addr); got != want {
			t.Errorf("%s: %v", addr, got)
		}
	}
}

// TestAddressThatOthersCannotReach: a node that advertises a loopback address is refused if
// the cluster has a server on another machine. The error names the flag to use.
func TestAddressThatOthersCannotReach(t *testing.T) {
	rows := table.NewMemory()
	m, err := state.Open(rows)
	if err != nil {
		t.Fatal(err)
	}
	index := uint64(0)
	apply := func(c *record.Command) {
		t.Helper()
		data, err := (&record.Entry{Commands: []*record.Command{c}}).MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		index++
		if res, err := m.Apply(index, 1, data); err != nil || res[0].Kind != 0 {
			t.Fatal(res, err)
		}
	}
	id := func(b byte) []byte { return append(make([]byte, 15), b) }
	register := func(node byte, addr string) *pb.RegisterRequest {
		return &pb.RegisterRequest{Identity: id(node), Start: id(node), Address: addr, Disks: []*pb.DiskInfo{{Disk: id(node)}}}
	}
	apply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{Cluster: id(9), Settings: &record.Settings{Redundancy: 1, Quorum: 1}}}})
	caller := netip.MustParseAddr("10.0.0.9")
	judge := func(q *pb.RegisterRequest, refused bool) {
		t.Helper()
		err := CheckReachable(rows.View(), q, caller)
		if (protocol.KindOf(err) == protocol.InvalidArgument) != refused || refused && !strings.Contains(err.Error(), "--advertise") {
			t.Errorf("%s: %v", q.Address, err)
		}
	}
	one, two := register(1, "127.0.0.1:7420"), register(2, "127.0.0.1:7421")
	judge(one, false)
	apply(&record.Command{Body: &record.Command_Register{Register: one}})
	judge(two, false) // all servers are on one machine
	apply(&record.Command{Body: &record.Command_Register{Register: register(3, "10.0.0.3:7420")}})
	judge(two, true)
	caller = netip.MustParseAddr("10.0.0.3")
	judge(two, false) // the other server is on the caller's machine
	caller = netip.MustParseAddr("127.0.0.1")
	judge(two, true) // this machine does not have that address
	caller = netip.Addr{}
	judge(two, true)
	judge(register(4, "10.0.0.4:7420"), false)
	judge(one, false) // it was registered with that address before
	judge(register(1, "127.0.0.1:9999"), true)
	judge(register(3, "127.0.0.1:7420"), false) // the only other server is on loopback too
}
