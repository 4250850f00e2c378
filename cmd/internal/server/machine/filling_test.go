package machine

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// parseMembers reads members such as "a1 a2- b1!". The letter is the machine; - marks a non-voter, and ! a silent one.
func parseMembers(text string) (members []*pb.MetaMember) {
	for word := range strings.FieldsSeq(text) {
		members = append(members, &pb.MetaMember{
			Id: word[:2], Machine: word[:1], Voter: !strings.Contains(word, "-"), Silent: strings.Contains(word, "!"),
		})
	}
	return members
}

func TestFillingWaitsUntilThreeMachinesVote(t *testing.T) {
	for members, want := range map[string]bool{
		"a1 a2 b1-": false, "a1 b1- c1-": true, "a1 b1 c1-": true, "a1 a2 b1 c1": true, "a1 b1 c1": false,
		"a1 b1! c1": false, "a1 b1- c1-!": false, "a1 b1 c1 d1-": false,
	} {
		if got := lacksSpreadVotes(parseMembers(members)); got != want {
			t.Errorf("%s: %t", members, got)
		}
	}
}

// openPeer returns the filled machine "a", whose disks are the nodes 4 and 5, and the status of its cluster. Nothing runs.
func openPeer(t *testing.T) (*Machine, *pb.ClusterStatus) {
	t.Helper()
	m, err := Open(Config{
		Disks: []store.Dir{{Path: t.TempDir()}, {Path: t.TempDir()}}, BasePort: ports.DefaultBase, Format: true, Zone: "a",
		Listen: "127.0.0.1", Peers: []string{"127.0.0.1", "127.0.0.2"}, ClusterSecret: "0123456789abcdefghijklmnopqrstuvwxyz",
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Close)
	m.disks.Amend(func(r *disks.Record) { r.Disks[0].Node, r.Disks[1].Node, r.IsFilling = 4, 5, false })
	return m, &pb.ClusterStatus{Nodes: []*pb.BlockNode{
		{Node: 1, Zone: "b"}, {Node: 4, Zone: "a", Address: m.cfg.address(ports.Block(0))}, {Node: 5, Zone: "a", Address: m.cfg.address(ports.Block(1))},
	}}
}

// expectHeldBack checks the reason that CheckRedundancy gives; "" means that it succeeds.
func expectHeldBack(t *testing.T, m *Machine, why string) {
	t.Helper()
	if err := m.CheckRedundancy(t.Context()); (err == nil) != (why == "") || err != nil && !strings.Contains(err.Error(), why) {
		t.Errorf("want %q, got %v", why, err)
	}
}

func TestAFailedOrForgottenDiskHoldsBackEvictions(t *testing.T) {
	m, _ := openPeer(t)
	expectHeldBack(t, m, "")
	id := m.disks.Record().Disks[1].ID
	m.noteTrouble(part{id, roleBlock}, protocol.Errorf(protocol.Disk, "it is unplugged"))
	expectHeldBack(t, m, "has failed")
	if err := m.releaseDisks([]string{id}); err != nil {
		t.Fatal(err)
	}
	expectHeldBack(t, m, "waits for its copies")
}

func TestTheOnlyMachineHoldsNothingBack(t *testing.T) {
	m, status := openPeer(t)
	m.noteTrouble(part{m.disks.Record().Disks[1].ID, roleBlock}, protocol.Errorf(protocol.Disk, "it is unplugged"))
	m.noteOtherNodes(status)
	expectHeldBack(t, m, "has failed")
	status.Nodes = status.Nodes[1:]
	m.noteOtherNodes(status)
	expectHeldBack(t, m, "")
}

func TestAStopWaitsForNoDrainedMachine(t *testing.T) {
	m, status := openPeer(t)
	status.Nodes[0].Address = "b:7420"
	status.Nodes = append(status.Nodes, &pb.BlockNode{Node: 2, Zone: "c", Address: "c:7420", State: pb.NodeState_NODE_STATE_DRAINED},
		&pb.BlockNode{Node: 3, Zone: "b", Address: "b:7421"})
	m.noteOtherNodes(status)
	if got := strings.Join(m.ListOtherHosts(), " "); got != "b" {
		t.Errorf("the other hosts are %q", got)
	}
}

func TestAMachineThatItsOnlyPeerDoesNotKnowHoldsBackEvictions(t *testing.T) {
	m, _ := openPeer(t)
	for peers, why := range map[string]string{"": "", "127.0.0.1": "", "127.0.0.2": "second cluster", "127.0.0.2 127.0.0.3": ""} {
		m.cfg.Peers = strings.Fields(peers)
		expectHeldBack(t, m, why)
	}
}

func TestFillingResumesAfterARollback(t *testing.T) {
	m, status := openPeer(t)
	resume := func(why string) {
		t.Helper()
		if err := m.resumeFilling(status); err != nil {
			t.Fatal(err)
		}
		expectHeldBack(t, m, why)
	}
	resume("")
	status.Nodes = append(status.Nodes, &pb.BlockNode{Node: 2, Zone: "a", Address: m.cfg.address(ports.Block(0))})
	resume("waits for its copies")
}
