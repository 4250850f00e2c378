package machine

import (
	"strings"
	"testing"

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
