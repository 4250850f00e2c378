package replica

import (
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/replica/logstore"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// steadyTiming sets timeouts for three replicas that share one machine.
func steadyTiming(cfg *Config) {
	cfg.noSync = false
	cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaderLeaseTimeout = 2*time.Second, 2*time.Second, time.Second
	cfg.CommitTimeout, cfg.Pace = 25*time.Millisecond, 0
}

// BenchmarkPropose commits small objects through three replicas. It compares that with the
// log store alone, which writes entries of the same mean size: %ofstore is the speed of the
// replicas in percent of the store's. The three replicas share this machine's disk, so
// %of3stores compares them with three stores that write at the same time.
func BenchmarkPropose(b *testing.B) {
	for _, workers := range []int{1, 64, 256} {
		b.Run(fmt.Sprint(workers), func(b *testing.B) {
			g := newGroupInEveryTier(b, 3, func(cfg *Config) {
				steadyTiming(cfg)
				cfg.inFlight, _ = strconv.Atoi(os.Getenv("ASHLAR_IN_FLIGHT"))
			})
			l := g.leader()
			value := string(make([]byte, 100))
			before := l.Status()
			var took time.Duration
			var alone, three, batch float64
			b.ResetTimer()
			for half := range 2 {
				start := time.Now()
				runWorkers(b, workers, b.N/2+1, func(i int) error {
					_, err := l.Propose(b.Context(), putCommand(fmt.Sprintf("key-%d", i%1000), value))
					return err
				})
				took += time.Since(start)
				if half == 0 {
					now := l.Status()
					batch = float64(now.Commands-before.Commands) / float64(now.Entries-before.Entries)
					alone, three = measureStore(b, int(batch+0.5), 1), measureStore(b, int(batch+0.5), 3)
				}
			}
			b.StopTimer()
			rate := float64(b.N) / took.Seconds()
			b.ReportMetric(rate, "commits/s")
			b.ReportMetric(batch, "batch")
			b.ReportMetric(alone*batch, "store/s")
			b.ReportMetric(100*rate/(alone*batch), "%ofstore")
			b.ReportMetric(100*rate/(three*batch), "%of3stores")
		})
	}
}

// measureStore returns how many entries per second a log store writes durably. Each entry
// has this many commands. With several stores at the same time, it returns their mean.
func measureStore(b *testing.B, commands, stores int) float64 {
	one, err := putCommand("key-123", string(make([]byte, 100))).MarshalVT()
	if err != nil {
		b.Fatal(err)
	}
	entry := make([]byte, commands*(len(one)+3))
	var total atomic.Uint64
	var group sync.WaitGroup
	start := time.Now()
	for range stores {
		path := b.TempDir() + "/raft.db"
		group.Go(func() {
			s, err := logstore.Open(logstore.Config{Path: path})
			if err != nil {
				b.Error(err)
				return
			}
			defer s.Close()
			for n := uint64(1); time.Since(start) < 500*time.Millisecond; n++ {
				if err := s.StoreLog(&raft.Log{Index: n, Term: 1, Data: entry}); err != nil {
					b.Error(err)
				}
				total.Add(1)
			}
		})
	}
	group.Wait()
	return float64(total.Load()) / time.Since(start).Seconds() / float64(stores)
}

func BenchmarkView(b *testing.B) {
	for _, workers := range []int{1, 64} {
		b.Run(fmt.Sprint(workers), func(b *testing.B) {
			g := newGroupInEveryTier(b, 3, steadyTiming)
			l := g.leader()
			g.put("key", "value")
			b.ResetTimer()
			start := time.Now()
			runWorkers(b, workers, b.N, func(int) error {
				v, err := l.View(b.Context(), pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
				if err != nil {
					return err
				}
				return v.Close()
			})
			b.ReportMetric(float64(b.N)/time.Since(start).Seconds(), "views/s")
		})
	}
}

// runWorkers makes n calls, on this many goroutines.
func runWorkers(b *testing.B, workers, n int, fn func(i int) error) {
	var next atomic.Int64
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for i := next.Add(1); i <= int64(n); i = next.Add(1) {
				if err := fn(int(i)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	group.Wait()
}
