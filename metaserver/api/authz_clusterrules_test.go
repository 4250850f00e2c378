package api

import (
	"testing"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAClientWithoutKeyWaitsForAllFlags(t *testing.T) {
	type step struct {
		member string
		flags  *pb.AccessFlags
		want   protocol.Kind
	}
	none, requiresKeys := &pb.AccessFlags{}, &pb.AccessFlags{RequireKeys: pb.AccessFlags_ON}
	for name, steps := range map[string][]step{
		"nobody requires keys": {{"b", nil, protocol.Unavailable}, {"a", none, protocol.Unavailable}, {"b", none, 0}},
		"the last one does":    {{"b", nil, protocol.Unavailable}, {"a", none, protocol.Unavailable}, {"b", requiresKeys, protocol.Unauthorized}},
		"the first one does":   {{"b", nil, protocol.Unavailable}, {"a", requiresKeys, protocol.Unauthorized}},
		"one is still joining": {{"c", nil, protocol.Unavailable}, {"b", none, protocol.Unavailable}, {"a", none, 0}},
		"its own row is late":  {{"b", none, protocol.Unavailable}, {"a", none, 0}},
	} {
		a, log := startAtLevel(t, featurelevel.Floor, 0)
		for i, s := range steps {
			log.mustApply(t, &record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: &record.MetaMember{
				Id: s.member, ClientAddress: "h:1", RaftAddress: "h:2", AdminAddress: "h:3", FeatureLevel: featurelevel.Floor, AccessFlags: s.flags,
			}}}})
			if err := a.admitWithoutKey(t.Context()); protocol.KindOf(err) != s.want {
				t.Errorf("%s, step %d: %v, want %v", name, i, err, s.want)
			}
		}
	}
}
