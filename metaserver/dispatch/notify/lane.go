package notify

import (
	"cmp"
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// lanePage bounds the events that one webhook delivery worker (lane) holds in memory.
	lanePage = protocol.MaxWebhookBatch
	// saveEvery is the minimum interval at which a delivery worker checkpoints its change feed cursor in the Raft log.
	// A new leader resends the events since the last checkpoint.
	saveEvery = time.Second
	// region is the S3 region in every event record. Metaservers do not know the gateways' region names.
	region = "us-east-1"
)

// lane sends the events of one bucket to one webhook.
type lane struct {
	*Notifier
	route
	to      *receiver
	changed protocol.Version
	// fed is signaled when the bucket's change feed may have new events.
	fed chan struct{}
	// stop cancels the delivery goroutine and waits for it to exit.
	stop func()

	// The lane's goroutine owns the fields below. All events up to position are delivered. unsaved means that the
	// cursor in the log is behind position.
	position protocol.Version
	unsaved  bool
	savedAt  time.Time
	// rest is the current backoff; 0 if there has been progress since the last failure.
	rest time.Duration
}

func (l *lane) start(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	l.fed, l.stop = make(chan struct{}, 1), func() { cancel(); <-done }
	go func() {
		defer close(done)
		defer l.failing.Delete(l.route)
		l.run(ctx)
	}()
}

func (l *lane) run(ctx context.Context) {
	for ctx.Err() == nil {
		more, err := l.sendPage(ctx)
		l.saveIfDue(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			if l.rest == 0 {
				l.cfg.Logger.Warn("events wait for a webhook; will try again", "webhook", l.webhook, "bucket", l.bucket, "error", err)
			}
			l.rest = min(max(2*l.rest, l.cfg.Rest), l.cfg.MaxRest)
			sleep.For(ctx, l.rest)
		case more:
		case l.unsaved:
			sleep.OrWake(ctx, saveEvery, l.fed)
		default:
			sleep.OrWake(ctx, l.cfg.Idle, l.fed)
		}
	}
}

// page is a batch of events read from a change feed. versions[i] is the feed position of records[i].
type page struct {
	records  []s3event.Record
	versions []*pb.Version
	feed     *pb.FeedAnswer
	// afterGap is set if the change feed has discarded undelivered events that preceded this batch.
	afterGap bool
}

// sendPage posts the next batch of events to the webhook, and reports whether the change feed has more. A rejected
// event is retried whatever the HTTP status, because a wrong token or a faulty receiver also causes 4xx.
func (l *lane) sendPage(ctx context.Context) (more bool, err error) {
	var p page
	err = l.cfg.Look(ctx, func(r state.Reader) (err error) { p, err = l.readPage(r); return err })
	if err != nil || p.feed == nil {
		return false, err
	}
	for from := 0; from < len(p.records); from += l.to.batch {
		to := min(from+l.to.batch, len(p.records))
		if err := l.to.post(ctx, p.records[from:to]); err != nil {
			if ctx.Err() == nil {
				l.failures.WithLabelValues(l.webhook).Inc()
				l.failing.Store(l.route, failure{err.Error(), p.versions[to-1]})
			}
			return false, err
		}
		l.sent.WithLabelValues(l.webhook).Add(float64(to - from))
		if err := l.advance(ctx, &p, p.versions[to-1]); err != nil {
			return false, err
		}
	}
	if len(p.feed.GetEvents()) > 0 || p.afterGap {
		err = l.advance(ctx, &p, p.feed.GetCursor())
	}
	return p.feed.GetMore(), err
}

func (l *lane) readPage(r state.Reader) (p page, err error) {
	d, err := state.FindDeliveryToSend(r, l.bucket, l.webhook)
	if d == nil {
		return p, err
	}
	row, err := state.BucketRow(r, l.bucket)
	head, failed := state.FeedHead(r, l.bucket)
	if err = cmp.Or(err, failed); err != nil {
		return p, err
	}
	l.position = l.position.Max(state.VersionFromPB(d.GetCursor()))
	after := l.position.Max(state.VersionFromPB(head.GetFloor()))
	p.afterGap = after != l.position
	if p.feed, err = state.ReadKeptFeed(r, &pb.FeedRequest{Bucket: l.bucket, After: state.VersionToPB(after), Limit: lanePage}); err != nil {
		return p, err
	}
	webhook, newRecord := l.to.row.GetTarget(), s3event.NewRecord
	if webhook.GetMinioFormat() {
		newRecord = s3event.NewMinIORecord
	}
	for _, e := range p.feed.GetEvents() {
		if rule := selectRule(d.RulesAt(state.VersionFromPB(e.GetVersion())), webhook, e); rule != nil && !movemark.IsImport(e) {
			source := s3event.Source{Bucket: l.bucket, Owner: state.BucketOwner(row), Region: region, Configuration: rule.GetId()}
			p.records, p.versions = append(p.records, newRecord(source, e)), append(p.versions, e.GetVersion())
		}
	}
	return p, nil
}

// selectRule returns the first rule that selects an event, or nil. So rules that overlap send it once.
func selectRule(rules []*pb.NotificationRule, to *pb.Webhook, e *pb.FeedEvent) *pb.NotificationRule {
	for _, r := range rules {
		if s3event.Selects(r, to, e) {
			return r
		}
	}
	return nil
}

// advance moves the delivery's position in the change feed forward. A gap of lost events is recorded only when delivery
// gets past it, so a long outage counts as one gap, not one per retry.
func (l *lane) advance(ctx context.Context, p *page, to *pb.Version) error {
	if p.afterGap {
		if err := l.save(ctx, true); err != nil {
			return err
		}
		p.afterGap = false
		l.cfg.Logger.Warn("the feed has deleted events before a webhook had them", "webhook", l.webhook, "bucket", l.bucket, "after", l.position)
	}
	l.position, l.unsaved, l.rest = state.VersionFromPB(to), true, 0
	if _, failed := l.failing.LoadAndDelete(l.route); failed {
		l.cfg.Logger.Info("a webhook accepts events again", "webhook", l.webhook, "bucket", l.bucket)
	}
	l.saveIfDue(ctx)
	return nil
}

// saveIfDue checkpoints the delivery cursor periodically. It ignores errors: the next call retries, and a lagging
// cursor only causes duplicate events.
func (l *lane) saveIfDue(ctx context.Context) {
	if l.unsaved && time.Since(l.savedAt) >= saveEvery {
		_ = l.save(ctx, false)
	}
}

func (l *lane) save(ctx context.Context, passGap bool) error {
	q := &record.AdvanceDelivery{Bucket: l.bucket, Webhook: l.webhook, Cursor: state.VersionToPB(l.position), PassGap: passGap}
	_, err := l.cfg.Propose(ctx, &record.Command{Body: &record.Command_AdvanceDelivery{AdvanceDelivery: q}})
	l.savedAt, l.unsaved = time.Now(), l.unsaved && err != nil
	return err
}
