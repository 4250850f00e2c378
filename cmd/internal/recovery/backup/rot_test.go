package backup_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (s *site) lastBackup() api.Backup {
	last, _, err := s.meta.LastBackup(s.t.Context())
	s.must(err)
	return last
}

func (s *site) listCurrentTables() []string {
	retired := s.listOwn("retired/")
	return slices.DeleteFunc(s.listTables(), func(name string) bool { return retired["retired/"+name] != nil })
}

// wantInNewestBackup reads the newest backup without the metaservers, and looks for these objects.
func (s *site) wantInNewestBackup(names ...string) {
	s.t.Helper()
	source, err := inventory.OpenServer(s.t.Context(), s.node.Addr(), nil)
	s.must(err)
	defer source.Close()
	sources := []inventory.Source{source}
	found, err := findBackups(s.t.Context(), sources)
	s.must(err)
	fetched, err := backup.Fetch(s.t.Context(), sources, found[0], filepath.Join(s.dir, "fetched"))
	s.must(err)
	defer fetched.Close()
	for _, name := range names {
		if _, err := state.LookupObject(fetched.Table(), &pb.LookupRequest{Bucket: "docs", Name: name}); err != nil {
			s.t.Errorf("the newest backup lacks %s: %v", name, err)
		}
	}
}

// rot changes four bytes in the file of a block.
func (s *site) rot(h protocol.Hash) {
	s.t.Helper()
	path := filepath.Join(s.dir, "block", "data", h.String()[:2], h.String()[2:4], h.String())
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	s.must(err)
	info, err := file.Stat()
	s.must(err)
	_, err = file.WriteAt([]byte("rot!"), info.Size()*3/4)
	s.must(err)
	s.must(file.Close())
}

// lose damages a block, and waits until the log knows it.
func (s *site) lose(h protocol.Hash) {
	s.rot(h)
	wait.Until(s.t, "the leader to learn of the loss", func() bool {
		_, _ = s.c.GetBlock(s.t.Context(), h)
		stat, err := s.c.StatBlock(s.t.Context(), h)
		return err == nil && len(stat.Copies) == 0
	})
}

func (s *site) listFindings() (codes []string) {
	found, err := admin.New(s.c).Findings(s.t.Context(), false)
	s.must(err)
	for _, f := range found.GetFindings() {
		codes = append(codes, f.GetCode())
	}
	return codes
}

// wantDamage checks what is reported about users' objects.
func (s *site) wantDamage(want uint64) {
	s.t.Helper()
	objects, err := damage.CountAll(damage.Objects(s.t.Context(), s.c, damage.Query{Unreachable: true}))
	s.must(err)
	var blocks uint64
	for _, err := range damage.Blocks(s.t.Context(), s.c, damage.Query{Unreachable: true}) {
		s.must(err)
		blocks++
	}
	status := s.status()
	counts := []uint64{objects.Damaged.Total(), blocks, status.GetLostBlocks(), status.GetUnreadableBlocks(), status.GetAtRiskBlocks()}
	if slices.ContainsFunc(counts, func(n uint64) bool { return n != want }) {
		s.t.Errorf("damaged objects, listed, lost, unreadable and endangered blocks: %v, not %d each", counts, want)
	}
	codes := s.listFindings()
	if slices.ContainsFunc(codes, func(code string) bool { return strings.HasPrefix(code, "blocks-") }) != (want > 0) {
		s.t.Errorf("with %d damaged objects, the findings are %q", want, codes)
	}
}

// TestRotInABackupLosesNothing: two periods after any one block of the backups was damaged, the newest backup has all
// that it had before. Nobody asks for a backup. The cluster is idle in some rounds, and gets writes in the others.
func TestRotInABackupLosesNothing(t *testing.T) {
	tier.Need(t, tier.CI)
	s, random := newSite(t), chance.New(t)
	s.period = 300 * time.Millisecond
	s.putSmall("a", flushedObjects)
	s.must(s.put("file", 1))
	s.backUp()
	s.restart(50 * time.Millisecond)
	model := []string{"a0", "file"}
	kinds := []string{"table/", "backup-", "head-"}
	for round := range tier.Sample(1, 12, 60) {
		s.awaitIdle()
		objects := s.listOwn(kinds[round%len(kinds)])
		names := slices.Sorted(maps.Keys(objects))
		name := names[random.IntN(len(names))]
		if round < 2*len(kinds) { // These rounds take no chance to hit only an older backup.
			name = append(s.listCurrentTables()[:1], fmt.Sprint("backup-", s.lastBackup().Slot), fmt.Sprint("head-", s.lastBackup().Slot))[round%len(kinds)]
		}
		hashes := objects[name].GetBlocks().GetHashes()
		h := protocol.Hash(hashes[random.IntN(len(hashes)/protocol.HashSize)*protocol.HashSize:])
		t.Logf("round %d: block %s of %s", round, h.Short(), name)
		s.rot(h)
		end := time.Now().Add(2 * s.period)
		wait.Until(t, "two periods to pass", func() bool {
			if round%2 == 1 {
				model = append(model, fmt.Sprint("later", len(model)))
				s.putSmall(model[len(model)-1]+"-", 1)
				model[len(model)-1] += "-0"
			}
			return s.lastBackup().ReadBackDue.After(end)
		})
		s.awaitIdle()
		s.wantInNewestBackup(model...)
		s.wantDamage(0)
	}
	s.stop()
	s.rebuild(2)
	s.wantContent("file", 1)
	s.stop()
}

// TestARequestedBackupReadsBack what it reuses, although nothing is due.
func TestARequestedBackupReadsBack(t *testing.T) {
	s := newSite(t)
	defer s.stop()
	s.putSmall("a", flushedObjects)
	s.backUp()
	s.rot(protocol.Hash(s.listOwn("table/")[s.listCurrentTables()[0]].GetBlocks().GetHashes()))
	s.backUp()
	s.wantWholeBackups(2)
}

// TestLostBlocksOfBackupsAreNoDamage, while those of objects are. The first leader that makes backups replaces them.
func TestLostBlocksOfBackupsAreNoDamage(t *testing.T) {
	tier.Need(t, tier.CI)
	s := newSite(t)
	defer s.stop()
	s.must(s.put("file", 1))
	s.backUp()
	s.restart(0)
	s.lose(protocol.Hash(s.listOwn("head-")[fmt.Sprint("head-", s.lastBackup().Slot)].GetBlocks().GetHashes()))
	s.wantDamage(0)
	if codes := s.listFindings(); !slices.Contains(codes, "backup-unusable") {
		t.Errorf("the findings are %q", codes)
	}
	s.lose(protocol.HashOf(contentOf(1)))
	s.wantDamage(1)

	s.restart(1000 * time.Hour)
	awaitNewBackup := func() {
		wait.Until(t, "a backup without lost blocks", func() bool {
			change, err := s.meta.BackupSetupChange()
			return err == nil && change == "" && !slices.Contains(s.listFindings(), "backup-unusable")
		})
		s.wantInNewestBackup("file")
	}
	awaitNewBackup()
	s.wantDamage(1)

	// This time the blockserver keeps its address, so only the loss can start the backup.
	before := s.lastBackup()
	s.lose(protocol.Hash(s.listOwn("head-")[fmt.Sprint("head-", before.Slot)].GetBlocks().GetHashes()))
	awaitNewBackup()
	if s.lastBackup().Version == before.Version {
		t.Error("no backup was made")
	}
}

// TestARestoreReportsNoDamage: the restored metadata lists older backups, whose blocks were deleted since.
func TestARestoreReportsNoDamage(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	s.must(s.put("file", 1))
	s.backUp()
	name := fmt.Sprint("head-", s.lastBackup().Slot)
	head := protocol.Hash(s.listOwn("head-")[name].GetBlocks().GetHashes())
	s.backUp()
	s.stop()
	s.must(os.Remove(filepath.Join(s.dir, "block", "data", head.String()[:2], head.String()[2:4], head.String())))
	s.rebuild(2)
	defer s.stop()
	wait.Until(t, "the inventory, and the end of the damaged backup", func() bool {
		status := s.status()
		if status.GetLostBlocks() > 0 {
			// A deleted object's references end with a later log entry. Until then, nothing says that they were a backup's.
			if slices.Equal(s.listOwn("head-")[name].GetBlocks().GetHashes(), head[:]) {
				t.Fatalf("%d blocks are reported as lost", status.GetLostBlocks())
			}
			return false
		}
		stat, err := s.c.StatBlock(t.Context(), head)
		return err == nil && stat.References == 0 && !status.GetNodes()[0].GetSuspect() && !slices.Contains(s.listFindings(), "backup-unusable")
	})
	s.wantDamage(0)
}
