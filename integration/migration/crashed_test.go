//go:build scenarios

package migration_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver/state"
)

// manyObjects is more than a store may have to pass level 3 before its objects are counted.
const manyObjects = 10_500

// crashUnderLoad kills the servers while a client writes. The last metaserver dies first, so the logs end at different entries.
func (s *store) crashUnderLoad() {
	ctx := s.ctx
	writing, stop := context.WithCancel(ctx)
	s.ctx = writing
	var stored atomic.Int32
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; writing.Err() == nil; i++ {
			if s.put(s.old, fmt.Sprint("during the crash ", i), 100+i%2*50_000) == nil {
				stored.Add(1)
			}
		}
	}()
	wait.Within(s.t, ctx, "five puts", func() bool { return stored.Load() >= 5 })
	s.Meta[2].Kill()
	wait.Within(s.t, ctx, "five puts without a metaserver", func() bool { return stored.Load() >= 10 })
	s.killAll()
	stop()
	<-done
	s.ctx = ctx
}

func (s *store) putMany() {
	dir := s.t.TempDir()
	for i := range manyObjects {
		s.must(os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), []byte{byte(i)}, 0o600))
	}
	s.run(s.old, "cp", "-r", dir, "ashlar://many/files")
}

func TestCrashedClusterIsMigrated(t *testing.T) {
	for _, release := range []string{cluster.SecondRelease, cluster.FifthRelease, cluster.NinthRelease} {
		t.Run(release, func(t *testing.T) {
			s := startOld(t, release)
			hasMany := release == cluster.SecondRelease
			if hasMany {
				s.putMany()
			}
			s.crashUnderLoad()
			last := s.Meta[2]

			s.start(today, append(s.Meta[:2:2], s.Block...)...)
			s.awaitOutput("doctor", "takes no changes until it is migrated", "has not started on", last.Address)
			s.checkObjects()
			s.checkRefusesChanges()

			// The servers die once the last folder is marked, once the last metaserver has announced that, and at the new level.
			for _, hasReached := range []func() bool{
				func() bool { return s.folderFormat(last) == featurelevel.Floor },
				func() bool {
					out, _ := s.try(today, nil, "status", "-o", "json")
					return strings.Contains(out, `"upgrade"`) && !strings.Contains(out, "ashlar member remove")
				},
				func() bool { return s.level(today) == featurelevel.Floor },
			} {
				s.killAll()
				s.start(today, s.Members()...)
				wait.Within(t, s.ctx, "the next step of the migration", hasReached)
			}
			s.killAll()
			s.start(today, s.Members()...)
			s.checkMigrated()
			if hasMany {
				s.awaitOutput("du many -o json", fmt.Sprint(manyObjects))
			}

			s.awaitOutput("cluster upgrade finalize", "cannot go back")
			if level := s.level(today); level != state.FeatureLevel {
				t.Errorf("the level is %d after the finalization", level)
			}
			s.checkObjects()
		})
	}
}

func (s *store) checkRefusesChanges() {
	s.t.Helper()
	sdk, err := s.Client(s.ctx)
	s.must(err)
	defer func() { _ = sdk.Close() }()
	// The SDK retries until its deadline, and then returns the last refusal.
	wait.WithGrowingLimit(s.t, func(limit time.Duration) error {
		ctx, cancel := context.WithTimeout(s.ctx, limit)
		defer cancel()
		err := sdk.Delete(ctx, bucket, "inline")
		if err == nil {
			s.t.Fatal("the store took a change before its migration")
		}
		if !strings.Contains(err.Error(), "takes changes once it is migrated") {
			return err
		}
		return nil
	})
}

func TestMigrationGoesOnWithoutALostMetaserver(t *testing.T) {
	s := startOld(t, cluster.FifthRelease)
	s.crashUnderLoad()
	s.start(today, append(s.Meta[:2:2], s.Block...)...)
	s.awaitOutput("doctor", "ashlar member remove", s.Meta[2].Address)
	s.run(today, "member", "remove", s.Meta[2].Address)
	s.checkMigrated()
}

func TestOldBlockserverDelaysTheMigrationAndThenCountsAsDown(t *testing.T) {
	s := startOld(t, cluster.NinthRelease)
	forgotten := s.Block[2]
	for _, m := range append(s.Meta[:3:3], s.Block[:2]...) {
		m.Kill()
	}
	s.start(today, append(s.Meta[:3:3], s.Block[:2]...)...)
	s.awaitOutput("doctor", "takes no changes until it is migrated", "an earlier release still runs on blockserver", forgotten.Address)

	forgotten.Kill()
	wait.Within(t, s.ctx, "the migration to end", func() bool { return s.level(today) == featurelevel.Floor })
	s.start(s.old, forgotten)
	s.awaitOutput("doctor", forgotten.Address, "runs a release before "+featurelevel.FloorRelease)
	s.must(s.put(today, "beside an old blockserver", 200_000))

	forgotten.Kill()
	s.start(today, forgotten)
	s.must(s.WaitReady(s.ctx))
	s.checkMigrated()
}
