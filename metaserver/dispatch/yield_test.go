package dispatch_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestRepairOfALastCopyDoesNotYield: one block has copies on nodes 1 and 2, and node 3 is to get the next.
func TestRepairOfALastCopyDoesNotYield(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, c := range []struct {
		name     string
		happen   func(*bed, *silence)
		mayYield bool
	}{
		{"both copies answer", func(*bed, *silence) {}, true},
		{"yielding is off", func(b *bed, _ *silence) { b.stopYielding() }, false},
		{"one is silent", func(_ *bed, s *silence) { s.setSilent(2, true) }, false},
		{"one is lost", func(b *bed, _ *silence) {
			b.nodes[1].withLock(func() { clear(b.nodes[1].files) }) // The inventory finds that.
		}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBed(t, 3)
			b.commitObject("a", 1, 2)
			for _, n := range b.nodes {
				n.answer = func(o *pb.Order) *pb.OrderAnswer {
					if o.Kind != pb.OrderKind_ORDER_KIND_COPY {
						return nil
					}
					return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_HANDED_BACK}
				}
			}
			d, silent := b.newPingingDispatcher()
			b.runDispatcher(d, 1)
			lastOrderYields := func(want bool) func() bool {
				return func() (found bool) {
					n := b.nodes[2]
					n.withLock(func() {
						last := len(n.seen) - 1
						found = last >= 0 && len(n.seen[last].Orders) > 0 && n.seen[last].MayYield == want
					})
					return found
				}
			}
			wait.Until(t, "an order that may yield", lastOrderYields(true))
			c.happen(b, silent)
			time.Sleep(5 * time.Second)
			if !lastOrderYields(c.mayYield)() {
				t.Errorf("%s: want an order with may_yield %v", c.name, c.mayYield)
			}
		})
	}
}

// TestLifecycleYields: a walk takes half of the leader's time, or a quarter while users keep it busy.
func TestLifecycleYields(t *testing.T) {
	const step = 50 * time.Millisecond
	for requests, want := range map[int]time.Duration{0: 2 * step, yield.BusyRequests: 4 * step} {
		synctest.Test(t, func(t *testing.T) {
			b := newExpiryBedWith(newBed(t, 0), step)
			b.fill("bucket", 1001, lifecycle.Rule{Days: 1})
			for range requests {
				b.d.Users().NoteRequest()
			}
			b.runDispatcher(b.d, 1)
			awaitExamined := func(rows float64) time.Time {
				for end := time.Now().Add(time.Minute); b.examined() < rows && time.Now().Before(end); synctest.Wait() {
					time.Sleep(step / 2)
				}
				return time.Now()
			}
			if first := awaitExamined(1000); awaitExamined(1001).Sub(first) != want {
				t.Errorf("after %d requests two steps are %v apart, want %v", requests, time.Since(first), want)
			}
		})
	}
}

func (b *bed) stopYielding() {
	c := b.clusterRow()
	c.Settings.NeverYields = true
	b.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: c.Settings, IfVersion: c.SettingsVersion}}})
}

func TestMetricShowsThatTheLeaderYields(t *testing.T) {
	for want, yields := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b := expiryBed{bed: newBed(t, 0), registry: prometheus.NewRegistry()}
			b.d = dispatch.New(dispatch.Config{Log: b.bed, Nodes: b.bed, Registry: b.registry, Timing: quickTiming, Ping: func(context.Context, string) (*pb.BlockserverStatus, error) { return nil, nil }})
			if !yields {
				b.stopYielding()
			}
			b.runDispatcher(b.d, 1)
			synctest.Wait()
			for range yield.BusyRequests {
				b.d.Users().NoteRequest()
			}
			families, _ := b.registry.Gather()
			for _, f := range families {
				if f.GetName() == "ashlar_meta_yielding" && f.Metric[0].Gauge.GetValue() == float64(want) {
					return
				}
			}
			t.Errorf("ashlar_meta_yielding is not %d", want)
		})
	}
}

func TestConversionRunsWithoutErasureCodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 4)
		b.commitObject("a", 1, 2, 3)
		b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "bucket", Redundancy: 4}}})
		b.runDispatcher(b.newDispatcher(), 1)
		wait.Until(t, "the fourth copy", func() bool { return len(b.blockRow("a").Copies) == 4 })
	})
}

func TestConversionPauses(t *testing.T) {
	tier.Need(t, tier.CI)
	synctest.Test(t, func(t *testing.T) {
		b := expiryBed{bed: newBed(t, 3)}
		b.commitObject("a", 1, 2, 3)
		b.pause(1 << state.PausedConvert)
		put := &record.PutBucket{Bucket: "bucket", Code: 2<<8 | 1, Convert: true, AcceptZoneLoss: true, MayWeaken: true}
		b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: put}})
		b.runDispatcher(b.newDispatcher(), 1)
		isConverted := func() bool { return state.BlockCode(b.blockRow("a")) != 0 }
		if time.Sleep(5 * time.Second); isConverted() {
			t.Error("the object is converted during the pause")
		}
		b.pause(0)
		wait.Until(t, "the conversion", isConverted)
	})
}
