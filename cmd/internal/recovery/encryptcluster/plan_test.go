package encryptcluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

// viewOf reads words such as "a:up" for a node and "a:voter" for a metaserver of the machine a. A "+" at the end marks an
// encrypted one, a "!" a node that a conversion has drained, and a "?" one that a new leader has not heard from.
func viewOf(words string) (v view) {
	converted := &pb.LayoutEvent{LayoutVersion: 1, Reason: layoutReason}
	for word := range strings.FieldsSeq(words) {
		zone, state, _ := strings.Cut(strings.TrimRight(word, "+!?"), ":")
		var encryption *pb.FolderEncryption
		if strings.HasSuffix(word, "+") {
			encryption = &pb.FolderEncryption{State: pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED}
		}
		if state == "voter" {
			id := fmt.Sprint("m", len(v.members)+1)
			v.members = append(v.members, &pb.MetaMember{Id: id, ClientAddress: id + ":1", Machine: zone, Voter: true, Encryption: encryption})
			continue
		}
		n := &pb.BlockNode{
			Node: uint32(len(v.nodes) + 1), Address: "host:1", Zone: zone, Reachable: true, Answered: !strings.HasSuffix(word, "?"), Encryption: encryption,
			State: pb.NodeState(pb.NodeState_value["NODE_STATE_"+strings.ToUpper(state)]),
		}
		if v.nodes = append(v.nodes, &pb.NodeInfo{Node: n}); strings.HasSuffix(word, "!") {
			converted.Changes = append(converted.Changes, &pb.NodeChange{Node: n.Node, Kind: pb.NodeChange_DRAIN})
		}
	}
	v.layouts = []*pb.LayoutEvent{converted}
	return v
}

func (s step) String() string {
	var words []string
	for _, c := range s.changes {
		words = append(words, fmt.Sprint(c.Kind, c.Node))
	}
	switch {
	case s.removeNode != 0:
		return fmt.Sprint("remove ", s.removeNode)
	case s.removeMember != "":
		return "remove " + s.removeMember
	case s.waits != "":
		return "wait"
	case s.needs != "":
		return "operator"
	}
	return strings.Join(words, ", ")
}

func TestNext(t *testing.T) {
	for _, c := range []struct{ why, cluster, want string }{
		{"nothing is plain", "a:removed! a:up+ a:voter+", ""},
		{"no new disk", "a:up a:voter", "operator"},
		{"one for one", "a:up a:up a:up a:up+", "DRAIN 1"},
		{"blocks move once", "a:up a:up a:joining+ a:up+", "DRAIN 1, DRAIN 2, ADD 3"},
		{"a disk replaces only one", "a:removed! a:up a:up+", "operator"},
		{"an earlier loss has had no replacement", "a:removed a:up a:up+", "DRAIN 2"},
		{"another zone is no replacement", "a:up b:up+", "operator"},
		{"one zone at a time", "a:up b:up a:up+ b:up+", "DRAIN 1"},
		{"the next zone waits", "a:draining! b:up a:up+ b:up+", "wait"},
		{"the disk may have a metaserver", "a:drained! a:up+ a:voter", "wait"},
		{"that metaserver has no place", "a:drained b:up+ a:voter", "operator"},
		{"a new leader does not know that place yet", "a:drained! a:up? a:voter", "wait"},
		{"a node that may be encrypted is not drained", "a:up? a:up+", "wait"},
		{"the disk has no metaserver", "a:drained! a:up+ a:voter+ b:voter", "remove 1"},
		{"a machine moves its metaserver", "a:removed a:up+ a:voter", "wait"},
		{"three voters stay", ":up+ :voter :voter+ :voter+", "operator"},
		{"five voters stay", ":up+ :voter :voter :voter :voter :voter+", "operator"},
		{"a fourth voter replaces one", ":up+ :voter :voter :voter :voter+", "remove m1"},
		{"a second voter replaces the only one", ":up+ :voter+ :voter", "remove m2"},
		{"three new voters replace all", ":up+ :voter+ :voter+ :voter+ :voter :voter", "remove m4"},
	} {
		if got := viewOf(c.cluster).next().String(); got != c.want {
			t.Errorf("%s: %q leads to %q, not %q", c.why, c.cluster, got, c.want)
		}
	}
}

func TestSuccessorFirst(t *testing.T) {
	const three = "a:drained! a:up+ b:up c:up b:voter c:voter"
	for _, c := range []struct {
		why, cluster string
		change       func(*pb.ClusterStatus)
		want         string
	}{
		{"the old metaserver has left", three, nil, "wait"},
		{"its machine is down", three, func(s *pb.ClusterStatus) { s.Nodes[0].Reachable, s.Nodes[1].Reachable = false, false }, "operator"},
		{"a converted machine is down", "a:removed! a:up+ b:up c:up a:voter+ b:voter c:voter", func(s *pb.ClusterStatus) {
			s.Nodes[1].Reachable, s.Members[0].Silent = false, true
		}, "operator"},
		{"a lost machine was removed", "a:removed! a:removed+ b:up b:up+ b:voter b:voter+", nil, "DRAIN 3"},
		{"its new disk is silent", three, func(s *pb.ClusterStatus) {
			n := s.Nodes[1]
			n.Reachable, n.Answered, n.Encryption.OfMachine = false, false, false
		}, "wait"},
		{"the new one has no vote", three + " a:voter+", func(s *pb.ClusterStatus) { s.Members[2].Voter = false }, "wait"},
		{"it is silent", three + " a:voter+", func(s *pb.ClusterStatus) { s.Members[2].Silent = true }, "wait"},
		{"it has not caught up", three + " a:voter+", func(s *pb.ClusterStatus) { s.RecoveryKey = "KEY" }, "wait"},
		{"it votes", three + " a:voter+", nil, "remove 1"},
		{"a fourth machine has the seat", three + " d:voter", nil, "remove 1"},
		{"a blockserver runs by itself", three, func(s *pb.ClusterStatus) { s.Nodes[1].Encryption.OfMachine = false }, "remove 1"},
		{"a second machine needs no vote", "a:drained! a:up+ a:voter+ b:voter", func(s *pb.ClusterStatus) { s.Members[0].Voter = false }, "remove 1"},
		{"the zone has another name", "r:drained! r:up+ a:voter+", func(s *pb.ClusterStatus) { s.Members[0].ClientAddress = "host:2" }, "remove 1"},
		{"one of two disks votes", "a:removed! a:up+ a:up+ a:voter+", nil, "wait"},
		{"the only disk votes", "a:removed! a:up+ a:voter+", nil, ""},
	} {
		v := viewOf(c.cluster)
		status := &pb.ClusterStatus{Members: v.members}
		for _, n := range v.nodes {
			if status.Nodes = append(status.Nodes, n.Node); !isPlain(n) {
				n.Node.Encryption.OfMachine = true
			}
		}
		if c.change != nil {
			c.change(status)
		}
		v.moving = FindUnfinishedMove(status)
		if got, erase := v.next().String(), (&run{view: v, Config: Config{Progress: func(string) {}}}).releaseLeftovers(); got != c.want || got == "wait" && len(erase) > 0 {
			t.Errorf("%s: the step is %q, not %q; to erase: %v", c.why, got, c.want, erase)
		}
	}
}

func TestForgottenLayoutsFreeNoDisk(t *testing.T) {
	v := viewOf("a:removed a:up a:up+")
	v.layouts[0].LayoutVersion = 20
	if got := v.next(); got.needs == "" {
		t.Errorf("the step is %q", got)
	}
}

func TestALostDiskNeedsNoReplacement(t *testing.T) {
	v := viewOf("a:removed a:up a:up+")
	v.layouts = []*pb.LayoutEvent{{LayoutVersion: 5}, {LayoutVersion: 4}}
	if got := v.next(); len(got.changes) != 1 {
		t.Errorf("the step is %q", got)
	}
}

// TestOnlyMetaserversThatHaveLeftAreErased: the run has asked to remove two, and has got no response.
func TestOnlyMetaserversThatHaveLeftAreErased(t *testing.T) {
	r := run{view: viewOf(":voter :voter+"), members: map[string]string{"m1": "refused:1", "m3": "gone:1"}}
	if got := r.listLeftovers(); len(got) != 1 || got[0].Address != "gone:1" {
		t.Errorf("to erase: %+v", got)
	}
}

func TestWithheldLeftoversAreNamed(t *testing.T) {
	var said string
	r := run{view: viewOf("a:removed! a:up+"), members: map[string]string{"m3": "gone:1"}, folders: map[uint32][]string{1: {"/srv/old"}}}
	r.view.moving, r.Progress = "a", func(line string) { said += line + "\n" }
	if got := r.releaseLeftovers(); len(got) > 0 || strings.Count(said, "do not erase") != 2 || !strings.Contains(said, "gone:1") || !strings.Contains(said, "/srv/old") {
		t.Errorf("to erase: %+v, after:\n%s", got, said)
	}
}
