package metaserver

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// TestWhoIsLeft: what the metaservers that answer tell of the group decides whether there is a
// recovery. This one was in a group of five.
func TestWhoIsLeft(t *testing.T) {
	t.Parallel()
	cluster := securerandom.ID()
	own := httptest.NewServer(nil)
	defer own.Close()
	for _, tc := range []struct {
		name string
		says []admin.Hello
		kind protocol.Kind
		text string
	}{
		{"nobody", nil, 0, ""},
		{"one", []admin.Hello{{Server: "b", Generation: 2}}, 0, ""},
		{"one at two addresses", []admin.Hello{{Server: "b", Generation: 2}, {Server: "b", Generation: 2}}, 0, ""},
		{"one that has come to a later generation", []admin.Hello{{Server: "b", Generation: 3}}, 0, ""},
		{"a majority", []admin.Hello{{Server: "b", Generation: 2}, {Server: "c", Generation: 2}}, protocol.PreconditionFailed, "3 of 5"},
		{"members that this one does not know", []admin.Hello{{Server: "new", Leader: "newer", Generation: 2}}, protocol.PreconditionFailed, "knows a leader"},
		{"a member that lags behind", []admin.Hello{{Server: "b", Leader: "c", Generation: 1}}, protocol.PreconditionFailed, "knows a leader"},
		{"a newcomer without metadata", []admin.Hello{{Server: "new", Leader: "newer"}}, protocol.PreconditionFailed, "knows a leader"},
		{"a group that the cluster has left behind", []admin.Hello{{Server: "old", Leader: "old", Generation: 1}}, 0, ""},
		{"a group that was recovered", []admin.Hello{{Server: "new", Leader: "new", Generation: 3}}, protocol.PreconditionFailed, "--join"},
		{"another cluster", []admin.Hello{{Cluster: securerandom.ID(), Server: "b", Leader: "b", Generation: 3}}, 0, ""},
	} {
		l := loss{survivor: replica.Survivor{Cluster: cluster, ID: "a", Version: protocol.Version{Generation: 2, Counter: 7}}}
		for _, id := range []string{"a", "b", "c", "d", "e"} {
			l.survivor.Members = append(l.survivor.Members, replica.Member{ID: id, Voter: true})
		}
		var cfg Config
		for _, h := range tc.says {
			if h.Cluster.IsZero() {
				h.Cluster = cluster
			}
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(h) }))
			defer s.Close()
			cfg.Join = append(cfg.Join, s.Listener.Addr().String())
		}
		l.askMetaserversOnce(t.Context(), cfg, port{Listener: own.Listener}, nil)
		if err := l.refuseRecovery(true); protocol.KindOf(err) != tc.kind || err != nil && !strings.Contains(err.Error(), tc.text) {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
}

// TestWhatIsLossless has the cases that need no running group.
func TestWhatIsLossless(t *testing.T) {
	two := []replica.Member{{ID: "a", Voter: true}, {ID: "b", Voter: true}}
	for _, tc := range []struct {
		name               string
		undone             bool
		heard, silent      int
		lossless, collects bool
	}{
		{"the other disk is silent", false, 1, 1, true, true},
		{"two blockservers are silent", false, 5, 2, true, false},
		{"no blockserver answers", false, 0, 1, true, false},
		{"the group may still have three voters", true, 2, 0, false, false},
	} {
		l := loss{survivor: replica.Survivor{ID: "a", Members: two, MayBeUndone: tc.undone}, heard: tc.heard, silent: tc.silent}
		if err := l.refuseRecovery(false); (err == nil) != tc.lossless || l.mayCollectGarbage() != tc.collects {
			t.Errorf("%s: collects garbage: %v; %v", tc.name, l.mayCollectGarbage(), err)
		}
	}
}

// TestRecoveryMayMissADemotion: of two voters on two machines, one is about to lose its vote.
func TestRecoveryMayMissADemotion(t *testing.T) {
	own := httptest.NewServer(nil)
	defer own.Close()
	for machine, lossless := range map[string]bool{"host1": true, "": true, "host2": false} {
		l := loss{survivor: replica.Survivor{ID: "a", Members: []replica.Member{{ID: "a", Voter: true}, {ID: "b", Voter: true}}}}
		rows := []*record.MetaMember{{Id: "a", Machine: "host1"}, {Id: "b", Machine: machine}, {Id: "retired", Machine: "host3"}}
		l.askMetaservers(t.Context(), Config{}, port{Listener: own.Listener}, rows)
		if err := l.refuseRecovery(false); (err == nil) != lossless {
			t.Errorf("the other voter is on %q: %v", machine, err)
		}
	}
}

func TestADeadLeaderThatIsStillNamedStopsNoRecovery(t *testing.T) {
	t.Parallel()
	cluster := securerandom.ID()
	var asked atomic.Int32
	own, follower := httptest.NewServer(nil), httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		h := admin.Hello{Cluster: cluster, Server: "c"}
		if asked.Add(1) == 1 {
			h.Leader = "b"
		}
		_ = json.NewEncoder(w).Encode(h)
	}))
	defer own.Close()
	defer follower.Close()
	l := loss{survivor: replica.Survivor{Cluster: cluster, ID: "a", Members: []replica.Member{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c"}}}}
	l.askMetaservers(t.Context(), Config{Join: []string{follower.Listener.Addr().String()}}, port{Listener: own.Listener}, nil)
	if err := l.refuseRecovery(true); err != nil {
		t.Error(err)
	}
}
