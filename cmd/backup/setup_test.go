package backup_test

import (
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/inventory"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestNewNodeGetsABackup: nobody asks for these backups, and none is due by time.
func TestNewNodeGetsABackup(t *testing.T) {
	tier.Need(t, tier.CI)
	s := newSite(t)
	defer s.stop()
	s.backUp()
	node := servers.StartBlock(t, s.meta, store.Dir{Path: filepath.Join(s.dir, "new")})
	defer servers.Close(t, node)
	source, err := inventory.OpenServer(t.Context(), node.Addr(), nil)
	s.must(err)
	defer source.Close()
	wait.Until(t, "the new node has a manifest, and no further backup is needed", func() bool {
		found, _ := findBackups(t.Context(), []inventory.Source{source})
		change, err := s.meta.BackupSetupChange()
		return len(found) > 0 && err == nil && change == ""
	})
}

// TestBackupFromBeforeARestoreStays: the restored cluster backs up by itself, but leaves the way back open.
func TestBackupFromBeforeARestoreStays(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newSite(t)
	s.backUp()
	s.backUp()
	s.stop()
	before := s.rebuild(2)
	defer s.stop()
	wait.Until(t, "a backup of the restored cluster", func() bool {
		status, err := s.c.Status(t.Context())
		return err == nil && status.GetLastBackupVersion().GetGeneration() == 2
	})
	for range protocol.BackupSlots {
		s.backUp()
	}
	source, err := inventory.OpenServer(t.Context(), s.node.Addr(), nil)
	s.must(err)
	defer source.Close()
	sources := []inventory.Source{source}
	found, err := findBackups(t.Context(), sources)
	s.must(err)
	if oldest := found[len(found)-1]; oldest.Version != before.Version {
		t.Fatalf("the oldest backup is %s, not %s", oldest.Version, before.Version)
	}
	s.must(saveBackup(t.Context(), sources, before, filepath.Join(s.dir, "again")))
}
