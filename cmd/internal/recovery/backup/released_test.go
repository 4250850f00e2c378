package backup_test

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
)

// unpackOldSite returns a stopped site of release 0.5. Each of its two backups is one object.
func unpackOldSite(t *testing.T) *site {
	tier.Need(t, tier.CI)
	t.Parallel()
	s := &site{t: t, dir: t.TempDir()}
	archive, err := zip.OpenReader("../../testdata/release-0.5.zip")
	s.must(err)
	defer archive.Close()
	s.must(os.CopyFS(s.dir, archive))
	return s
}

func (s *site) awaitMigration() {
	wait.Until(s.t, "the migration", func() bool { return s.status().GetFeatureLevel() >= featurelevel.Floor })
	waitForNode(s.t, s.meta)
}

func (s *site) wantOldObjects() {
	s.t.Helper()
	for name, ending := range map[string]string{"large": "\n9999\n10000\n", "kept": "kept", "replaced": "again"} {
		r, err := s.c.Get(s.t.Context(), "plain", name)
		s.must(err)
		got, err := io.ReadAll(r)
		s.must(errors.Join(err, r.Close()))
		if !bytes.HasSuffix(got, []byte(ending)) {
			s.t.Errorf("%s has another content", name)
		}
	}
}

func TestRebuildFromABackupInOneObject(t *testing.T) {
	s := unpackOldSite(t)
	s.rebuild(2)
	defer s.stop()
	s.awaitMigration()
	s.wantOldObjects()
	s.backUp()
}

func TestRestoreFromAnOldFile(t *testing.T) {
	s := unpackOldSite(t)
	s.start(metaserver.Config{Dir: filepath.Join(s.dir, "restored"), RestoreFrom: filepath.Join(s.dir, "backup"), RestoreGeneration: 2})
	defer s.stop()
	s.awaitMigration()
	s.wantOldObjects()
}

func TestBothFormatsInTheSlots(t *testing.T) {
	s := unpackOldSite(t)
	s.start(metaserver.Config{Dir: filepath.Join(s.dir, "meta"), BackupEvery: 1000 * time.Hour, Beside: leaveBackupsToTheTest})
	defer s.stop()
	s.awaitMigration()
	s.wantWholeBackups(2)
	s.putSmall("a", flushedObjects)
	before := s.status()
	for range protocol.BackupSlots {
		_, err := backup.Make(t.Context(), s.meta, (s.lastBackup().Slot+1)%protocol.BackupSlots, backup.Options{})
		s.must(err)
		if len(s.listTables()) == 0 {
			t.Error("the backup is not in parts")
		}
		s.wantWholeBackups(protocol.BackupSlots)
		status := s.status()
		n, old := status.Counters, before.Counters
		if n.Objects != old.Objects || n.LogicalBytes != old.LogicalBytes || n.InlineBytes != old.InlineBytes {
			t.Errorf("backups count as objects: %v, after %v", n, old)
		}
		// Only the object "large" has a block.
		if status.BackupPlainBytes != n.LivePlainBytes-(n.LogicalBytes-n.InlineBytes) || status.BackupStoredBytes >= n.LiveStoredBytes {
			t.Errorf("the backups have %d and %d bytes, of %v", status.BackupPlainBytes, status.BackupStoredBytes, n)
		}
	}
}

func TestBackupsWaitQuietlyForTheMigration(t *testing.T) {
	s := unpackOldSite(t)
	const every = 10 * time.Millisecond
	var log bytes.Buffer
	s.start(metaserver.Config{Dir: filepath.Join(s.dir, "meta"), BackupEvery: every, Beside: func(ctx context.Context, m *metaserver.Server) {
		backup.Run(ctx, m, every, slog.New(slog.NewTextHandler(&log, nil)))
	}})
	s.awaitMigration()
	wait.Until(t, "a backup in parts", func() bool { return len(s.listOwn("head-")) > 0 })
	s.stop()
	if strings.Contains(log.String(), "feature level") {
		t.Errorf("a backup was tried during the migration:\n%s", &log)
	}
}
