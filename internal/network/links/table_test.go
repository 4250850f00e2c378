package links

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestCountElectors(t *testing.T) {
	for _, c := range []struct {
		link *pb.Link
		want int
	}{
		{&pb.Link{Member: "b", Address: "b:raft", State: pb.Link_BROKEN}, 1},
		{&pb.Link{Member: "b", Address: "b:client", State: pb.Link_BROKEN}, 1},
		{&pb.Link{Member: "b", Address: "b:admin", State: pb.Link_BROKEN}, 2},
		{&pb.Link{Member: "b", Address: "b:raft", State: pb.Link_SLOW}, 2},
		{&pb.Link{Member: "c", Address: "c:raft", State: pb.Link_BROKEN}, 2},
	} {
		voters := []*pb.MetaMember{{Id: "a", BadLinks: []*pb.Link{c.link}}, {Id: "b", AdminAddress: "b:admin"}}
		if got := CountElectors(voters, IsBroken); got != c.want {
			t.Errorf("with the link %v, there are %d", c.link, got)
		}
		if got := CountElectors(append(voters, &pb.MetaMember{Id: "d"}), IsBroken); got != 3 {
			t.Errorf("with the link %v and a third voter, there are %d", c.link, got)
		}
	}
}
