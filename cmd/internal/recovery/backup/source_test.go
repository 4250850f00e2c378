package backup_test

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// group is a site with three metaservers. site.meta is the leader.
type group struct {
	*site
	configs [3]metaserver.Config
	members [3]*metaserver.Server
}

func newGroup(t *testing.T) *group {
	t.Parallel()
	g := &group{site: &site{t: t, dir: t.TempDir()}}
	const free, every = "127.0.0.1:0", 1000 * time.Hour
	shared := replica.InOneProcess()
	// With this cache, Pebble does not flush a test's objects by itself. Several flushes would start a compaction, which
	// might replace the files with their contents just after a backup has stored them.
	shared.CacheBytes = 64 << 20
	var endpoints []string
	for i := range g.configs {
		logger := servers.Logger(t).With("member", i)
		g.configs[i] = metaserver.Config{
			Dir: filepath.Join(g.dir, fmt.Sprint("meta", i)), ClientListen: free, RaftListen: free, AdminListen: free, Bootstrap: i == 0,
			Redundancy: 1, Quorum: 1, BackupEvery: every, Replica: shared, Logger: logger,
			Beside: func(ctx context.Context, m *metaserver.Server) { backup.Run(ctx, m, every, logger) },
		}
		g.configs[i].Timing.PingEvery = 50 * time.Millisecond
		if i > 0 {
			g.configs[i].Join = []string{g.members[0].AdminAddr()}
		}
		g.startMember(i)
		endpoints = append(endpoints, g.members[i].ClientAddr())
	}
	var err error
	g.node, err = blockserver.Start(t.Context(), blockserver.Config{
		Listen: free, Metaservers: endpoints, Data: []store.Dir{{Path: filepath.Join(g.dir, "block")}}, Logger: servers.Logger(t),
	})
	g.must(err)
	<-g.node.Ready()
	g.c, err = client.Open(t.Context(), client.Config{Endpoints: endpoints})
	g.must(err)
	g.findLeader()
	return g
}

func (g *group) startMember(i int) {
	m, err := metaserver.Start(g.t.Context(), g.configs[i])
	g.must(err)
	<-m.Ready()
	g.members[i] = m
}

func (g *group) stopMember(i int) {
	servers.Close(g.t, g.members[i])
	g.members[i] = nil
}

func (g *group) stop() {
	g.must(g.c.Close())
	servers.Close(g.t, g.node)
	for i, m := range g.members {
		if m != nil {
			g.stopMember(i)
		}
	}
}

func (g *group) findLeader() (at int) {
	wait.Until(g.t, "a leader", func() bool {
		at = slices.IndexFunc(g.members[:], func(m *metaserver.Server) bool { return m != nil && m.IsLeader() })
		return at >= 0
	})
	g.meta = g.members[at]
	waitForNode(g.t, g.meta)
	return at
}

func (g *group) makeLeader(i int) {
	wait.Until(g.t, "the other member to lead", func() bool {
		_, _ = admin.New(g.c).TransferLeadership(g.t.Context(), g.members[i].ID())
		return g.members[i].IsLeader()
	})
	g.findLeader()
}

func (g *group) wantAllTablesFrom(member string) {
	g.t.Helper()
	for name, o := range g.listOwn("table/") {
		if !slices.ContainsFunc(o.GetUserMetadata(), func(m *pb.Meta) bool { return m.GetValue() == member }) {
			g.t.Errorf("%s is from another member: %v", name, o.GetUserMetadata())
		}
	}
}

// TestAnElectionStoresNoTableAgain. Only the loss of the member with the stored files does, and only once.
func TestAnElectionStoresNoTableAgain(t *testing.T) {
	tier.Need(t, tier.Full)
	g := newGroup(t)
	defer g.stop()
	g.makeLeader(0)
	g.putSmall("a", flushedObjects)
	g.backUp()
	wantTables := func(when string, want []string) {
		t.Helper()
		// Pebble may compact the one small file that has the other rows, at any time.
		now := g.listCurrentTables()
		added := slices.DeleteFunc(slices.Clone(now), func(name string) bool { return slices.Contains(want, name) })
		isStoredAgain := func(name string) bool { return len(added) > 0 && path.Dir(name) == path.Dir(added[0]) }
		if len(added) > 1 || len(now) < 3 || slices.ContainsFunc(want, isStoredAgain) {
			t.Fatalf("%s, the backup has the tables %q instead of %q", when, now, want)
		}
	}
	first := g.listCurrentTables()
	for i := 1; i < len(g.members); i++ {
		g.makeLeader(i)
		g.must(g.put("file", byte(i)))
		g.backUp()
		wantTables("after an election", first)
		g.wantInNewestBackup("file")
	}
	g.putSmall("b", flushedObjects)
	g.backUp()
	g.wantInNewestBackup("a0", "b0")
	g.wantAllTablesFrom(g.members[0].ID())

	g.stopMember(0)
	g.must(g.put("without", 0))
	g.backUp()
	g.wantInNewestBackup("a0", "b0", "without")
	second := g.listCurrentTables()
	g.startMember(0)
	g.makeLeader(0)
	g.backUp()
	wantTables("after the first member's return", second)
	g.wantWholeBackups(3)
}

// TestABackupWaitsForAMemberThatRestarts instead of storing the new leader's files.
func TestABackupWaitsForAMemberThatRestarts(t *testing.T) {
	tier.Need(t, tier.Full)
	g := newGroup(t)
	defer g.stop()
	g.makeLeader(0)
	g.putSmall("a", flushedObjects)
	g.backUp()
	id := g.members[0].ID()
	g.stopMember(0)
	g.findLeader()
	g.must(g.put("file", 1))
	asked := &pb.WorkBackupAnswer{}
	g.ask(protocol.PathWorkBackup, &pb.WorkBackupRequest{}, asked)
	wait.Until(t, "the backup to begin", func() bool {
		pin, err := g.meta.Backups().Pin(t.Context())
		return err == nil && pin.GetVersion().GetCounter() > asked.GetAsked().GetCounter()
	})
	g.startMember(0)
	g.backUp()
	g.wantInNewestBackup("a0", "file")
	g.wantAllTablesFrom(id)
}
