package dispatch_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/cluster/release"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	upgradeTick = 5 * time.Minute
	upgradeWeek = 7 * 24 * time.Hour
)

// upgradeBed has the metaservers a and b, and one blockserver.
type upgradeBed struct {
	*bed
	d    *dispatch.Dispatcher
	stop func()
	// trouble is "old" (the previous release), "older", "down" or "distant", by the address of a server. All others run this release.
	trouble sync.Map
	// members is the Raft group. It may be changed while no leader runs.
	members []string
}

func newUpgradeBed(t *testing.T) *upgradeBed {
	b := newStoppedBed(t, featurelevel.Floor)
	b.changeLeader()
	return b
}

func newStoppedBed(t *testing.T, level uint32) *upgradeBed {
	rows := table.NewMemory()
	m, err := state.Open(rows)
	if err != nil {
		t.Fatal(err)
	}
	b := &upgradeBed{bed: newBedAt(t, m, rows, level, 1), stop: func() {}}
	b.announce("a", level)
	b.announce("b", level)
	return b
}

func (b *upgradeBed) announce(id string, level uint32) {
	b.mustApply(&record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: &record.MetaMember{
		Id: id, ClientAddress: id + ":1", RaftAddress: id + ":2", AdminAddress: id + ":3", FeatureLevel: level,
	}}}})
}

func (b *upgradeBed) supportedLevel(ctx context.Context, _, addr string) (uint32, error) {
	switch trouble, _ := b.trouble.Load(addr); trouble {
	case "old":
		return featurelevel.Floor, nil
	case "older":
		return featurelevel.Floor - 1, nil
	case "down":
		return 0, protocol.Errorf(protocol.Unavailable, "down")
	case "distant":
		if !sleep.For(ctx, 3*400*time.Millisecond) {
			return 0, ctx.Err()
		}
	}
	return release.FeatureLevel, nil
}

func (b *upgradeBed) changeLeader() {
	b.stop()
	b.d = dispatch.New(dispatch.Config{
		Log: b, Registry: prometheus.NewRegistry(), SupportedLevel: b.supportedLevel, Members: func() []string { return b.members },
		Ping: func(ctx context.Context, addr string) (*pb.BlockserverStatus, error) {
			level, err := b.supportedLevel(ctx, "", addr)
			if err != nil {
				return nil, err
			}
			if level < featurelevel.Floor {
				err = protocol.Errorf(protocol.PreconditionFailed, "too old")
			}
			return &pb.BlockserverStatus{Node: 1, Incarnation: 1, Registered: true, SupportedLevel: level}, err
		},
		Timing: dispatch.Timing{
			LevelTick: upgradeTick, PingEvery: 2 * upgradeTick, TrashTick: upgradeWeek, SessionIdle: upgradeWeek,
			UnreferenceTick: upgradeWeek, DigestTick: upgradeWeek, RoundTick: upgradeWeek,
		},
	})
	b.stop = b.runDispatcher(b.d, 1)
	synctest.Wait()
}

// expectAfter lets time pass, and returns the status, which must have the wanted state.
func (b *upgradeBed) expectAfter(d time.Duration, want pb.Upgrade_State) *pb.Upgrade {
	b.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	s := &pb.ClusterStatus{}
	if err := b.d.DescribeCluster(b.t.Context(), pb.Level_LEVEL_STALE, s); err != nil || s.GetUpgrade().GetState() != want {
		b.t.Fatalf("the upgrade is %v, not %v: %v", s.GetUpgrade(), want, err)
	}
	return s.GetUpgrade()
}

func (b *upgradeBed) expectNewWeek() {
	b.t.Helper()
	u := b.expectAfter(time.Hour, pb.Upgrade_PENDING)
	if u.GetLeftMs() < uint64((upgradeWeek - time.Hour).Milliseconds()) {
		b.t.Fatalf("no new week has begun: %v", u)
	}
}

func (b *upgradeBed) plan(to pb.Upgrade_State) *record.Command {
	b.t.Helper()
	cmd, err := b.d.PlanUpgrade(b.t.Context(), to)
	if err != nil || cmd == nil {
		b.t.Fatalf("%v: %v, %v", to, cmd, err)
	}
	return cmd
}

func (b *upgradeBed) expectRefusal(to pb.Upgrade_State, part string) {
	b.t.Helper()
	if _, err := b.d.PlanUpgrade(b.t.Context(), to); protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), part) {
		b.t.Fatalf("%v is not refused with %q: %v", to, part, err)
	}
}

func TestBlockserversReportThisLevel(t *testing.T) {
	if release.FeatureLevel != state.FeatureLevel {
		t.Errorf("release.FeatureLevel is %d, and state.FeatureLevel %d", release.FeatureLevel, state.FeatureLevel)
	}
}

func TestUpgradeWeek(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Run("outlasts leaders and outages", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newUpgradeBed(t)
			b.expectAfter(upgradeWeek/2, pb.Upgrade_PENDING)
			b.trouble.Store("b:1", "down")
			b.changeLeader()
			b.expectAfter(3*time.Hour, pb.Upgrade_PENDING)
			b.trouble.Clear()
			b.expectAfter(upgradeWeek/2-4*time.Hour, pb.Upgrade_PENDING)
			b.trouble.Store(nodeAddress(1), "down")
			b.expectAfter(5*time.Hour, pb.Upgrade_PENDING)
			b.trouble.Clear()
			b.expectAfter(time.Hour, pb.Upgrade_FINALIZING)
		})
	})
	for _, server := range []string{"b:1", nodeAddress(1)} {
		t.Run("begins again after "+server+" went back", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newUpgradeBed(t)
				b.expectAfter(3*time.Hour, pb.Upgrade_PENDING)
				for _, trouble := range []string{"old", "down"} {
					b.trouble.Store(server, trouble)
					b.expectRefusal(pb.Upgrade_FINALIZING, server)
					if u := b.expectAfter(time.Hour, pb.Upgrade_PENDING); u.LeftMs != nil || !strings.Contains(u.GetObstacle(), server) {
						t.Fatalf("while it is %s: %v", trouble, u)
					}
				}
				b.trouble.Clear()
				b.expectNewWeek()
			})
		})
	}
	t.Run("begins again after all went back", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newUpgradeBed(t)
			b.expectNewWeek()
			b.stop()
			time.Sleep(2 * upgradeWeek)
			b.changeLeader()
			b.expectNewWeek()
		})
	})
	t.Run("is held", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newUpgradeBed(t)
			b.expectNewWeek()
			b.mustApply(b.plan(pb.Upgrade_HELD))
			b.changeLeader()
			b.expectAfter(upgradeWeek+time.Hour, pb.Upgrade_HELD)
			b.mustApply(b.plan(pb.Upgrade_PENDING))
			b.expectNewWeek()
		})
	})
}

func TestFinalization(t *testing.T) {
	t.Run("waits for every server", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newUpgradeBed(t)
			b.mustApply(b.plan(pb.Upgrade_FINALIZING))
			b.expectRefusal(pb.Upgrade_HELD, "can no longer go back")
			b.announce("a", state.FeatureLevel)
			b.changeLeader()
			if u := b.expectAfter(time.Hour, pb.Upgrade_FINALIZING); !strings.Contains(u.GetObstacle(), "b:1") {
				t.Fatalf("b is not named: %v", u)
			}
			b.trouble.Store(nodeAddress(1), "old")
			b.announce("b", state.FeatureLevel)
			b.expectAfter(time.Hour, pb.Upgrade_FINALIZING)
			b.trouble.Clear()
			b.expectAfter(time.Hour, pb.Upgrade_FINALIZED)
			if row, err := state.ClusterRow(b.rows.View()); err != nil || row.GetCounters().GetObjects() != 0 {
				t.Fatalf("the record is left: %v, %v", row.GetCounters(), err)
			}
		})
	})
	t.Run("waits for the handshakes of a distant metaserver", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newUpgradeBed(t)
			b.trouble.Store("b:1", "distant")
			b.mustApply(b.plan(pb.Upgrade_FINALIZING))
			b.announce("a", state.FeatureLevel)
			b.announce("b", state.FeatureLevel)
			b.expectAfter(time.Hour, pb.Upgrade_FINALIZED)
		})
	})
	t.Run("loses to an earlier hold", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newUpgradeBed(t)
			finalize := b.plan(pb.Upgrade_FINALIZING)
			b.mustApply(b.plan(pb.Upgrade_HELD))
			if r, err := b.Propose(t.Context(), finalize); err != nil || protocol.Kind(r.GetKind()) != protocol.PreconditionFailed {
				t.Fatalf("%v, %v", r, err)
			}
			b.expectAfter(time.Hour, pb.Upgrade_HELD)
		})
	})
	for before, after := range map[pb.Upgrade_State]pb.Upgrade_State{pb.Upgrade_FINALIZING: pb.Upgrade_PENDING, pb.Upgrade_HELD: pb.Upgrade_HELD} {
		t.Run("a recovery while "+before.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newUpgradeBed(t)
				b.mustApply(b.plan(before))
				b.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
				b.expectAfter(time.Hour, after)
			})
		})
	}
}

func (b *upgradeBed) expectMigrationWaits(part string) {
	b.t.Helper()
	if u := b.expectAfter(2*upgradeTick, pb.Upgrade_MIGRATING); !strings.Contains(u.GetObstacle(), part) {
		b.t.Fatalf("the obstacle lacks %q: %v", part, u)
	}
}

func (b *upgradeBed) startMigration() {
	b.announce("a", featurelevel.Floor)
	b.announce("b", featurelevel.Floor)
	b.changeLeader()
}

func TestMigration(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Run("waits for every metaserver", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newStoppedBed(t, 5)
			b.announce("a", featurelevel.Floor)
			b.trouble.Store("b:1", "older")
			b.changeLeader()
			b.expectMigrationWaits("still runs on metaserver b (b:1);")
			b.trouble.Store("b:1", "down")
			b.expectMigrationWaits("has not started on metaserver b (b:1);")
			if _, err := b.d.PlanUpgrade(t.Context(), pb.Upgrade_FINALIZING); protocol.KindOf(err) != protocol.Unavailable {
				t.Errorf("a finalization gives %v", err)
			}
			b.trouble.Delete("b:1")
			b.expectMigrationWaits("not yet recorded by metaserver b (b:1);")
			b.announce("b", featurelevel.Floor)
			b.expectAfter(2*upgradeTick, pb.Upgrade_PENDING)
		})
	})
	t.Run("names a member whose join was cut off", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newStoppedBed(t, 5)
			b.members = []string{"a", "b", "c"}
			b.startMigration()
			b.expectMigrationWaits("metaserver c (joining)")
		})
	})
	t.Run("waits for an old blockserver, and not for a silent one", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newStoppedBed(t, 8)
			b.trouble.Store(nodeAddress(1), "older")
			b.startMigration()
			b.expectMigrationWaits("still runs on blockserver 1")
			b.trouble.Store(nodeAddress(1), "down")
			b.expectAfter(2*upgradeTick, pb.Upgrade_PENDING)
		})
	})
	t.Run("counts a large store of level 2 first", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newStoppedBed(t, 2)
			for i := range 10_001 {
				b.mustApply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{Bucket: "bucket", Name: fmt.Sprint(i)}}})
			}
			b.startMigration()
			b.expectAfter(4*upgradeTick, pb.Upgrade_PENDING)
			if row, err := state.ClusterRow(b.rows.View()); err != nil || !row.GetUsageCounted() {
				t.Errorf("the objects are not counted: %v", err)
			}
		})
	})
	t.Run("ignores an old hold, and deletes its record", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			b := newStoppedBed(t, 5)
			for _, name := range []string{"upgrade-to-level-6", "upgrade-to-level-9"} {
				b.mustApply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
					Bucket: protocol.BackupBucket, Name: name, UserMetadata: []*pb.Meta{{Key: "record1", Value: `{"generation":1,"held":true}`}},
				}}})
			}
			b.startMigration()
			b.expectNewWeek()
			b.announce("a", state.FeatureLevel)
			b.announce("b", state.FeatureLevel)
			b.expectAfter(3*upgradeTick, pb.Upgrade_FINALIZED)
			if row, err := state.ClusterRow(b.rows.View()); err != nil || row.GetCounters().GetObjects() != 0 {
				t.Errorf("a record is left: %v, %v", row.GetCounters(), err)
			}
		})
	})
}
