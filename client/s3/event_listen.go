package s3

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// watchPage bounds the events that a stream holds in memory.
	watchPage = 100
	// watchPing is the keep-alive interval of a stream while the cluster responds. Proxies close idle connections.
	watchPing = 5 * time.Second
	// watchPause is how long a stream waits after the cluster has not responded.
	watchPause = time.Second
)

// EndWatches terminates the event streams of `mc watch`, including any opened later. They never end by themselves, so a
// server calls it on shutdown, for example with http.Server.RegisterOnShutdown.
func (g *Gateway) EndWatches() { g.endWatches() }

var errWatchEnded = refuse("InvalidRequest", "the gateway is shutting down; watch again")

// listen implements MinIO's ListenBucketNotification for `mc watch`: it streams new events as lines of JSON until the
// client disconnects. It waits out cluster outages, because the client has no cursor to resume from. Any other error
// aborts the connection, so that it does not look like a normal end. listen does not enable the bucket's change feed,
// because a list-only access key must not change what the cluster stores.
func (q *request) listen() error {
	feed := client.FeedQuery{Prefix: q.query.Get("prefix"), Limit: watchPage}
	page, err := q.readFeed(q.ctx(), feed)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(q.ctx())
	defer cancel()
	defer context.AfterFunc(q.gateway.watches, cancel)()
	q.streams, feed.Wait = true, watchPing
	q.response.Header().Set("Content-Type", "application/x-ndjson")
	q.response.Header().Set("X-Accel-Buffering", "no") // Otherwise nginx holds the lines back.
	for pinged := (time.Time{}); ; {
		if cursor := page.GetCursor(); cursor != nil {
			feed.After = pbversion.From(cursor)
		}
		if messages := q.selectEvents(page.GetEvents()); len(messages) > 0 || time.Since(pinged) >= watchPing/2 {
			if pinged = time.Now(); q.sendLines(messages) != nil {
				return nil // the client has left
			}
		}
		page, err = q.readFeed(ctx, feed)
		switch kind := protocol.KindOf(err); {
		case q.ctx().Err() != nil:
			return nil
		case ctx.Err() != nil:
			return errWatchEnded
		case kind == protocol.Unavailable || kind == protocol.Busy || kind == protocol.UnknownOutcome:
			sleep.For(ctx, watchPause)
		case err != nil:
			return err
		}
	}
}

// readFeed returns a page of the change feed, if the client is still authorized to read it.
func (q *request) readFeed(ctx context.Context, feed client.FeedQuery) (*pb.FeedAnswer, error) {
	page, err := q.gateway.client.ReadFeedMessage(ctx, q.bucket, feed)
	if refusal := q.checkWatcher(ctx, feed.Prefix); refusal != nil {
		return nil, refusal
	}
	return page, err
}

// checkWatcher revalidates the access key, because an event stream can outlive it. With delegated authentication, the
// metaservers do this instead.
func (q *request) checkWatcher(ctx context.Context, prefix string) error {
	if q.ticket != nil || q.signed == nil {
		return nil
	}
	key, err := q.gateway.cfg.Keys.FindKey(ctx, q.keyID, q.signed.at)
	if err == nil && (key.Secret != q.key.Secret || !key.allows(List, q.bucket, prefix)) {
		return refuse("AccessDenied", "the access key may not list this bucket or prefix; `ashlar key can` says why")
	}
	return explainKey(q.keyID, err)
}

// selectEvents returns the events that the request has subscribed to. It ignores event types that Ashlar never emits,
// because mc by default also subscribes to reads.
func (q *request) selectEvents(events []*pb.FeedEvent) (messages []s3event.Message) {
	source := s3event.Source{Bucket: q.bucket, Owner: q.row.Owner, Region: q.gateway.cfg.Region}
	wanted := q.query["events"]
	for _, e := range events {
		if !s3event.MatchesAny(wanted, s3event.Name(e)) {
			e.Cause = 0 // In MinIO's stream an expiry is a removal, and `mc mirror --watch` relies on that.
		}
		name := s3event.Name(e)
		if !s3event.MatchesAny(wanted, name) || !strings.HasSuffix(e.GetName(), q.query.Get("suffix")) {
			continue
		}
		e.Key, e.From = "", nil // The gateway may have read them with an operator's rights.
		record := s3event.NewRecord(source, e)
		record.EventName, record.S3.Object.Key = name, e.GetName() // as in MinIO's stream
		messages = append(messages, s3event.Message{Records: []s3event.Record{record}})
	}
	return messages
}

// sendLines writes each message as a line of JSON. With no messages it writes a keepalive line without records, which
// clients skip.
func (q *request) sendLines(messages []s3event.Message) error {
	if len(messages) == 0 {
		messages = []s3event.Message{{}}
	}
	lines := json.NewEncoder(q.response)
	for _, m := range messages {
		if err := lines.Encode(m); err != nil {
			return err
		}
	}
	return q.response.control.Flush()
}

// mayBeStream reports whether a request may open an event stream (ListenBucketNotification). It works before the
// request is routed.
func mayBeStream(r *http.Request) bool {
	if r.Method != http.MethodGet || !strings.Contains(r.URL.RawQuery, "events") && !strings.Contains(r.URL.RawQuery, "%") {
		return false
	}
	query, _ := parseQuery(r.URL.RawQuery)
	return query.Has("events")
}
