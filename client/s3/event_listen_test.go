package s3_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/s3/s3event"
)

func testListen(t *testing.T, w *world) {
	const listen = "/listen?events=s3%3AObjectAccessed%3A%2A&events=s3%3AObjectCreated%3A%2A&events=s3%3AObjectRemoved%3A%2A&prefix=in&suffix=.txt"
	w.must(200, "PUT", "/listen", "")
	if got := w.must(400, "GET", listen, ""); !strings.Contains(got.body, "--feed") {
		t.Errorf("without a feed: %s", got.body)
	}
	if got := w.must(400, "GET", "/?events=s3%3AObjectCreated%3A%2A", ""); !strings.Contains(got.body, "ALIAS/BUCKET") {
		t.Errorf("without a bucket: %s", got.body)
	}
	setFeed := func(keep time.Duration) {
		if _, err := w.c.SetBucket(t.Context(), "listen", client.BucketChange{FeedKeep: &keep}); err != nil {
			t.Fatal(err)
		}
	}
	setFeed(time.Hour)
	if got := w.send(w.request("GET", listen, "")); got.status != 403 {
		t.Errorf("without a key: %d %s", got.status, got.body)
	}
	w.must(200, "PUT", "/listen/in/before.txt", "")
	lines := w.watch(listen)
	w.must(200, "PUT", "/listen/out/a.txt", "")
	w.must(200, "PUT", "/listen/in/a.jpg", "")
	etag := w.must(200, "PUT", "/listen/in/a b.txt", "abc").header.Get("ETag")
	w.must(200, "PUT", "/listen/in/a b.txt?tagging", "<Tagging><TagSet/></Tagging>")
	w.must(204, "DELETE", "/listen/in/a b.txt", "")
	for _, want := range []string{"s3:ObjectCreated:Put in/a b.txt " + strings.Trim(etag, `"`), "s3:ObjectRemoved:Delete in/a b.txt "} {
		var m s3event.Message
		for len(m.Records) == 0 {
			if !lines.Scan() || json.Unmarshal(lines.Bytes(), &m) != nil {
				t.Fatalf("%q, %v", lines.Text(), lines.Err())
			}
		}
		if e := m.Records[0]; e.EventName+" "+e.S3.Object.Key+" "+e.S3.Object.ETag != want || e.RequestParameters["sourceIPAddress"] != "" {
			t.Errorf("got %s, want %s", lines.Text(), want)
		}
	}
	setFeed(0)
	w.mustBeCut(lines)
}

// watch returns the lines of a stream that has begun.
func (w *world) watch(path string) *bufio.Scanner {
	w.t.Helper()
	r := w.request("GET", path, "")
	sign(r, w.key, time.Now(), hashHex(""))
	stream, err := w.server.Client().Do(r)
	if err != nil || stream.StatusCode != 200 {
		w.t.Fatal(stream, err)
	}
	w.t.Cleanup(func() { _ = stream.Body.Close() })
	return bufio.NewScanner(stream.Body)
}

// mustBeCut fails if a stream has another event, or a normal end.
func (w *world) mustBeCut(lines *bufio.Scanner) {
	w.t.Helper()
	for lines.Scan() {
		if strings.Contains(lines.Text(), "eventName") {
			w.t.Fatalf("the stream goes on with %s", lines.Text())
		}
	}
	if lines.Err() == nil {
		w.t.Error("the stream has ended as if nothing could be missing")
	}
}

// changingKey is a source of one key that can be replaced.
type changingKey struct{ atomic.Pointer[s3.OneKey] }

func (k *changingKey) FindKey(ctx context.Context, id string, at s3.SigningPlace) (s3.Key, error) {
	return k.Load().FindKey(ctx, id, at)
}

func TestWatchEndsWithItsKey(t *testing.T) {
	g := newGranted(t)
	_, err := g.c.CreateBucket(t.Context(), "docs", client.BucketChange{FeedKeep: new(time.Hour)})
	g.noError(err)
	mustEnd := func(endKey func()) {
		t.Helper()
		lines := g.watch("/docs?events=s3%3AObjectCreated%3A%2A")
		endKey()
		g.check(g.c.Put(t.Context(), "docs", "later", strings.NewReader("a")))
		g.mustBeCut(lines)
	}
	mustEnd(func() { g.noError(admin.New(g.c).RevokeKey(t.Context(), g.key.ID)) })

	var keys changingKey
	g.server = g.serve(s3.Config{Keys: &keys})
	for _, next := range []s3.OneKey{{ID: "other", Secret: "first"}, {ID: "local", Secret: "second"}} {
		g.key = s3.OneKey{ID: "local", Secret: "first"}
		keys.Store(new(g.key))
		mustEnd(func() { keys.Store(&next) })
	}
}

func TestProgramsWatch(t *testing.T) {
	tier.Need(t, tier.Full)
	w := newWorld(t)
	if _, err := w.c.CreateBucket(t.Context(), "watched", client.BucketChange{FeedKeep: new(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	// Nothing tells when mc has begun to listen, so the script writes until it has.
	w.runProgram("mc", `
		mc mb a/unwatched
		(mc watch a/unwatched 2>&1 || true) | grep 'ashlar bucket set unwatched --feed 7d'
		(mc watch a 2>&1 || true) | grep 'mc watch ALIAS/BUCKET'
		mc watch --json a/watched >events 2>&1 &
		trap "kill $!" EXIT
		for try in $(seq 300); do
			echo abc | mc pipe "a/watched/dir/a b"
			mc rm "a/watched/dir/a b"
			if grep -q ObjectCreated events && grep -q ObjectRemoved events; then break; fi
		done
		cat events
		grep ObjectCreated events | grep '"size":4' | grep 'watched/dir/a b"'
		grep s3:ObjectRemoved:Delete events`, nil)
}

func TestRightsOfFeedReaders(t *testing.T) {
	g, ctx := newGranted(t), t.Context()
	b, err := g.c.CreateBucket(ctx, "docs", client.BucketChange{FeedKeep: new(time.Hour)})
	g.noError(err)
	o := g.check(g.connect(g.key).Put(ctx, "docs", "mine/a", strings.NewReader("a")))
	siteKey := g.newKey("", "list:docs")
	site, other, narrow := g.connect(siteKey), g.connect(g.newKey("", "all:docs")), g.connect(g.newKey("", "list:docs/mine/"))
	g.noError(g.c.AddFeedReader(ctx, "docs", "site", siteKey.ID))

	_, wholeBucket := narrow.ReadFeed(ctx, "docs", client.FeedQuery{After: b.Version})
	_, endFeed := other.SetBucket(ctx, "docs", client.BucketChange{FeedKeep: new(time.Duration(0))})
	for what, err := range map[string]error{
		"reading beyond its prefix": wholeBucket, "ending the feed": endFeed,
		"advancing the reader of another key": other.AdvanceFeedReader(ctx, "docs", "site", o.Version),
		"taking a reader over":                other.AddFeedReader(ctx, "docs", "site", ""),
		"removing its own reader":             site.RemoveFeedReader(ctx, "docs", "site"),
	} {
		if !errors.Is(err, client.ErrUnauthorized) {
			t.Errorf("%s: %v", what, err)
		}
	}
	g.noError(site.AdvanceFeedReader(ctx, "docs", "site", o.Version))

	// Only operators learn who has written.
	for c, key := range map[*client.Client]string{g.c: g.key.ID, narrow: ""} {
		page, err := c.ReadFeed(ctx, "docs", client.FeedQuery{After: b.Version, Prefix: "mine/"})
		if err != nil || len(page.Events) != 1 || page.Events[0].Key != key || page.Events[0].From.IsValid() != (key != "") {
			t.Errorf("want the key %q: %+v, %v", key, page, err)
		}
	}
}
