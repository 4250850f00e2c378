package backup_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/backup/backupparts"
	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// refuseOrders restarts the node behind a proxy, which fails the orders about some blocks.
func (s *site) refuseOrders(blocks *atomic.Pointer[[]protocol.Hash]) (end func()) {
	address := s.node.Addr()
	servers.Close(s.t, s.node)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	forward.Transport = &http.Transport{DisableKeepAlives: true, DisableCompression: true}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		isNamed := func(h protocol.Hash) bool { return bytes.Contains(body, h[:]) }
		if r.URL.Path == protocol.PathOrders && slices.ContainsFunc(*blocks.Load(), isNamed) {
			http.Error(w, "refused by the test", http.StatusServiceUnavailable)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		forward.ServeHTTP(w, r)
	}))
	var err error
	s.node, err = blockserver.Start(s.t.Context(), blockserver.Config{
		Listen: address, Advertise: proxy.Listener.Addr().String(), Metaservers: []string{s.address},
		Data: []store.Dir{{Path: filepath.Join(s.dir, "block")}}, Logger: servers.Logger(s.t),
	})
	s.must(err)
	<-s.node.Ready()
	waitForNode(s.t, s.meta)
	return proxy.Close
}

// TestBackupsGoOnWithoutAConfirmedLoss: the orders to verify fail, so the log keeps counting the damaged copy.
func TestBackupsGoOnWithoutAConfirmedLoss(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	var refused atomic.Pointer[[]protocol.Hash]
	refused.Store(new([]protocol.Hash))
	defer s.refuseOrders(&refused)()
	defer s.stop()
	s.putSmall("a", flushedObjects)
	s.backUp()
	var damaged []protocol.Hash
	for _, name := range []string{s.listCurrentTables()[0], fmt.Sprint("backup-", s.lastBackup().Slot)} {
		h := protocol.Hash(s.listOwn(name)[name].GetBlocks().GetHashes())
		s.rot(h)
		damaged = append(damaged, h)
	}
	refused.Store(&damaged)
	for range 2 {
		s.backUp()
		s.wantInNewestBackup("a0")
	}
	stat, err := s.c.StatBlock(t.Context(), damaged[0])
	if err != nil || len(stat.Copies) != 1 {
		t.Errorf("the loss was confirmed: %+v, %v", stat, err)
	}
	if _, err := s.c.GetBlock(t.Context(), damaged[0]); err == nil {
		t.Error("the block was healed, so no backup had to avoid it")
	}
}

func TestARequestEndsALongReadBack(t *testing.T) {
	t.Parallel()
	s := &site{t: t, dir: t.TempDir()}
	s.meta = servers.StartMeta(t, metaserver.Config{
		Dir: s.dir, Bootstrap: true, Redundancy: 1, Quorum: 1, BackupEvery: time.Hour, Beside: func(ctx context.Context, _ *metaserver.Server) { <-ctx.Done() },
	})
	s.node = servers.StartBlock(t, s.meta, store.Dir{Path: t.TempDir()})
	s.c = openClient(t, s.meta.ClientAddr())
	defer s.stop()
	waitForNode(t, s.meta)
	mayReadOn := backup.BeginReadBack(s.meta)
	if !mayReadOn() {
		t.Fatal("it ends although nobody waits")
	}
	s.ask(protocol.PathWorkBackup, &pb.WorkBackupRequest{}, &pb.WorkBackupAnswer{})
	if mayReadOn() {
		t.Error("it goes on although an operator waits")
	}
}

// TestTheLastCopiesOfBackupsAreACost, and are named as backups.
func TestTheLastCopiesOfBackupsAreACost(t *testing.T) {
	t.Parallel()
	s := &site{t: t, dir: t.TempDir()}
	cfg := metaserver.Config{Dir: filepath.Join(s.dir, "meta"), Bootstrap: true, BackupEvery: 1000 * time.Hour}
	cfg.Timing.PingEvery = 50 * time.Millisecond
	s.start(cfg)
	s.backUp()
	count, err := damage.CountAll(damage.Objects(t.Context(), s.c, damage.Query{Without: []uint32{1}}))
	s.must(err)
	if cost := count.Cost("That"); !strings.Contains(cost, "damages no object") || !strings.Contains(cost, "damages the backups") {
		t.Errorf("the cost is %q", cost)
	}
	servers.Close(t, s.node)
	wait.Until(t, "the finding to name the backups", func() bool {
		found, err := admin.New(s.c).Findings(t.Context(), false)
		return err == nil && strings.Contains(found.String(), "only the backups of the metadata need them")
	})
	count, err = damage.CountAll(damage.Objects(t.Context(), s.c, damage.Query{Unreachable: true}))
	if err != nil || count.UnreachableBackups == 0 || count.Unreachable.Total() > 0 {
		t.Errorf("unreachable: %+v, %v", count, err)
	}
	s.must(s.c.Close())
	servers.Close(t, s.meta)
}

// TestTheSourceDecidesAboutItsTables: neither the leader's smaller table nor its files that do not fit replace them.
func TestTheSourceDecidesAboutItsTables(t *testing.T) {
	tier.Need(t, tier.Full)
	g := newGroup(t)
	defer g.stop()
	g.makeLeader(0)
	g.putSmall("a", 2*flushedObjects)
	g.backUp()
	g.makeLeader(1)
	for excess, want := range map[uint64]bool{1 << 20: false, 1 << 30: true} {
		if got := backup.HasShrunkToNothing(t.Context(), g.meta, g.lastBackup(), excess); got != want {
			t.Errorf("with %d bytes more than the slack, the backups are replaced: %t", excess, got)
		}
	}

	servers.Close(t, g.node)
	var err error
	g.node, err = blockserver.Start(t.Context(), blockserver.Config{
		Listen: "127.0.0.1:0", Metaservers: []string{g.meta.ClientAddr()}, Logger: servers.Logger(t),
		Data: []store.Dir{{Path: filepath.Join(g.dir, "block"), Capacity: 10 << 20}},
	})
	g.must(err)
	<-g.node.Ready()
	wait.Until(t, "the leader to know the smaller disk", func() bool {
		found, err := admin.New(g.c).Findings(t.Context(), false)
		fit := backupparts.FindFit(found.GetFreeSpace(), g.status().GetRedundancy())
		return err == nil && fit != nil && fit.GetBytes() < 10<<20 && !g.status().GetNodes()[0].GetSuspect()
	})
	g.backUp()
	before := g.listCurrentTables()
	g.stopMember(0)
	q, ans := &pb.WorkBackupRequest{}, &pb.WorkBackupAnswer{}
	wait.Until(t, "the backup to fail", func() bool {
		g.ask(protocol.PathWorkBackup, q, ans)
		q.Asked = ans.GetAsked()
		return ans.GetFailure() != ""
	})
	if now := g.listCurrentTables(); !slices.Equal(now, before) || !strings.Contains(ans.GetFailure(), "does not fit") {
		t.Errorf("after %q, the current tables are %q instead of %q", ans.GetFailure(), now, before)
	}
}
