package backup_test

import (
	"bytes"
	"context"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// flushedObjects is how many small objects make a backup flush the table.
const flushedObjects = 700

// putSmall stores objects whose content is in the metadata.
func (s *site) putSmall(prefix string, count int) {
	var group errgroup.Group
	group.SetLimit(32)
	for i := range count {
		group.Go(func() error {
			name, content := prefix+strconv.Itoa(i), make([]byte, 4000)
			rand.NewChaCha8(protocol.HashOf([]byte(name))).Read(content)
			_, err := s.c.Put(s.t.Context(), "docs", name, bytes.NewReader(content))
			return err
		})
	}
	s.must(group.Wait())
}

// listOwn returns the objects of the reserved bucket that have this prefix.
func (s *site) listOwn(prefix string) map[string]*record.Object {
	found := map[string]*record.Object{}
	s.must(s.meta.ReadState(s.t.Context(), func(r state.Reader) error {
		return state.ScanBackupObjects(r, func(name string, o *record.Object) error {
			if strings.HasPrefix(name, prefix) {
				found[name] = o
			}
			return nil
		})
	}))
	return found
}

func (s *site) listTables() []string { return slices.Sorted(maps.Keys(s.listOwn("table/"))) }

// wantWholeBackups verifies every byte of the backups in all slots.
func (s *site) wantWholeBackups(count int) {
	s.t.Helper()
	source, err := inventory.OpenServer(s.t.Context(), s.node.Addr(), nil)
	s.must(err)
	defer source.Close()
	found, err := findBackups(s.t.Context(), []inventory.Source{source})
	if err != nil || len(found) != count {
		s.t.Fatalf("%d backups, not %d: %v", len(found), count, err)
	}
	for _, m := range found {
		var stream bytes.Buffer
		s.must(backup.Copy(s.t.Context(), &stream, []inventory.Source{source}, m))
		_, err := replica.CheckBackup(&stream)
		s.must(err)
	}
}

func (s *site) restart(every time.Duration) {
	s.stop()
	s.start(metaserver.Config{Dir: filepath.Join(s.dir, "meta"), BackupEvery: every})
	waitForNode(s.t, s.meta)
}

func (s *site) status() *pb.ClusterStatus {
	status, err := s.c.Status(s.t.Context())
	s.must(err)
	return status
}

// TestTableFileIsStoredOnce: also after a restart. The backup that reuses it can be restored.
func TestTableFileIsStoredOnce(t *testing.T) {
	tier.Need(t, tier.CI)
	s := newSite(t)
	s.putSmall("a", flushedObjects)
	objects := map[string]string{}
	for i := range protocol.BackupSlots + 1 {
		if i == 2 {
			s.restart(1000 * time.Hour)
		}
		s.must(s.put("file", byte(i)))
		s.backUp()
		for _, name := range s.listTables() {
			file, _, _ := strings.Cut(name, "-")
			if earlier, found := objects[file]; found && earlier != name {
				t.Errorf("stored as %s, and again as %s", earlier, name)
			}
			objects[file] = name
		}
	}
	if len(objects) == 0 {
		t.Error("no table was stored")
	}
	s.wantWholeBackups(protocol.BackupSlots)
	s.stop()
	s.rebuild(2)
	s.wantContent("file", protocol.BackupSlots)
	s.backUp()
	s.stop()
}

// TestOlderBackupsKeepTheirTables while compactions replace the files, and garbage is collected.
func TestOlderBackupsKeepTheirTables(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	defer s.stop()
	var first []string
	for round := range 8 {
		s.putSmall("a", flushedObjects)
		s.backUp()
		if round == 0 {
			first = s.listTables()
		}
		if round >= protocol.BackupSlots {
			s.collect(protocol.Hash{})
			s.wantWholeBackups(protocol.BackupSlots)
		}
	}
	now := s.listTables()
	if !slices.ContainsFunc(first, func(name string) bool { return !slices.Contains(now, name) }) {
		t.Errorf("none of %q was deleted", first)
	}
	for name := range s.listOwn("retired/") {
		if !slices.Contains(now, strings.TrimPrefix(name, "retired/")) {
			t.Errorf("%s has outlived its table", name)
		}
	}
}

// TestLostTableIsStoredAgain, which also mends the earlier backup.
func TestLostTableIsStoredAgain(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	defer s.stop()
	s.putSmall("a", flushedObjects)
	s.backUp()
	s.restart(1000 * time.Hour) // empties the journal
	s.backUp()
	for name, o := range s.listOwn("table/") {
		if s.listOwn("retired/" + name)["retired/"+name] != nil {
			continue
		}
		h := protocol.Hash(o.Blocks.Hashes)
		s.must(os.WriteFile(filepath.Join(s.dir, "block", "data", h.String()[:2], h.String()[2:4], h.String()), []byte("rot"), 0o600))
		source, err := inventory.OpenServer(t.Context(), s.node.Addr(), nil)
		s.must(err)
		wait.Until(t, "the leader to learn of the loss", func() bool {
			_, _ = source.ReadBlock(t.Context(), h)
			ans := &pb.BlockInfoAnswer{}
			s.ask(protocol.PathBlockInfo, &pb.BlockInfoRequest{Hash: h[:]}, ans)
			return len(ans.Copies) == 0 || len(s.listOwn("retired/"+name)) > 0 // The loss starts a backup by itself.
		})
		s.must(source.Close())
		s.backUp()
		if !s.hasFile(h) || s.listOwn("retired/" + name)["retired/"+name] == nil {
			t.Errorf("%s was not stored again", name)
		}
		s.wantWholeBackups(protocol.BackupSlots)
		return
	}
	t.Fatal("no table is stored")
}

// TestDamagedTableIsNotStored: it would stay in all later backups.
func TestDamagedTableIsNotStored(t *testing.T) {
	s := newSite(t)
	defer s.stop()
	s.putSmall("a", flushedObjects)
	parts, err := s.meta.OpenBackup(t.Context())
	s.must(err)
	defer parts.Close()
	files, _ := filepath.Glob(filepath.Join(s.dir, "meta", "replica", "snapshots", "*", "checkpoint", parts.Tables()[0]))
	content, err := os.ReadFile(files[0])
	s.must(err)
	content[100] ^= 1
	s.must(os.Remove(files[0])) // The running database keeps its link.
	s.must(os.WriteFile(files[0], content, 0o600))
	if _, err := parts.WriteTable(io.Discard, 0); protocol.KindOf(err) != protocol.Corrupt {
		t.Error(err)
	}
}

// TestBackupThatDoesNotFitLeaves the space to clients, and the last backup whole.
func TestBackupThatDoesNotFitLeaves(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	defer s.stop()
	s.backUp()
	s.capacity = 8 << 20
	s.stop()
	// A leader that makes no backups would release the pin of the attempt.
	s.start(metaserver.Config{Dir: filepath.Join(s.dir, "meta"), BackupEvery: 1000 * time.Hour, Beside: leaveBackupsToTheTest})
	waitForNode(t, s.meta)
	s.putSmall("a", 5*flushedObjects)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	last, _, err := s.meta.LastBackup(ctx)
	s.must(err)
	before := s.listTables()
	if _, err := backup.Make(ctx, s.meta, (last.Slot+1)%protocol.BackupSlots, backup.Options{}); protocol.KindOf(err) != protocol.Full {
		t.Fatal(err)
	}
	if now := s.listTables(); !slices.Equal(now, before) {
		t.Errorf("before the attempt %q, and now %q", before, now)
	}
	s.wantWholeBackups(1)
}

// TestBackupsShrinkAfterADelete, although nothing is written any more.
func TestBackupsShrinkAfterADelete(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	defer s.stop()
	s.putSmall("a", 10_000)
	s.backUp()
	before := s.status().BackupStoredBytes
	s.restart(0)
	_, err := s.c.DeletePrefix(t.Context(), "docs", "a")
	s.must(err)
	s.restart(500 * time.Millisecond)
	wait.Until(t, "the old backups to leave", func() bool { return s.status().Counters.LiveStoredBytes < before/2 })
	s.awaitIdle()
	s.wantWholeBackups(protocol.BackupSlots)
}
