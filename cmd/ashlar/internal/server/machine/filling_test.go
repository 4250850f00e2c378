package machine

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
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

func TestMaintenanceKeepsTheQuorum(t *testing.T) {
	own := []entry{{Meta: metaEntry{ID: "a1"}}, {Meta: metaEntry{ID: "a2"}}}
	for members, want := range map[string]bool{"a1 b1 c1": true, "a1 b1 c1!": false, "a1 b1-": false, "a1- b1": true, "a1 a2 b1 c1": false} {
		if got := hasQuorumWithout(parseMembers(members), own); got != want {
			t.Errorf("%s: %t", members, got)
		}
	}
}

func TestADiskThatReturnsChangesRolesWithItsSuccessor(t *testing.T) {
	for path, swaps := range map[string]bool{"/a": true, "/elsewhere": false} {
		r := record{Disks: []entry{{ID: "old", Path: "/a", HasSuccessor: true}, {ID: "other", Path: "/b"}, {ID: "new", Path: "/a"}}}
		if got := r.findNamed("/a").ID; got != "old" {
			t.Errorf("`disk forget` would give up %s", got)
		}
		r.noteFound(folder{path: path, marker: &marker{Disk: "old"}})
		if r.Disks[0].HasSuccessor || r.Disks[1].HasSuccessor || r.Disks[2].HasSuccessor != swaps || r.IsFilling != swaps {
			t.Errorf("at %s: %+v", path, r)
		}
	}
}

// openPeer returns the filled machine "a", whose disks are the nodes 4 and 5, and the status of its cluster. Nothing runs.
func openPeer(t *testing.T) (*Machine, *pb.ClusterStatus) {
	t.Helper()
	m, err := Open(Config{
		Disks: []store.Dir{{Path: t.TempDir()}, {Path: t.TempDir()}}, BasePort: DefaultBasePort, Format: true, Zone: "a",
		Listen: "127.0.0.1", Peers: []string{"127.0.0.1", "127.0.0.2"}, ClusterSecret: "0123456789abcdefghijklmnopqrstuvwxyz",
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Close)
	m.record.Disks[0].Node, m.record.Disks[1].Node, m.record.IsFilling = 4, 5, false
	return m, &pb.ClusterStatus{Nodes: []*pb.BlockNode{
		{Node: 1, Zone: "b"}, {Node: 4, Zone: "a", Address: m.cfg.address(blockPort(0))}, {Node: 5, Zone: "a", Address: m.cfg.address(blockPort(1))},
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
	id := m.record.Disks[1].ID
	m.noteTrouble(part{id, roleBlock}, protocol.Errorf(protocol.Disk, "it is unplugged"))
	expectHeldBack(t, m, "has failed")
	if err := m.releaseDisks([]string{id}); err != nil {
		t.Fatal(err)
	}
	expectHeldBack(t, m, "waits for its copies")
}

func TestAMachineThatItsOnlyPeerDoesNotKnowHoldsBackEvictions(t *testing.T) {
	m, _ := openPeer(t)
	for peers, why := range map[string]string{"": "", "127.0.0.1": "", "127.0.0.2": "second cluster", "127.0.0.2 127.0.0.3": ""} {
		m.cfg.Peers = strings.Fields(peers)
		expectHeldBack(t, m, why)
	}
}

func TestFillingResumesAfterARollback(t *testing.T) {
	for name, c := range map[string]struct {
		isListed bool
		slot     int
		why      string
	}{
		"all disks are new":          {why: "waits for its copies"},
		"one disk is new":            {isListed: true, why: "waits for its copies"},
		"a disk was added beside it": {isListed: true, slot: 2, why: "is missing"},
	} {
		t.Run(name, func(t *testing.T) {
			m, status := openPeer(t)
			resume := func(why string) {
				t.Helper()
				if err := m.resumeSuccession(status); err != nil {
					t.Fatal(err)
				}
				expectHeldBack(t, m, why)
			}
			resume("")
			status.Nodes = append(status.Nodes, &pb.BlockNode{Node: 2, Zone: "a", Address: m.cfg.address(blockPort(c.slot))})
			if c.isListed {
				m.record.Disks = append(m.record.Disks, entry{ID: "old", Path: m.record.Disks[0].Path, Slot: 2, Node: 2})
			}
			resume(c.why)
		})
	}
}
