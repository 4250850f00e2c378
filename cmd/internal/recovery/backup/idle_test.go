package backup_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// awaitIdle waits until a backup gets a later time twice instead of a successor, and returns its version.
func (s *site) awaitIdle() protocol.Version {
	s.t.Helper()
	var seen api.Backup
	renewals := 0
	wait.Until(s.t, "backups to be skipped", func() bool {
		last, _, err := s.meta.LastBackup(s.t.Context())
		switch {
		case err != nil:
			return false
		case last.Version != seen.Version:
			renewals = 0
		case last.Made.After(seen.Made):
			renewals++
		}
		seen = last
		return renewals == 2
	})
	return seen.Version
}

// TestIdleClusterSkipsBackups: each change is backed up. Backups and their garbage are no change.
func TestIdleClusterSkipsBackups(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	s := &site{t: t, dir: t.TempDir()}
	s.start(metaserver.Config{Dir: filepath.Join(s.dir, "meta"), Bootstrap: true, BackupEvery: 50 * time.Millisecond})
	defer s.stop()
	idle := s.awaitIdle()
	wantBackup := func(change string) {
		t.Helper()
		wait.Until(t, "a backup after "+change, func() bool {
			last, _, err := s.meta.LastBackup(t.Context())
			return err == nil && idle.Less(last.Version)
		})
		idle = s.awaitIdle()
	}
	for _, change := range []string{"a new object", "an overwrite"} {
		_, err := s.c.Put(t.Context(), "docs", "small", strings.NewReader(change))
		s.must(err)
		wantBackup(change)
	}
	s.must(s.c.Delete(t.Context(), "docs", "small"))
	wantBackup("a delete")

	s.collect(protocol.Hash{})
	if now := s.awaitIdle(); now != idle {
		t.Errorf("the garbage of old backups led to the backup %s after %s", now, idle)
	}

	s.ask(protocol.PathWorkSet, &pb.WorkSetRequest{Pause: 1 << state.ClassReap}, &pb.WorkSetAnswer{})
	wantBackup("a setting")
	servers.Close(t, s.node)
	s.node = servers.StartBlock(t, s.meta, store.Dir{Path: filepath.Join(s.dir, "block")}, store.Dir{Path: filepath.Join(s.dir, "more")})
	wantBackup("a new disk")
}
