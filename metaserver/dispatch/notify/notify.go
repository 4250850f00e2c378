// Package notify sends the events of change feeds to webhooks. Only the leader runs it.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// Each delivery, which is a pair of a bucket and a webhook, has a lane: a goroutine that reads the feed after the
// delivery's cursor and posts what the rules select. The feed is the only queue, so a receiver that is down costs no
// memory, delays no write and holds up no other lane.
//
// Invariants:
//
//   - An event is sent only after the webhook has accepted all earlier events of its bucket. Each leader guarantees
//     this independently, so it also holds while a deposed leader still believes that it leads.
//   - The checkpointed cursor never passes an undelivered event, unless the Raft log records that events were lost. A
//     new leader resumes from that cursor, and may send some events again.
//   - Requests go only to the URL that an operator has registered: no redirect is followed, and no proxy is used.
package notify

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Config has the settings of a Notifier. All are required.
type Config struct {
	Log Log
	// Look calls fn with the leader's state, unless that is known to be rolled back.
	Look    func(ctx context.Context, fn func(state.Reader) error) error
	Propose func(ctx context.Context, cmd *record.Command) (*record.Result, error)
	// OpenToken decrypts the token of a webhook that has one.
	OpenToken func(*record.Webhook) (string, error)
	// Idle is the polling interval while no bucket has a webhook. Rest is the backoff after a failed request. It
	// doubles with each failure, up to MaxRest.
	Idle, Rest, MaxRest time.Duration
	Registry            prometheus.Registerer
	Logger              *slog.Logger
}

// Notifier delivers bucket events to webhooks while this server is the leader. It is safe for concurrent use.
type Notifier struct {
	cfg            Config
	wake           chan struct{}
	sent, failures *prometheus.CounterVec
	// failing maps each bucket and webhook pair (route) whose last request failed to that failure.
	failing sync.Map
}

// route identifies a delivery by its bucket and webhook.
type route struct{ bucket, webhook string }

// failure says why delivery to a webhook is stuck. event is the last event in the failed request.
type failure struct {
	why   string
	event *pb.Version
}

// New returns a Notifier. It does nothing before Run.
func New(cfg Config) *Notifier {
	counter := func(name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"webhook"})
	}
	n := &Notifier{
		cfg: cfg, wake: make(chan struct{}, 1),
		sent:     counter("ashlar_meta_webhook_events_total", "Events that a webhook has accepted from this server as the leader."),
		failures: counter("ashlar_meta_webhook_failures_total", "Requests to a webhook that have failed."),
	}
	cfg.Registry.MustRegister(n.sent, n.failures)
	return n
}

// Wake is called when a bucket may have received its first notification rules. It never blocks.
func (n *Notifier) Wake() { signal(n.wake) }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// AddFailures adds the current delivery failures, which only the leader knows, to webhooks.
func (n *Notifier) AddFailures(webhooks []*pb.WebhookInfo) {
	for _, w := range webhooks {
		for _, d := range w.GetDeliveries() {
			if found, ok := n.failing.Load(route{d.GetBucket(), w.GetWebhook().GetName()}); ok {
				d.Failure, d.Failed = found.(failure).why, found.(failure).event
			}
		}
	}
}

// FindFailing returns a webhook whose last request for the bucket has failed, or "".
func (n *Notifier) FindFailing(bucket string) string {
	for key := range n.failing.Range {
		if r := key.(route); r.bucket == bucket {
			return r.webhook
		}
	}
	return ""
}

// Run sends events until ctx ends.
func (n *Notifier) Run(ctx context.Context) {
	l := &leadership{Notifier: n, lanes: map[route]*lane{}, receivers: map[string]*receiver{}}
	defer l.arrange(ctx, nil, nil)
	for ctx.Err() == nil {
		hasLanes := false
		err := n.cfg.Look(ctx, func(r state.Reader) error {
			err := l.follow(ctx, r)
			hasLanes = len(l.lanes) > 0
			return err
		})
		if err == nil && hasLanes {
			AwaitCommit(ctx, n.cfg.Log, l.seen, len(l.lanes))
			continue
		}
		if err != nil && ctx.Err() == nil {
			n.cfg.Logger.Warn("background work failed; will try again", "step", "webhooks", "error", err)
		}
		sleep.OrWake(ctx, n.cfg.Idle, n.wake)
	}
}

// leadership holds the state of one call of Run.
type leadership struct {
	*Notifier
	lanes     map[route]*lane
	receivers map[string]*receiver
	// arranged is the version of the webhook configuration that the running delivery workers reflect. seen is the last
	// metadata version for which they were woken.
	arranged, seen protocol.Version
}

// follow reconciles the delivery workers with the webhook configuration, and wakes those whose change feed has new
// events.
func (l *leadership) follow(ctx context.Context, r state.Reader) error {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return err
	}
	if changed := state.VersionFromPB(cluster.GetWebhooksChanged()); changed != l.arranged {
		webhooks, err := state.Webhooks(r)
		deliveries, failed := state.Deliveries(r)
		if err = cmp.Or(err, failed); err != nil {
			return err
		}
		l.arrange(ctx, webhooks, deliveries)
		l.arranged = changed
	}
	present := state.PresentVersion(cluster)
	if present == l.seen {
		return nil
	}
	for at, one := range l.lanes {
		feed, err := state.FeedHead(r, at.bucket)
		if err != nil {
			return err
		}
		if l.seen.Less(state.VersionFromPB(feed.GetLast())) {
			signal(one.fed)
		}
	}
	l.seen = present
	return nil
}

// arrange starts and stops delivery workers, one per bucket and webhook. A worker whose configuration has changed
// restarts at once from its current feed position.
func (l *leadership) arrange(ctx context.Context, webhooks []*record.Webhook, deliveries []state.Delivery) {
	receivers := map[string]*receiver{}
	for _, w := range webhooks {
		name := w.GetTarget().GetName()
		if receivers[name] = l.receivers[name]; receivers[name] == nil || receivers[name].version != state.VersionFromPB(w.GetVersion()) {
			receivers[name] = newReceiver(w, l.cfg.OpenToken)
		}
	}
	lanes := map[route]*lane{}
	for _, d := range deliveries {
		at, changed := route{d.Bucket, d.Webhook}, state.VersionFromPB(d.GetChanged())
		old := l.lanes[at]
		if delete(l.lanes, at); old != nil && old.to == receivers[d.Webhook] && old.changed == changed {
			lanes[at] = old
			continue
		}
		lanes[at] = &lane{Notifier: l.Notifier, route: at, to: receivers[d.Webhook], changed: changed}
		if old != nil {
			old.stop()
			lanes[at].position, lanes[at].unsaved = old.position, old.unsaved
		}
		lanes[at].start(ctx)
	}
	for _, ended := range l.lanes {
		ended.stop()
	}
	for name, old := range l.receivers {
		if receivers[name] != old {
			old.close()
		}
	}
	l.lanes, l.receivers = lanes, receivers
}
