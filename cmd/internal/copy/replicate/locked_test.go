package replicate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

func testServiceRetriesLockedPurge(s *sites, compares bool) {
	ctx, release := s.Context(), client.LockChange{LegalHold: new(false)}
	s.set(s.source, client.BucketChange{TrashKeep: new(time.Hour)})
	ids := map[string]string{}
	for _, name := range []string{"ends", "returns", "stays"} {
		ids[name] = s.put(s.source, name, name, client.WithLock(client.LockChange{LegalHold: new(true)})).VersionID
	}
	cfg := s.config(Config{Purge: true, Every: time.Hour})
	cfg.Pause = time.Millisecond
	b := newBucket(newReplicator(cfg), s.bucket)
	workUntil := func(what string, holds func() bool) {
		wait.Until(s.T, what, func() bool {
			done, err := b.takeTurn(ctx)
			s.must(err)
			return done && holds()
		})
	}
	workUntil("the copies", func() bool { return b.result.Versions == 3 })
	for name, id := range ids {
		s.must(s.source.SetLock(ctx, s.bucket, name, release))
		s.deleteByID(s.source, name, id)
	}
	if compares {
		s.expireFeed()
		b.planned = false
	}
	workUntil("a refused retry", func() bool { return b.remarks.locked.waiting[versionName{"ends", ids["ends"]}].refusals > 1 })
	pass := b.head.GetPass()

	s.check(s.source.Undelete(ctx, s.bucket, "returns", client.KeepingID()))
	s.must(s.target.SetLock(ctx, s.bucket, "returns", release, client.WithVersionID(ids["returns"])))
	s.must(s.target.SetLock(ctx, s.bucket, "ends", release, client.WithVersionID(ids["ends"])))
	workUntil("one purge that waits", func() bool { return len(b.remarks.locked.waiting) == 1 })
	s.expect(s.target, "ends", "")
	s.expect(s.target, "returns", "returns")
	s.expect(s.target, "stays", "")
	s.check(s.target.Stat(ctx, s.bucket, "stays", client.WithVersionID(ids["stays"])))
	if !strings.Contains(string(b.result.Notes), "locked") {
		s.Errorf("%+v", b.result)
	}

	s.must(s.target.SetLock(ctx, s.bucket, "stays", release, client.WithVersionID(ids["stays"])))
	workUntil("the end of the note", func() bool { return b.result.Notes == "" })
	s.requireEqual()
	if b.result.Deletes != 2 || !b.result.IsComplete() || b.head.GetPass() != pass {
		s.Errorf("%+v in pass %d", b.result, b.head.GetPass())
	}
}

func testLockedPurgeIsLeftToOtherRuns(s *sites) {
	ctx := s.Context()
	s.put(s.source, "a", "1", client.WithLock(client.LockChange{LegalHold: new(true)}))
	s.replicate(Config{Purge: true})
	o, err := s.target.Stat(ctx, s.bucket, "a")
	s.must(err)
	b := newBucket(newReplicator(s.config(Config{Purge: true, Every: time.Hour})), s.bucket)
	s.check(b.takeTurn(ctx))
	s.must(b.runSteps(ctx, []step{{kind: stepDelete, name: "a", version: carry.VersionOf(o, false)}}))
	if stored, err := readCursors(ctx, s.target, s.bucket); err != nil || stored.head.GetPurges() {
		s.Fatalf("a crash before the end of the batch would lose the purge: %v", err)
	}
	if s.must(b.plan(ctx)); len(b.remarks.locked.waiting) != 1 {
		s.Errorf("in the same pass: %+v", b.remarks.locked)
	}
	s.replicate(Config{Compare: true})
	if s.must(b.plan(ctx)); len(b.remarks.locked.waiting) > 0 || !strings.Contains(string(b.result.Notes), "restart") {
		s.Errorf("in the pass of another run: %+v", b.remarks.locked)
	}
}

func TestPurgesWithoutARetryAskForARestart(t *testing.T) {
	var l, null lockedPurges
	if null.add("a", version{ID: "null"}, sleep.Backoff{}); len(null.waiting) > 0 || !strings.Contains(null.describe(), "restart") {
		t.Errorf("a version without a date: %+v", null)
	}
	dated := version{Modified: time.Unix(1, 0)}
	for i := range maxLockedPurges {
		l.add(fmt.Sprint(i), dated, sleep.Backoff{})
	}
	if l.add("0", dated, sleep.Backoff{}) || strings.Contains(l.describe(), "restart") {
		t.Errorf("a retry counts as new: %s", l.describe())
	}
	if l.add("more", dated, sleep.Backoff{}); len(l.waiting) != maxLockedPurges || !strings.Contains(l.describe(), "restart") {
		t.Errorf("%d wait: %s", len(l.waiting), l.describe())
	}
}
