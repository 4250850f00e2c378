package client_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/s3/s3event"
	"github.com/ashlar/ashlar/protocol/pb"
)

// webhookReceiver keeps each event once, as the manual tells a receiver to: it ignores those whose sequencer is not new.
type webhookReceiver struct {
	url     string
	records wait.List[s3event.Record]
}

// startReceiver asks judge whether to keep the events of a request, and whether to say so.
func startReceiver(t *testing.T, judge func(first s3event.Record) (keeps, accepts bool)) *webhookReceiver {
	r := &webhookReceiver{}
	var mu sync.Mutex
	newest := ""
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		var m s3event.Message
		if err := json.NewDecoder(q.Body).Decode(&m); err != nil || q.Header.Get("Authorization") != "Bearer sesame" {
			http.Error(w, "unreadable, or without the token", http.StatusBadRequest)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		keeps, accepts := judge(m.Records[0])
		for _, record := range m.Records {
			if keeps && newest < record.S3.Object.Sequencer {
				newest = record.S3.Object.Sequencer
				r.records.Add(record)
			}
		}
		if !accepts {
			http.Error(w, "not now", http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func (r *webhookReceiver) count() int { return len(r.records.Items()) }

// awaitKey returns all records once the last is about this key.
func (r *webhookReceiver) awaitKey(t *testing.T, key string) []s3event.Record {
	t.Helper()
	return r.records.UntilLast(t, "the event about "+key, func(e s3event.Record) bool { return e.S3.Object.Key == key })
}

func testWebhooks(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	ctx, operator := t.Context(), admin.New(w.c)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	receiver := startReceiver(t, func(first s3event.Record) (bool, bool) {
		good := !strings.Contains(first.S3.Object.Key, "bad")
		return good, good
	})
	awaitDelivery := func(what string, reached func(*pb.DeliveryInfo) bool) (d *pb.DeliveryInfo) {
		t.Helper()
		wait.Until(t, what, func() bool {
			list, err := operator.Webhooks(ctx)
			if err == nil {
				d = list.GetWebhooks()[0].GetDeliveries()[0]
			}
			return err == nil && reached(d)
		})
		return d
	}
	w.createWith(client.BucketChange{})
	rules := []client.NotificationRule{{Webhook: "hook", Events: []string{"s3:ObjectCreated:*"}, Prefix: "in/"}}
	if err := w.c.SetNotifications(ctx, w.bucket, rules); !errors.Is(err, client.ErrInvalidArgument) {
		t.Errorf("a webhook that is not registered: %v", err)
	}
	_, err := operator.SetWebhook(ctx, &pb.WebhookSetRequest{Webhook: &pb.Webhook{Name: "hook", Url: receiver.url}, Token: "sesame"})
	must(err)
	w.put(w.bucket, "in/before", nil)
	must(w.c.SetNotifications(ctx, w.bucket, rules))
	for _, name := range []string{"in/a b", "out/a", "in/bad", "in/waits"} {
		w.put(w.bucket, name, nil)
	}

	// An event that is refused holds up the next, which keeps its rules.
	stuck := awaitDelivery("the request fails", func(d *pb.DeliveryInfo) bool { return strings.Contains(d.GetFailure(), "not now") })
	receiver.awaitKey(t, "in/a+b")
	rules[0].Prefix = "new/"
	must(w.c.SetNotifications(ctx, w.bucket, rules))
	must(operator.SkipEvents(ctx, "hook", w.bucket, stuck.GetFailed()))
	receiver.awaitKey(t, "in/waits")

	// The feed deletes an event that waits.
	w.put(w.bucket, "new/bad", nil)
	_, err = w.c.SetBucket(ctx, w.bucket, client.BucketChange{FeedKeep: new(time.Millisecond)})
	must(err)
	awaitDelivery("the gap is recorded", func(d *pb.DeliveryInfo) bool { return d.GetGaps() > 0 })
	_, err = w.c.SetBucket(ctx, w.bucket, client.BucketChange{FeedKeep: new(time.Hour)})
	must(err)
	w.put(w.bucket, "new/end", nil)
	var keys []string
	for _, r := range receiver.awaitKey(t, "new/end") {
		keys = append(keys, r.S3.Object.Key)
	}
	if !slices.Equal(keys, []string{"in/a+b", "in/waits", "new/end"}) {
		t.Errorf("the receiver has %q", keys)
	}
	awaitDelivery("the cursor is saved", func(d *pb.DeliveryInfo) bool { return d.GetLag().GetEvents() == 0 && d.GetFailure() == "" })

	// A delivery ends with its bucket.
	for _, name := range []string{"in/before", "in/a b", "out/a", "in/bad", "in/waits", "new/bad", "new/end"} {
		must(w.c.Delete(ctx, w.bucket, name))
	}
	_, err = w.c.DeleteBucket(ctx, w.bucket)
	must(err)

	// A receiver that is down keeps the bucket, until the step that the refusal names.
	w.createWith(client.BucketChange{})
	must(w.c.SetNotifications(ctx, w.bucket, rules))
	w.put(w.bucket, "new/bad", nil)
	must(w.c.Delete(ctx, w.bucket, "new/bad"))
	_, err = w.c.DeleteBucket(ctx, w.bucket)
	if !errors.Is(err, client.ErrConflict) || !strings.Contains(err.Error(), "`ashlar webhook unsubscribe hook "+w.bucket+"`") {
		t.Errorf("deleting a bucket whose events are refused: %v", err)
	}
	must(w.c.SetNotifications(ctx, w.bucket, nil))
	_, err = w.c.DeleteBucket(ctx, w.bucket)
	must(cmp.Or(err, operator.RemoveWebhook(ctx, "hook")))
}

// TestWebhooksUnderKilledLeaders: a receiver that often fails, before or after its work, gets every event in order, and
// their replay gives exactly the bucket.
func TestWebhooksUnderKilledLeaders(t *testing.T) {
	tier.Need(t, tier.Full)
	ctx, seed := t.Context(), chance.Seed(t)
	rng, faults := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
	failures := 0
	receiver := startReceiver(t, func(s3event.Record) (keeps, accepts bool) {
		if failures == 12 || faults.IntN(8) > 0 { // Each failure costs a pause.
			return true, true
		}
		failures++
		return faults.IntN(2) == 0, false
	})
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(3), ashlartest.WithBlockservers(1))
	c := cluster.Client()
	_, err := admin.New(c).SetWebhook(ctx, &pb.WebhookSetRequest{Webhook: &pb.Webhook{Name: "hook", Url: receiver.url, Batch: 3}, Token: "sesame"})
	rules := client.NotificationSetting([]client.NotificationRule{{Webhook: "hook", Events: []string{"s3:ObjectCreated:*", "s3:ObjectRemoved:*"}}})
	b, failed := c.CreateBucket(ctx, "docs", client.BucketChange{Settings: &client.Settings{rules}})
	if err = cmp.Or(err, failed); err != nil {
		t.Fatal(err)
	}
	sent := 0
	for step := range 400 {
		// A failed call may have had its effect or not. The events must agree with the bucket either way.
		switch name := fmt.Sprint(rng.IntN(20)); {
		case step%80 == 79:
			// The leader dies while it sends: after the first event of its term, and mostly before it has saved its cursor.
			_, err := c.Put(ctx, "docs", name, strings.NewReader(""))
			wait.Until(t, "the leader sends", func() bool { return err != nil || receiver.count() > sent })
			sent = receiver.count()
			if leader := cluster.Leader(); leader >= 0 {
				if err := cmp.Or(cluster.KillMetaserver(leader), cluster.RestartMetaserver(ctx, leader)); err != nil {
					t.Fatal(err)
				}
			}
		case rng.IntN(3) == 0:
			_ = c.Delete(ctx, "docs", name)
		default:
			_, _ = c.Put(ctx, "docs", name, strings.NewReader(fmt.Sprint(step)))
		}
	}
	if _, err := c.Put(ctx, "docs", "end", strings.NewReader("")); err != nil {
		t.Fatal(err)
	}
	sequencer := func(v client.Version) string { return fmt.Sprintf("%08X%016X", v.Generation, v.Counter) }
	records, replayed, listed := receiver.awaitKey(t, "end"), map[string]string{}, map[string]string{}
	for _, r := range records {
		if replayed[r.S3.Object.Key] = r.S3.Object.Sequencer; r.EventName == "ObjectRemoved:Delete" {
			delete(replayed, r.S3.Object.Key)
		}
	}
	for e, err := range c.List(ctx, "docs") {
		if listed[e.Name] = sequencer(e.Version); err != nil {
			t.Fatal(err)
		}
	}
	if !maps.Equal(replayed, listed) {
		t.Errorf("the events give %v, and the bucket has %v", replayed, listed)
	}
	if lag, err := c.FeedLag(ctx, "docs", b.Version); err != nil || lag.Events != int64(len(records)) {
		t.Errorf("the receiver has %d of %d events: %v", len(records), lag.Events, err)
	}
}
