package machine

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestRetiringKeepsTheQuorum(t *testing.T) {
	voter := func(id string) *pb.MetaMember { return &pb.MetaMember{Id: id, Machine: "a", Voter: true} }
	for name, c := range map[string]struct {
		members []*pb.MetaMember
		want    string
	}{
		"replaced":          {[]*pb.MetaMember{voter("ssd"), voter("h1"), {Id: "x", Machine: "b"}}, "h1"},
		"the mirror votes":  {[]*pb.MetaMember{voter("ssd"), voter("h1"), {Id: "x", Machine: "b", Voter: true}}, "h1"},
		"no vote yet":       {[]*pb.MetaMember{{Id: "ssd", Machine: "a"}, voter("h1"), voter("h2")}, ""},
		"a voter is gone":   {[]*pb.MetaMember{voter("ssd"), voter("h1"), voter("gone")}, ""},
		"a voter is silent": {[]*pb.MetaMember{voter("ssd"), voter("h1"), {Id: "h2", Machine: "a", Voter: true, Silent: true}}, ""},
		"no port is free":   {[]*pb.MetaMember{voter("h1"), voter("h2"), voter("h3")}, "h1"},
		"three machines":    {[]*pb.MetaMember{voter("ssd"), voter("h1"), {Id: "x", Machine: "b"}, {Id: "y", Machine: "c"}}, ""},
	} {
		status := &pb.ClusterStatus{Members: c.members, Mirror: &pb.MirrorStatus{Member: "x"}}
		if got := chooseMisplaced(status, []string{"ssd"}, []string{"h1", "h2", "h3"}, true); got != c.want {
			t.Errorf("%s: %q retires, not %q", name, got, c.want)
		}
	}
}
