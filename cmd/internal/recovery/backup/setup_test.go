package backup_test

import (
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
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

// TestARestoreUndoesNoRevocation: nobody asks for the backups after the first, and none is due by time.
func TestARestoreUndoesNoRevocation(t *testing.T) {
	tier.Need(t, tier.CI)
	s := newSite(t)
	ctx, operator := t.Context(), admin.New(s.c)
	for _, id := range []string{"revoked", "rotated"} {
		_, err := operator.ImportKey(ctx, &pb.KeyImportRequest{Id: id, Secret: "leaked", Grants: []*pb.Grant{{Verbs: uint32(access.Read)}}})
		s.must(err)
	}
	s.backUp()
	regular, _, err := s.meta.LastBackup(ctx)
	s.must(err)
	awaitBackup := func(err error) {
		s.must(err)
		wait.Until(t, "a backup of the change, and no further one", func() bool {
			change, err := s.meta.BackupSetupChange()
			return err == nil && change == ""
		})
		if last, _, err := s.meta.LastBackup(ctx); err != nil || last.Slot == regular.Slot {
			t.Errorf("the backup from before the revocations was replaced, or %v", err)
		}
	}
	awaitBackup(operator.RevokeKey(ctx, "revoked"))
	rotated, err := operator.RotateKey(ctx, "rotated", 0)
	awaitBackup(err)
	awaitBackup(operator.RevokeCertificate(ctx, protocol.ID{1}))
	s.stop()
	s.rebuild(2)
	defer s.stop()
	s.must(s.meta.ReadState(ctx, func(r state.Reader) error {
		key, _ := state.FindKey(r, "rotated")
		isRevoked, err := state.IsRevoked(r, protocol.ID{1})
		if !isRevoked || state.CheckNotRevoked(r, "revoked") == nil || key.GetVersion().GetCounter() != rotated.GetKey().GetVersion().GetCounter() {
			t.Errorf("the restore has undone something; the certificate is revoked: %t", isRevoked)
		}
		return err
	}))
}
