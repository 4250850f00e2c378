package backup_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// site is a cluster of one metaserver and one blockserver. It makes a backup only when something asks for one.
type site struct {
	t        *testing.T
	dir      string
	capacity uint64
	// period, unless it is 0, replaces the day in which backups are read back.
	period  time.Duration
	address string
	meta    *metaserver.Server
	node    *blockserver.Server
	c       *client.Client
}

func newSite(t *testing.T) *site {
	t.Parallel()
	s := &site{t: t, dir: t.TempDir()}
	s.start(metaserver.Config{Dir: filepath.Join(s.dir, "meta"), Bootstrap: true, BackupEvery: 1000 * time.Hour})
	return s
}

func (s *site) start(cfg metaserver.Config) {
	cfg.ClientListen, cfg.Redundancy, cfg.Quorum = s.address, 1, 1
	if cfg.BackupEvery > 0 && cfg.Beside == nil {
		cfg.Beside = func(ctx context.Context, m *metaserver.Server) {
			backup.RunWithPeriod(ctx, m, cfg.BackupEvery, cmp.Or(s.period, 24*time.Hour), servers.Logger(s.t))
		}
	}
	s.meta = servers.StartMeta(s.t, cfg)
	s.address = s.meta.ClientAddr()
	s.node = servers.StartBlock(s.t, s.meta, store.Dir{Path: filepath.Join(s.dir, "block"), Capacity: s.capacity})
	s.c = openClient(s.t, s.address)
}

func (s *site) stop() {
	s.must(s.c.Close())
	servers.Close(s.t, s.node, s.meta)
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) ask(path string, q, ans rpc.Message) {
	s.t.Helper()
	s.must(s.c.Ask(s.t.Context(), path, q, ans))
}

func contentOf(seed byte) []byte {
	content := make([]byte, 50_000)
	rand.NewChaCha8([32]byte{seed}).Read(content)
	return content
}

func (s *site) put(name string, seed byte) error {
	_, err := s.c.Put(s.t.Context(), "docs", name, bytes.NewReader(contentOf(seed)))
	return err
}

func (s *site) hasFile(h protocol.Hash) bool {
	name := h.String()
	_, err := os.Stat(filepath.Join(s.dir, "block", "data", name[:2], name[2:4], name))
	return err == nil
}

// backUp asks for a backup, and waits for it.
func (s *site) backUp() {
	q := &pb.WorkBackupRequest{}
	wait.Until(s.t, "a backup", func() bool {
		ans := &pb.WorkBackupAnswer{}
		if s.ask(protocol.PathWorkBackup, q, ans); ans.Failure != "" {
			s.t.Fatal(ans.Failure)
		}
		q.Asked = ans.Asked
		return ans.Backup != nil
	})
}

// collect does what `ashlar gc run` does, until no block is unreferenced and the file of h is gone.
func (s *site) collect(h protocol.Hash) {
	wait.Until(s.t, "the garbage to go", func() bool {
		s.ask(protocol.PathWorkRetry, &pb.WorkRetryRequest{Class: state.ClassCondemn}, &pb.WorkRetryAnswer{})
		status, err := s.c.Status(s.t.Context())
		return err == nil && status.Counters.UnreferencedBlocks+status.Counters.UnreferenceLeft == 0 && !s.hasFile(h)
	})
}

// rebuild finds the newest backup on the stopped site, checks that it lacks no block, and starts from it.
func (s *site) rebuild(generation uint32) protocol.Manifest {
	s.t.Helper()
	sources, err := inventory.OpenFolders([]string{filepath.Join(s.dir, "block")}, atrest.Keys{}, nil)
	s.must(err)
	found, err := findBackups(s.t.Context(), sources)
	s.must(err)
	file := filepath.Join(s.dir, "found"+strconv.Itoa(int(generation)))
	s.must(saveBackup(s.t.Context(), sources, found[0], file))
	loss, err := findLosses(s.t.Context(), file, sources, found, backup.Teller{})
	if s.must(errors.Join(err, sources[0].Close())); loss.Missing+loss.Unreadable > 0 {
		s.t.Fatalf("the newest backup lacks blocks: %+v", loss)
	}
	s.start(metaserver.Config{Dir: file + "-meta", RestoreFrom: file, RestoreGeneration: generation, BackupEvery: 1000 * time.Hour})
	return found[0]
}

func (s *site) wantContent(name string, seed byte) {
	s.t.Helper()
	r, err := s.c.Get(s.t.Context(), "docs", name)
	s.must(err)
	got, err := io.ReadAll(r)
	if s.must(errors.Join(err, r.Close())); !bytes.Equal(got, contentOf(seed)) {
		s.t.Errorf("%s has another content", name)
	}
}

// TestRebuildAfterOverwrite: the old content of an object goes only when a backup has the new one. The
// deletes after a rebuild do not take the backup away that it began from, before there is another.
func TestRebuildAfterOverwrite(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	s.must(s.put("file", 1))
	for range protocol.BackupSlots { // so that the next one replaces one, which must not ask for yet another
		s.backUp()
	}
	s.must(s.put("file", 2))
	old := protocol.HashOf(contentOf(1))
	wait.Until(t, "the old block to wait for a backup", func() bool {
		ans := &pb.ExplainAnswer{}
		s.ask(protocol.PathExplain, &pb.ExplainRequest{Hash: old[:]}, ans)
		return strings.Contains(ans.WaitsFor, "next backup")
	})
	s.collect(old)
	s.must(s.put("later", 3))
	s.stop()

	first := s.rebuild(2)
	s.wantContent("file", 2)
	s.ask(protocol.PathWorkSet, &pb.WorkSetRequest{Resume: state.HeldByRestore}, &pb.WorkSetAnswer{})
	wait.Until(t, "the block from after the backup to go", func() bool { return !s.hasFile(protocol.HashOf(contentOf(3))) })
	s.stop()

	if second := s.rebuild(3); second.Version.Generation != 2 {
		t.Errorf("after a rebuild from %s, blocks were deleted while the newest backup was %s", first.Version, second.Version)
	}
	s.wantContent("file", 2)
	s.stop()
}

// TestFullClusterFreesSpace: there is no space for the backup that the garbage waits for.
func TestFullClusterFreesSpace(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	s.must(s.put("file", 1))
	s.backUp()
	s.stop()
	s.capacity = 50_000
	s.start(metaserver.Config{Dir: filepath.Join(s.dir, "meta"), BackupEvery: 1000 * time.Hour})
	s.must(s.c.Delete(t.Context(), "docs", "file"))
	s.collect(protocol.HashOf(contentOf(1)))
	rows := &pb.AuditAnswer{}
	s.ask(protocol.PathAudit, &pb.AuditRequest{}, rows)
	if !slices.ContainsFunc(rows.Rows, func(r *pb.AuditRow) bool { return r.Kind == pb.AuditKind_AUDIT_KIND_BACKUP_RELEASED }) {
		t.Error("the audit does not say that the backup was given up")
	}
	s.stop()
}

// TestBackupsSwitchedOff: garbage does not wait for a backup that nobody will make.
func TestBackupsSwitchedOff(t *testing.T) {
	tier.Need(t, tier.CI)
	s := newSite(t)
	s.must(s.put("file", 1))
	s.backUp()
	s.stop()
	s.start(metaserver.Config{Dir: filepath.Join(s.dir, "meta")})
	if err := s.c.Ask(t.Context(), protocol.PathWorkBackup, &pb.WorkBackupRequest{}, &pb.WorkBackupAnswer{}); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("asked for a backup: %v", err)
	}
	s.must(s.c.Delete(t.Context(), "docs", "file"))
	s.collect(protocol.HashOf(contentOf(1)))
	s.stop()
}

// TestInterruptedBackupLeavesNoGarbage: otherwise a drain would wait for the grace period of the replaced backup.
func TestInterruptedBackupLeavesNoGarbage(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	for i := range 20 {
		s.must(s.put(strconv.Itoa(i), byte(i)))
	}
	for i := range protocol.BackupSlots {
		s.must(s.put("more"+strconv.Itoa(i), 0))
		s.backUp()
	}
	replaced, err := backup.ClearNext(t.Context(), s.meta)
	if s.must(err); len(replaced) == 0 {
		t.Fatal("the oldest backup has no blocks")
	}
	s.backUp()
	wait.Until(t, "the garbage to go", func() bool {
		status, err := s.c.Status(t.Context())
		return err == nil && status.Counters.UnreferencedBlocks == 0 && slices.ContainsFunc(replaced, func(h protocol.Hash) bool { return !s.hasFile(h) })
	})
	s.stop()
}
