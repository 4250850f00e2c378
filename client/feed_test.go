package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

func testFeed(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	ctx := t.Context()
	if _, err := w.c.Feed(ctx, w.bucket); !errors.Is(err, client.ErrNoFeed) {
		t.Errorf("without a feed: %v", err)
	}
	w.createWith(client.BucketChange{FeedKeep: new(time.Hour)})
	start, err := w.c.Feed(ctx, w.bucket)
	if err = cmp.Or(err, w.c.AddFeedReader(ctx, w.bucket, "site", "")); err != nil {
		t.Fatal(err)
	}
	var waiting sync.WaitGroup
	var page client.FeedPage
	waiting.Go(func() {
		page, err = w.c.ReadFeed(ctx, w.bucket, client.FeedQuery{After: start.Cursor, Prefix: "b", Wait: time.Minute})
	})
	w.put(w.bucket, "a", make([]byte, 10))
	w.put(w.bucket, "b", make([]byte, 20))
	if waiting.Wait(); err != nil || len(page.Events) != 1 {
		t.Fatal(page, err)
	}
	o, err := w.c.Stat(ctx, w.bucket, "b")
	if e := page.Events[0]; err != nil || e.Kind != client.EventPut || e.Version != o.Version || e.Size != 20 || e.Digest != o.Digest || e.ETag == "" {
		t.Errorf("the event about %+v is %+v: %v", o, e, err)
	}

	// The leader trims what is old, as far as the reader has it.
	_, err = w.c.SetBucket(ctx, w.bucket, client.BucketChange{FeedKeep: new(time.Millisecond)})
	if err = cmp.Or(err, w.c.AdvanceFeedReader(ctx, w.bucket, "site", client.Version{Generation: o.Version.Generation, Counter: o.Version.Counter - 1})); err != nil {
		t.Fatal(err)
	}
	var feed client.Feed
	wait.Until(t, "the first event is trimmed", func() bool { feed, err = w.c.Feed(ctx, w.bucket); return err == nil && feed.Events < 2 })
	if lag := feed.Readers[0].Lag; feed.Events != 1 || lag.Events != 1 || lag.Bytes != 20 || lag.Expired {
		t.Errorf("%+v", feed)
	}
	for _, err = range w.c.Watch(ctx, w.bucket, client.FeedQuery{After: start.Cursor}) {
		break
	}
	if !errors.Is(err, client.ErrCursorExpired) {
		t.Errorf("a reader that has fallen behind: %v", err)
	}
}

// TestWatchUnderKilledLeaders: the replay of the feed gives exactly the bucket, and no event comes twice.
func TestWatchUnderKilledLeaders(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(3), ashlartest.WithBlockservers(1))
	ctx, stop := context.WithCancel(t.Context())
	c, seed := cluster.Client(), chance.Seed(t)
	b, err := c.CreateBucket(ctx, "docs", client.BucketChange{FeedKeep: new(time.Hour)})
	if err != nil {
		t.Fatal(err)
	}
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	writers.Go(func() {
		rng := rand.New(rand.NewPCG(seed, 31))
		var killing sync.WaitGroup
		for step := range 400 {
			// A failed call may have had its effect or not. The feed must agree with the bucket either way.
			switch name := fmt.Sprint(rng.IntN(20)); {
			case step%80 == 40:
				killing.Wait()
				if leader := cluster.Leader(); leader >= 0 {
					killing.Go(func() {
						if err := cmp.Or(cluster.KillMetaserver(leader), cluster.RestartMetaserver(ctx, leader)); err != nil {
							t.Error(err)
						}
					})
				}
			case rng.IntN(3) == 0:
				_ = c.Delete(ctx, "docs", name)
			default:
				_, _ = c.Put(ctx, "docs", name, strings.NewReader(fmt.Sprint(step)))
			}
		}
		killing.Wait()
		if _, err := c.Put(ctx, "docs", "end", strings.NewReader("")); err != nil {
			t.Error(err)
			stop()
		}
	})
	replayed, listed, last := map[string]client.Version{}, map[string]client.Version{}, b.Version
	for e, err := range cluster.Open(client.Config{}).Watch(ctx, "docs", client.FeedQuery{After: last, Limit: 7}) {
		if _, known := replayed[e.Name]; err != nil || !last.Less(e.Version) || e.Kind == client.EventDelete && !known {
			t.Fatalf("after %s: %+v, %v", last, e, err)
		}
		if replayed[e.Name], last = e.Version, e.Version; e.Kind == client.EventDelete {
			delete(replayed, e.Name)
		}
		if e.Name == "end" {
			break
		}
	}
	writers.Wait()
	for e, err := range c.List(ctx, "docs") {
		if listed[e.Name] = e.Version; err != nil {
			t.Fatal(err)
		}
	}
	if !maps.Equal(replayed, listed) {
		t.Errorf("the feed gives %v, and the bucket has %v", replayed, listed)
	}
}

// BenchmarkPutWithFeed puts 1 KiB by turns into a bucket without a feed and one with, and reports the median latencies.
func BenchmarkPutWithFeed(b *testing.B) {
	c, content := ashlartest.Start(b, ashlartest.WithMetaservers(3)).Client(), strings.Repeat("a", 1<<10)
	buckets := [2]string{"plain", "feed"}
	for i, bucket := range buckets {
		if _, err := c.CreateBucket(b.Context(), bucket, client.BucketChange{FeedKeep: new(time.Duration(i) * time.Hour)}); err != nil {
			b.Fatal(err)
		}
	}
	var took [2][]time.Duration
	for n := 0; b.Loop(); n++ {
		for _, i := range []int{n % 2, 1 - n%2} {
			begun := time.Now()
			if _, err := c.Put(b.Context(), buckets[i], fmt.Sprintf("some/where/object-%010d", n), strings.NewReader(content)); err != nil {
				b.Fatal(err)
			}
			took[i] = append(took[i], time.Since(begun))
		}
	}
	for i, bucket := range buckets {
		slices.Sort(took[i])
		b.ReportMetric(float64(took[i][len(took[i])/2].Microseconds()), bucket+"-µs")
	}
	feed, err := c.Feed(b.Context(), "feed")
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(feed.Bytes)/float64(feed.Events), "B/event")
}

// Follow the changes of a bucket. A program that keeps a copy lists the bucket after it has taken the cursor.
func ExampleClient_Watch() {
	ctx := context.Background()
	c, err := exampleClient(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()
	_, created := c.CreateBucket(ctx, "inbox", client.BucketChange{FeedKeep: new(24 * time.Hour)})
	feed, err := c.Feed(ctx, "inbox")
	_, put := c.Put(ctx, "inbox", "letter.txt", strings.NewReader("hello"))
	if err := cmp.Or(created, err, put, c.Delete(ctx, "inbox", "letter.txt")); err != nil {
		fmt.Println(err)
		return
	}
	for e, err := range c.Watch(ctx, "inbox", client.FeedQuery{After: feed.Cursor}) {
		if err != nil { // after client.ErrCursorExpired, take a new cursor and list again
			fmt.Println(err)
			return
		}
		fmt.Println(e.Kind, e.Name)
		if e.Kind == client.EventDelete {
			break
		}
	}
	// Output:
	// put letter.txt
	// delete letter.txt
}
