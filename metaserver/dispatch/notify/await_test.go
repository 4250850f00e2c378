package notify

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// memoryLog is the real state machine without Raft, so that it runs in fake time.
type memoryLog struct {
	t       *testing.T
	mu      sync.Mutex
	table   *table.Memory
	machine *state.Machine
	index   uint64
	applied chan struct{}
	// cannotWait makes it refuse versions that it does not have, as a server without a leader does.
	cannotWait atomic.Bool
}

func (l *memoryLog) apply(c *record.Command) {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	data, _ := (&record.Entry{Commands: []*record.Command{c}}).MarshalVT()
	l.index++
	if results, err := l.machine.Apply(l.index, 1, data); err != nil || results[0].Kind != 0 {
		l.t.Fatal(results, err)
	}
	close(l.applied)
	l.applied = make(chan struct{})
}

func (l *memoryLog) View(ctx context.Context, _ pb.Level, least protocol.Version) (state.View, error) {
	for ctx.Err() == nil {
		l.mu.Lock()
		if !l.machine.Version().Less(least) {
			defer l.mu.Unlock()
			return l.table.View(), nil
		}
		applied := l.applied
		l.mu.Unlock()
		if l.cannotWait.Load() {
			break
		}
		select {
		case <-applied:
		case <-ctx.Done():
		}
	}
	return nil, protocol.Errorf(protocol.Unavailable, "the version has not come")
}

func TestNotifierWaitsForCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &memoryLog{t: t, table: table.NewMemory(), applied: make(chan struct{})}
		var err error
		if log.machine, err = state.Open(log.table); err != nil {
			t.Fatal(err)
		}
		log.apply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
			Cluster: []byte("sixteen bytes id"), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: state.FeatureLevel},
		}}})
		log.apply(&record.Command{Body: &record.Command_PutWebhook{PutWebhook: &record.Webhook{Target: &pb.Webhook{Name: "hook", Url: "http://127.0.0.1:1/"}}}})
		// No event of this test matches the rule, so nothing is posted.
		rules, _ := (&pb.Notifications{Rules: []*pb.NotificationRule{{Webhook: "hook", Events: []string{"s3:ObjectRemoved:*"}}}}).MarshalVT()
		log.apply(&record.Command{Body: &record.Command_CreateBucket{CreateBucket: &pb.BucketCreateRequest{
			Bucket: "docs", Change: &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_NOTIFICATIONS, Value: rules}}},
		}}})
		put := func(bucket string) {
			log.apply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{Bucket: bucket, Name: "a"}}})
		}

		var looks, checkpoints atomic.Int64
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() {
			New(Config{
				Log: log, Idle: time.Hour, Registry: prometheus.NewRegistry(), Logger: slog.New(slog.DiscardHandler),
				Look: func(ctx context.Context, fn func(state.Reader) error) error {
					looks.Add(1)
					view, err := log.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
					if err != nil {
						return err
					}
					defer view.Close()
					return fn(view)
				},
				Propose: func(context.Context, *record.Command) (*record.Result, error) {
					checkpoints.Add(1)
					return &record.Result{}, nil
				},
			}).Run(ctx)
		})
		countLooks := func(during func()) int64 {
			synctest.Wait()
			looks.Store(0)
			during()
			synctest.Wait()
			return looks.Load()
		}

		if n := countLooks(func() { time.Sleep(time.Minute) }); n != 0 {
			t.Errorf("an idle notifier has read the state %d times", n)
		}
		countLooks(func() { put("docs") })
		if checkpoints.Load() != 1 {
			t.Error("the event was not handled at once")
		}
		busy := countLooks(func() {
			for range 1000 {
				put("other")
				time.Sleep(pausePerFeed / 10)
			}
		})
		if busy > 101 {
			t.Errorf("1,000 commits in %v have caused %d reads", 100*pausePerFeed, busy)
		}
		log.cannotWait.Store(true)
		put("other")
		if n := countLooks(func() { time.Sleep(10 * maxPause) }); n > 12 {
			t.Errorf("%d reads in %v while the log cannot wait", n, 10*maxPause)
		}
	})
}
