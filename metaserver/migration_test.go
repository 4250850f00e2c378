package metaserver_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const oldLevel = 5

// makeOldGroup returns a stopped metaserver whose store is at oldLevel. It has the object "old", and the row of the member
// "other", whose admin port responds with what hello returns.
func makeOldGroup(t *testing.T, hello func() admin.Hello) *group {
	host := ownHost()
	cfg := metaserver.Config{
		Dir:          filepath.Join(t.TempDir(), "meta"),
		ClientListen: host + ":0", RaftListen: host + ":0", AdminListen: host + ":0",
		Logger: servers.Logger(t), Replica: quickReplicaConfig(), Zone: "east",
		Timing: dispatch.Timing{LevelTick: 10 * time.Millisecond},
	}
	g := &group{t: t, configs: []metaserver.Config{cfg}, client: rpc.NewClient(rpc.ClientConfig{Timeout: generous})}
	var cluster atomic.Pointer[protocol.ID]
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		h := hello()
		h.Cluster = *cluster.Load()
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(h)
	}))
	t.Cleanup(other.Close)
	id, err := metaserver.MakeOldFolder(t.Context(), cfg, oldLevel,
		admin.PutMemberCommand(admin.Member{
			ID: "other", ClientAddress: host + ":1", RaftAddress: host + ":2", AdminAddress: other.Listener.Addr().String(), FeatureLevel: oldLevel,
		}),
		&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{Bucket: "bucket", Name: "old"}}})
	if err != nil {
		t.Fatal(err)
	}
	cluster.Store(&id)
	t.Cleanup(g.close)
	return g
}

func expectOldFormat(t *testing.T, dir string) {
	t.Helper()
	if format, err := metaserver.ReadFormat(dir); err != nil || format != oldLevel {
		t.Errorf("the folder has format %d: %v", format, err)
	}
}

func TestNoMigrationBesideAnOldMember(t *testing.T) {
	t.Parallel()
	g := makeOldGroup(t, func() admin.Hello { return admin.Hello{FeatureLevel: oldLevel} })
	g.wantRefusedStart(g.configs[0], protocol.Unsupported, "Stop all servers")
	expectOldFormat(t, g.configs[0].Dir)
}

func TestACanceledStartBeginsNoMigration(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	g := makeOldGroup(t, func() admin.Hello {
		cancel()
		return admin.Hello{FeatureLevel: oldLevel, SupportedLevel: state.FeatureLevel}
	})
	if s, err := metaserver.Start(ctx, g.configs[0]); err == nil {
		g.servers = append(g.servers, s)
		t.Error("the server has started")
	}
	expectOldFormat(t, g.configs[0].Dir)
}

func TestMigrationWaitsUntilAMemberIsRemoved(t *testing.T) {
	t.Parallel()
	g := makeOldGroup(t, func() admin.Hello { return admin.Hello{FeatureLevel: oldLevel, SupportedLevel: state.FeatureLevel} })
	g.start(0)
	g.waitReady() // Its row lacks the zone and the access flags.
	wait.Until(t, "the finding names only the other member", func() bool {
		var found pb.FindingsAnswer
		g.mustCall(protocol.PathFindings, &pb.FindingsRequest{}, &found)
		at := slices.IndexFunc(found.GetFindings(), advice.MigrationWaits.Is)
		return at >= 0 && strings.Contains(found.Findings[at].String(), "has not started on metaserver other")
	})
	if u := g.status().GetUpgrade(); u.GetState() != pb.Upgrade_MIGRATING {
		t.Errorf("the upgrade is %v", u)
	}
	g.expectRefusal(protocol.PathSessionOpen, &pb.SessionOpenRequest{}, "once it is migrated")
	if _, err := g.lookupAtLeader("old"); err != nil {
		t.Errorf("a read fails: %v", err)
	}

	g.mustCall(protocol.PathMemberRemove, &pb.MemberRemoveRequest{Id: "other"}, &pb.MemberRemoveAnswer{})
	g.put("new")
	if s := g.status(); s.GetFeatureLevel() != featurelevel.Floor || s.GetUpgrade().GetState() != pb.Upgrade_PENDING {
		t.Errorf("the level is %d, and the upgrade %v", s.GetFeatureLevel(), s.GetUpgrade())
	}
	wait.Until(t, "the server has announced its zone", func() bool { return g.status().GetMembers()[0].GetZone() == "east" })
}

func TestAnOldBlockserverCountsAsDown(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	n := g.registerNode()
	n.level.Store(featurelevel.Floor - 1)
	wait.Until(t, "the node is down because of its release", func() bool {
		seen := g.status().GetNodes()[0]
		return !seen.GetReachable() && strings.Contains(seen.GetWhySilent(), "a release before "+featurelevel.FloorRelease)
	})
	n.level.Store(featurelevel.Floor)
	wait.Until(t, "the node is up", func() bool { return g.status().GetNodes()[0].GetReachable() })
}
