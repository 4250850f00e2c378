//go:build scenarios

package migration_test

import (
	"context"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
)

const refusalOfOld = "Stop all servers and gateways"

// checkRefusedBesideOld tries today's metaserver and command while the other servers run. Then the old release must
// serve from that metaserver's folder.
func (s *store) checkRefusedBesideOld() {
	s.t.Helper()
	m := s.Meta[0]
	m.Kill()
	format := s.folderFormat(m)
	ctx, cancel := context.WithTimeout(s.ctx, wait.Limit)
	defer cancel()
	if out, err := m.Command(ctx, today).CombinedOutput(); err == nil || !containsAll(string(out), refusalOfOld) {
		s.t.Fatalf("today's metaserver beside old ones: %v: %s", err, out)
	}
	if now := s.folderFormat(m); now != format {
		s.t.Fatalf("the refused start has changed the folder's format from %d to %d", format, now)
	}
	if out, err := s.try(today, nil, "rm", bucket+"/inline"); err == nil || !containsAll(out, refusalOfOld) {
		s.t.Fatalf("today's command against old servers: %v: %s", err, out)
	}
	s.start(s.old, m)
	s.Meta[1].Kill() // The next write then needs the folder of m.
	wait.Within(s.t, s.ctx, "a put", func() bool { return s.put(s.old, "after the refusal", 100) == nil })
	s.must(s.Meta[1].Start())
}

func TestRollingUpgradeFromAnOldReleaseIsRefused(t *testing.T) {
	for _, release := range []string{cluster.SecondRelease, cluster.NinthRelease} {
		t.Run(release, func(t *testing.T) {
			s := startOld(t, release)
			s.checkRefusedBesideOld()
			s.killAll()
			s.start(today, s.Members()...)
			s.checkMigrated()

			m := s.Meta[0]
			m.Kill()
			if out, err := m.Command(s.ctx, s.old).CombinedOutput(); err == nil || !containsAll(string(out), "has format") {
				t.Errorf("the old release on a migrated folder: %v: %s", err, out)
			}
		})
	}
}

// The refusal names two ways on from a previous release whose own upgrade is not finalized. Both must work.
func TestUnfinalizedPreviousRelease(t *testing.T) {
	begin := func(t *testing.T) (s *store, previous string) {
		s = startOld(t, cluster.NinthRelease)
		previous = cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
		s.killAll()
		s.start(previous, s.Members()...)
		s.awaitSuccess(previous, "cluster", "upgrade", "hold")
		return s, previous
	}
	t.Run("stop all", func(t *testing.T) {
		s, _ := begin(t)
		s.checkRefusedBesideOld()
		s.killAll()
		s.start(today, s.Members()...)
		s.checkMigrated()
		s.awaitOutput("status", "will be finalized in", "can go back to release "+featurelevel.FloorRelease)
	})
	t.Run("finalize", func(t *testing.T) {
		s, previous := begin(t)
		s.awaitSuccess(previous, "cluster", "upgrade", "finalize")
		s.must(s.Install(s.ctx, today))
		s.checkMigrated()
	})
}
