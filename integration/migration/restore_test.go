//go:build scenarios

package migration_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
)

// restore replaces all metaservers with today's, which begin with the backup.
func (s *store) restore(backup string) {
	s.t.Helper()
	s.killAll()
	for _, m := range s.Members() {
		m.SetBinary(today)
	}
	for _, m := range s.Meta {
		s.must(os.RemoveAll(m.Data))
	}
	s.must(s.Restore(s.ctx, backup, 2))
	s.checkMigrated()
}

// The file of 0.1 is a stream of format 1, and the later ones have format 2.
func TestBackupFileIsRestored(t *testing.T) {
	for _, release := range []string{cluster.FirstRelease, cluster.SecondRelease, cluster.FifthRelease, cluster.NinthRelease} {
		t.Run(release, func(t *testing.T) {
			s := startOld(t, release)
			backup := filepath.Join(t.TempDir(), "backup")
			s.run(s.old, "cluster", "backup", backup)
			s.restore(backup)
		})
	}
}

// 0.5 stores a backup as one stream of format 2, and 0.9 as the parts of format 3.
func TestBackupInBlocksIsRestored(t *testing.T) {
	for _, release := range []string{cluster.FifthRelease, cluster.NinthRelease} {
		t.Run(release, func(t *testing.T) {
			s := startOld(t, release)
			s.run(s.old, "cluster", "backup", "--into-blocks")
			s.killAll()
			found := filepath.Join(t.TempDir(), "found")
			args := []string{"rebuild", found, "--root-key-command", "cat " + s.rootKey}
			for _, m := range s.Block {
				args = append(args, "--data", m.Data)
			}
			s.run(today, args...)
			s.restore(found)
		})
	}
}

func TestExportIsRestoredAndContinued(t *testing.T) {
	for release, format := range map[string]string{cluster.FifthRelease: "1", cluster.NinthRelease: "2"} {
		t.Run(release, func(t *testing.T) {
			s := startOld(t, release)
			target := t.TempDir()
			export := func(binary, format string) {
				s.run(binary, "export", target, "--allow-unencrypted")
				manifest, err := os.ReadFile(filepath.Join(target, ".ashlar", "manifest.json"))
				if s.must(err); !strings.Contains(string(manifest), `"format":`+format) {
					t.Fatalf("the manifest does not have format %s: %.200s", format, manifest)
				}
			}
			export(s.old, format)
			s.run(s.old, "rm", bucket+"/inline", bucket+"/one block", bucket+"/many blocks")
			s.killAll()
			s.start(today, s.Members()...)
			s.awaitSuccess(today, "export", "verify", target)
			s.awaitSuccess(today, "import", target, bucket)
			s.checkMigrated()

			export(today, "2")
			s.run(today, "export", "verify", target)
		})
	}
}
