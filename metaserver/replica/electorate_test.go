package replica

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/protocol"
)

// TestElectorate: only voters are asked whether a leader still leads. A leader that reaches
// only a member without a vote has no majority.
func TestElectorate(t *testing.T) {
	servers := []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "watching", Suffrage: raft.Nonvoter}}
	others, need, err := otherVoters(servers, "a")
	if err != nil || need != 1 || !slices.Equal(others, servers[1:3]) {
		t.Errorf("asks %v for %d answers, error %v", others, need, err)
	}
	if _, _, err := otherVoters(servers, "watching"); protocol.KindOf(err) != protocol.NotLeader {
		t.Errorf("a member without a vote: %v", err)
	}
}
