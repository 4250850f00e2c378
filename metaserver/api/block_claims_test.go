package api

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/protocol"
)

// TestUnsealedClaims: only a node that says so itself may leave out the seal. Before the leader knows, the
// client waits.
func TestUnsealedClaims(t *testing.T) {
	for _, c := range []struct {
		what     string
		leader   string
		seen     dispatch.Sighting
		believed bool
		kind     protocol.Kind
	}{
		{"a node that requires no passes yet", "me", dispatch.Sighting{Known: true, Reachable: true}, true, 0},
		{"a node that seals", "me", dispatch.Sighting{Known: true, Reachable: true, SealsClaims: true}, false, 0},
		{"not heard from yet", "me", dispatch.Sighting{Reachable: true}, false, protocol.Unavailable},
		{"silent", "me", dispatch.Sighting{}, false, 0},
		{"silent since it did not seal", "me", dispatch.Sighting{Known: true}, false, 0},
		{"asked by a follower", "other", dispatch.Sighting{Known: true}, false, protocol.NotLeader},
	} {
		a := New(Config{
			Log: &notebook{}, Self: "me", Group: func() Group { return Group{Leader: c.leader} }, Metrics: NewMetrics(prometheus.NewRegistry()),
			Observed: func(protocol.NodeID) dispatch.Sighting { return c.seen },
		})
		believed, err := a.believesUnsealed(7)
		if believed != c.believed || c.kind == 0 && err != nil || c.kind != 0 && protocol.KindOf(err) != c.kind {
			t.Errorf("%s: believed %v, %v", c.what, believed, err)
		}
	}
}
