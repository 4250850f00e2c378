package dispatch_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// expiryBed is a leader in the time of package synctest, which begins at midnight.
type expiryBed struct {
	*bed
	d        *dispatch.Dispatcher
	registry *prometheus.Registry
}

func newExpiryBed(t *testing.T) expiryBed { return newExpiryBedWith(newBed(t, 0), 0) }

// slowLog takes its time for each read.
type slowLog struct {
	*bed
	delay time.Duration
}

func (s slowLog) View(ctx context.Context, level pb.Level, min protocol.Version) (state.View, error) {
	if s.delay > 0 && !sleep.For(ctx, s.delay) {
		return nil, ctx.Err()
	}
	return s.bed.View(ctx, level, min)
}

func newExpiryBedWith(b *bed, readDelay time.Duration) expiryBed {
	registry := prometheus.NewRegistry()
	return expiryBed{b, dispatch.New(dispatch.Config{
		Log: slowLog{b, readDelay}, Registry: registry, Ping: func(context.Context, string) (*pb.BlockserverStatus, error) { return nil, nil },
		Timing: dispatch.Timing{
			TrashTick: 10 * time.Minute, SessionIdle: 10 * time.Hour, PingEvery: time.Hour, UnreferenceTick: time.Hour, LevelTick: time.Hour, DigestTick: time.Hour, RoundTick: time.Hour,
		},
	}), registry}
}

func (b expiryBed) changeOf(rule lifecycle.Rule) *pb.BucketChange {
	value, err := lifecycle.Encode(lifecycle.Config{Rules: []lifecycle.Rule{rule}}, time.Now())
	if err != nil {
		b.t.Fatal(err)
	}
	return &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: value}}}
}

func (b expiryBed) fill(bucket string, objects int, rule lifecycle.Rule) {
	b.mustApply(&record.Command{Body: &record.Command_CreateBucket{CreateBucket: &pb.BucketCreateRequest{Bucket: bucket, Change: b.changeOf(rule)}}})
	for i := range objects {
		b.put(&pb.CommitRequest{Bucket: bucket, Name: fmt.Sprint(i)})
	}
}

func (b expiryBed) put(q *pb.CommitRequest) {
	b.mustApply(&record.Command{NowUnixMs: time.Now().UnixMilli(), Body: &record.Command_Commit{Commit: q}})
}

func (b expiryBed) update(bucket string, change *pb.BucketChange) {
	b.mustApply(&record.Command{NowUnixMs: time.Now().UnixMilli(), Body: &record.Command_UpdateBucket{UpdateBucket: &pb.BucketUpdateRequest{Bucket: bucket, Change: change}}})
}

func (b *bed) clusterRow() *record.Cluster {
	c, err := state.ClusterRow(b.rows.View())
	if err != nil {
		b.t.Fatal(err)
	}
	return c
}

func (b expiryBed) pause(classes uint32) {
	c := b.clusterRow()
	c.Settings.PausedClasses = classes
	b.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: c.Settings, IfVersion: c.SettingsVersion}}})
}

// after lets time pass, and expects so many objects then.
func (b expiryBed) after(d time.Duration, objects uint64) {
	b.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if got := b.clusterRow().Counters.Objects; got != objects {
		b.t.Fatalf("at %v there are %d objects, not %d", time.Now(), got, objects)
	}
}

func (b expiryBed) examined() float64 {
	families, _ := b.registry.Gather()
	for _, f := range families {
		if f.GetName() == "ashlar_meta_lifecycle_examined_total" {
			return f.Metric[0].Counter.GetValue()
		}
	}
	return -1
}

func (b expiryBed) describeJobs(ended bool) string {
	jobs, err := b.d.Jobs(context.Background(), ended)
	if err != nil {
		b.t.Fatal(err)
	}
	var lines []string
	for _, j := range jobs {
		lines = append(lines, strings.TrimSpace(j.Id+" "+j.State+" "+j.About+" "+j.WaitsFor))
	}
	return strings.Join(lines, "; ")
}

// TestExpiryInAnIdleCluster: objects expire without any request, also across a change of the leader, and the
// leader walks only when there is a reason.
func TestExpiryInAnIdleCluster(t *testing.T) {
	tier.Need(t, tier.CI)
	synctest.Test(t, func(t *testing.T) {
		b := newExpiryBed(t)
		b.fill("long", 250, lifecycle.Rule{Days: 2})
		b.fill("short", 5, lifecycle.Rule{Days: 1})
		end := b.runDispatcher(b.d, 1)
		b.after(time.Hour, 255) // A new leader's digest mark takes a version, so a second walk may follow.
		version, examined := b.version(), b.examined()
		b.after(22*time.Hour, 255)
		if b.version() != version || b.examined() != examined || examined < 255 {
			t.Errorf("an idle cluster went from version %s to %s, and examined %v rows", version, b.version(), b.examined())
		}
		if lacks := 23*time.Hour - time.Duration(b.clusterRow().ElapsedMs)*time.Millisecond; lacks > time.Hour {
			t.Errorf("the log has not counted the last %v", lacks)
		}
		b.after(2*time.Hour, 250)
		end()
		b.runDispatcher(b.d, 1)
		b.after(22*time.Hour, 250)
		b.after(2*time.Hour, 0)
		b.after(time.Hour, 0)
		index := b.clusterRow().AppliedIndex
		if b.after(24*time.Hour, 0); b.clusterRow().AppliedIndex != index {
			t.Error("the log grows although nothing waits")
		}
	})
}

func TestExpiryPauses(t *testing.T) {
	tier.Need(t, tier.CI)
	for classes, next := range map[uint32]string{1 << state.PausedLifecycle: "`ashlar lifecycle resume`", state.HeldByRestore: "`ashlar gc resume`"} {
		synctest.Test(t, func(t *testing.T) {
			b := newExpiryBed(t)
			b.fill("bucket", 3, lifecycle.Rule{Days: 1})
			b.pause(classes)
			b.runDispatcher(b.d, 1)
			b.after(25*time.Hour, 3)
			if got := b.describeJobs(false); !strings.HasPrefix(got, "lifecycle-bucket running bucket: 0 examined, 0 expired, 0 locked "+next) {
				t.Errorf("during the pause: %s", got)
			}
			b.pause(0)
			b.after(11*time.Minute, 0)
			if got := b.describeJobs(true); got != "lifecycle-bucket done bucket: 3 examined, 3 expired, 0 locked" || b.describeJobs(false) != "" {
				t.Errorf("after the pause: %s", got)
			}
		})
	}
}

// TestALegalHoldLeavesTheClusterIdle: a version that only its lock keeps is neither proposed nor examined again.
func TestALegalHoldLeavesTheClusterIdle(t *testing.T) {
	tier.Need(t, tier.CI)
	synctest.Test(t, func(t *testing.T) {
		b := newExpiryBed(t)
		b.fill("bucket", 0, lifecycle.Rule{NoncurrentDays: 1})
		b.update("bucket", &pb.BucketChange{Versioning: pb.Versioning_VERSIONING_ENABLED, ObjectLock: true})
		b.put(&pb.CommitRequest{Bucket: "bucket", Name: "a", Lock: &pb.LockChange{LegalHold: new(true)}})
		held := protocol.VersionIDOf(b.version())
		b.put(&pb.CommitRequest{Bucket: "bucket", Name: "a"})
		b.runDispatcher(b.d, 1)
		b.after(26*time.Hour, 1)
		index, examined := b.clusterRow().AppliedIndex, b.examined()
		b.after(50*time.Hour, 1)
		if got := b.describeJobs(true); !strings.HasSuffix(got, "0 expired, 1 locked") || b.clusterRow().AppliedIndex != index || b.examined() != examined {
			t.Errorf("%s; the log grew by %d entries, and %v more rows were examined", got, b.clusterRow().AppliedIndex-index, b.examined()-examined)
		}
		b.mustApply(&record.Command{Body: &record.Command_SetLock{SetLock: &pb.LockRequest{Bucket: "bucket", Name: "a", VersionId: held, Change: &pb.LockChange{LegalHold: new(false)}}}})
		b.after(11*time.Minute, 1)
		if v, err := state.FindVersion(b.rows.View(), "bucket", "a", held); v != nil || err != nil {
			t.Errorf("the version has outlived its legal hold: %v", err)
		}
	})
}

// TestALongWalkEnds: a walk reaches the last name although it is interrupted after every two steps. What it has passed
// under other rules is examined again, and then the cluster is idle.
func TestALongWalkEnds(t *testing.T) {
	const objects, step = 4500, time.Minute
	large := lifecycle.Rule{Date: time.Unix(0, 0), LargerThan: new(int64(0))}
	for _, newLeaders := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := newExpiryBedWith(newBed(t, 0), step)
			b.fill("bucket", objects, large)
			b.put(&pb.CommitRequest{Bucket: "bucket", Name: "last", Inline: []byte("x"), Size: 1})
			end := b.runDispatcher(b.d, 1)
			for _, left := range []uint64{objects + 1, objects + 1, objects} {
				before := b.examined()
				for seen := before; seen < min(before+2000, objects); seen = b.examined() {
					time.Sleep(step / 4)
					if synctest.Wait(); b.examined() > seen+1000 {
						t.Fatalf("one step has examined %v rows", b.examined()-seen)
					}
				}
				if b.after(0, left); before == 0 {
					b.put(&pb.CommitRequest{Bucket: "bucket", Name: "0", Inline: []byte("x"), Size: 1})
				}
				if !newLeaders {
					b.update("bucket", b.changeOf(large))
					continue
				}
				end()
				end = b.runDispatcher(b.d, 1)
			}
			b.after(3*time.Hour, objects-1)
			index, examined := b.clusterRow().AppliedIndex, b.examined()
			if b.after(3*time.Hour, objects-1); b.clusterRow().AppliedIndex != index || b.examined() != examined {
				t.Error("the walks never end")
			}
		})
	}
}
