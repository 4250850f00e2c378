package replicate

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

func testLostBlock(s *sites) {
	lost := s.random(8 << 10)
	s.put(s.source, "lost", lost)
	s.put(s.source, "sound", s.random(8<<10))
	s.loseBlock(lost)
	if r := s.try(Config{}); r.Versions != 1 || r.Failures != 1 || r.Phase != protocol.PhaseDone {
		s.Fatalf("%+v", r)
	}
	if got := s.status(s.target); len(got.LeftOut) != 1 || got.LeftOut[0].Name != "lost" || !got.Complete.IsZero() {
		s.Errorf("%+v", got)
	}
	if got := s.metrics(); got["left_out"] != 1 || got["failed"] != 0 || got["current_timestamp_seconds"] == 0 {
		s.Errorf("%v", got)
	}
	s.put(s.source, "lost", "written again")
	s.replicate(Config{Compare: true})
	s.requireEqual()
	if got := s.metrics(); got["left_out"] != 0 {
		s.Errorf("%v", got)
	}
}

// metrics returns the target's gauges for the bucket, without their common prefix.
func (s *sites) metrics() map[string]float64 {
	request, err := http.NewRequestWithContext(s.Context(), http.MethodGet, "http://"+s.targetAdmin+"/metrics", nil)
	s.must(err)
	response, err := http.DefaultClient.Do(request)
	s.must(err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	s.must(err)
	gauges := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		name, number, found := strings.Cut(line, `{bucket="`+s.bucket+`"} `)
		if name, ours := strings.CutPrefix(name, "ashlar_meta_second_site_"); found && ours {
			var value float64
			s.check(fmt.Sscan(number, &value))
			gauges[name] = value
		}
	}
	return gauges
}

// testBatches: a comparison is interrupted after its first batch, and names on both sides of that point change.
func testBatches(s *sites) {
	for i := range 3 * comparedInTests {
		s.put(s.source, fmt.Sprintf("%02d", i), "old")
	}
	s.check(s.planned().takeTurn(s.Context()))
	if got := s.status(s.target); !got.Comparing || got.After != "03" {
		s.Fatalf("%+v", got)
	}
	if got := s.metrics(); got["pending_changes"] != 8 || got["pending_bytes"] != 24 || got["current_timestamp_seconds"] != 0 || len(got) != 5 {
		s.Errorf("%v", got)
	}
	for _, name := range []string{"02", "03", "04", "10"} {
		s.put(s.source, name, "new")
	}
	s.mark("01")
	s.mark("09")
	if r := s.replicate(Config{}); r.Versions != 8+4 || r.Deletes != 2 {
		s.Errorf("%+v", r)
	}
	s.requireEqual()
}

func testRestoredVersions(s *sites) {
	ctx, cfg := s.Context(), Config{Purge: true}
	s.check(s.source.SetBucket(ctx, s.bucket, client.BucketChange{TrashKeep: new(time.Hour)}))
	s.put(s.source, "top", "1")
	top, below := s.put(s.source, "top", "2"), s.put(s.source, "below", "1")
	s.put(s.source, "below", "2")
	s.replicate(cfg)
	restore := func(o client.Object, meanwhile Config) {
		s.deleteByID(s.source, o.Name, o.VersionID)
		s.replicate(meanwhile)
		s.check(s.source.Undelete(ctx, s.bucket, o.Name, client.KeepingID()))
	}
	restore(top, cfg)
	s.expect(s.target, "top", "1")
	s.replicate(cfg)
	s.requireEqual()

	restore(below, Config{}) // the target has kept it
	s.replicate(cfg)
	s.requireEqual()

	s.deleteByID(s.source, below.Name, below.VersionID) // it is back before a run sees that
	s.check(s.source.Undelete(ctx, s.bucket, below.Name, client.KeepingID()))
	s.replicate(cfg)
	s.requireEqual()

	restore(below, cfg)
	if r := s.try(cfg); r.Failures != 1 || !strings.Contains(s.status(s.target).LeftOut[0].Why, "below newer ones") {
		s.Errorf("%+v", r)
	}
	s.expect(s.target, "below", "2")
}

// testRestoredBeforeComparison: the first run with Purge compares both buckets, and must not skip the restore.
func testRestoredBeforeComparison(s *sites) {
	s.check(s.source.SetBucket(s.Context(), s.bucket, client.BucketChange{TrashKeep: new(time.Hour)}))
	below := s.put(s.source, "a", "1")
	s.put(s.source, "a", "2")
	s.deleteByID(s.source, "a", below.VersionID)
	s.replicate(Config{})
	s.check(s.source.Undelete(s.Context(), s.bucket, "a", client.KeepingID()))
	if r := s.try(Config{Purge: true}); r.Failures != 1 {
		s.Errorf("%+v", r)
	}
	if r := s.replicate(Config{Compare: true}); !strings.Contains(string(r.Notes), "older versions are missing") {
		s.Errorf("%+v", r)
	}
}

// testLaneAheadOfComparison: a run has ended between the commit of a lane and that of the head. The next one has a wider filter.
func testLaneAheadOfComparison(s *sites) {
	left := "left out"
	for laneOf(left) != laneOf("a") {
		left += "."
	}
	narrow := Config{Filter: s.filter(s.bucket+"/a*", "")}
	s.replicate(narrow)
	before, err := readCursors(s.Context(), s.target, s.bucket)
	s.must(err)
	s.put(s.source, left, "1")
	s.put(s.source, "a", "1")
	s.replicate(narrow)
	after, err := readCursors(s.Context(), s.target, s.bucket)
	s.must(err)
	after.head = before.head
	s.must(after.storeHead(s.Context(), s.target))
	s.replicate(Config{})
	s.requireEqual()
}

// testPromotedVersion: a version becomes current again after the target has let it expire.
func testPromotedVersion(s *sites) {
	for _, cfg := range []Config{{}, {Purge: true}} {
		undeleted, reverted := fmt.Sprint("undeleted ", cfg.Purge), fmt.Sprint("reverted ", cfg.Purge)
		expired := []client.Object{s.put(s.source, undeleted, "good"), s.put(s.source, reverted, "good")}
		marker, bad := s.mark(undeleted), s.put(s.source, reverted, "bad")
		s.replicate(cfg)
		for _, o := range expired {
			s.deleteByID(s.target, o.Name, o.VersionID)
		}
		s.deleteByID(s.source, undeleted, marker)
		s.deleteByID(s.source, reverted, bad.VersionID)
		s.replicate(cfg)
		s.expect(s.target, undeleted, "good")
		s.expect(s.target, reverted, "good")
	}
}

// testChangingVersioning goes through all states, by the feed and by a comparison.
func testChangingVersioning(s *sites) {
	for _, versioning := range []client.Versioning{client.VersioningOff, client.VersioningEnabled, client.VersioningSuspended, client.VersioningEnabled, client.VersioningSuspended} {
		if versioning != client.VersioningOff {
			s.check(s.source.SetBucket(s.Context(), s.bucket, client.BucketChange{Versioning: versioning}))
		}
		for _, dir := range []string{"followed/", "listed/"} {
			s.put(s.source, dir+"replaced", s.random(4))
			s.put(s.source, dir+"replaced", s.random(4))
			s.put(s.source, dir+"deleted", s.random(4))
			s.mark(dir + "deleted")
			s.put(s.source, dir+"back", s.random(4))
			s.mark(dir + "back")
			s.put(s.source, dir+"back", s.random(4))
			s.replicate(Config{Compare: dir == "listed/"})
			s.requireEqual()
		}
	}
}

// testLifecycle: real rules run at both sites.
func testLifecycle(s *sites) {
	ctx, cfg := s.Context(), Config{Hold: "second"}
	awaitVersions := func(c *client.Client, want int) {
		wait.Until(s, fmt.Sprint(want, " versions"), func() bool {
			n := 0
			for _, err := range c.ListVersions(ctx, s.bucket) {
				s.must(err)
				n++
			}
			return n == want
		})
	}
	s.must(s.source.AddFeedReader(ctx, s.bucket, cfg.Hold, s.readerKey))
	s.must(s.source.SetLifecycle(ctx, s.bucket, lifecycle.Config{Rules: []lifecycle.Rule{
		{ID: "few", Prefix: "a", NewerVersions: 1}, {ID: "past", Prefix: "b", Date: time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)},
	}}))
	for _, name := range []string{"a", "a", "a", "a", "a", "b"} {
		s.put(s.source, name, s.random(4))
	}
	if r := s.replicate(cfg); r.Versions != 6 {
		s.Errorf("%+v", r)
	}
	awaitVersions(s.source, 2+2)
	s.replicate(cfg)
	awaitVersions(s.target, 5+2)
	s.expect(s.target, "b", "")

	s.must(s.target.SetLifecycle(ctx, s.bucket, lifecycle.Config{Rules: []lifecycle.Rule{{ID: "few", NewerVersions: 1}}}))
	awaitVersions(s.target, 2+2)
	cfg.Compare = true
	if r := s.replicate(cfg); r.Versions != 0 {
		s.Errorf("%+v", r)
	}
	s.requireEqual()
}

// testPromotedTooEarly: the bucket has never caught up, so there is no version for Rejoin.
func testPromotedTooEarly(s *sites) {
	s.put(s.source, "a", "1")
	s.planned()
	s.promote(s.target)
	if _, incomplete := RejoinVersion([]Status{s.status(s.target)}, s.source.Cluster().String()); !slices.Equal(incomplete, []string{s.bucket}) {
		s.Errorf("incomplete: %q", incomplete)
	}
	if s.try(Config{}).IsComplete() {
		s.Error("a promoted bucket is replicated")
	}
	s.replicate(Config{StartOver: true})
	s.requireEqual()
}
