package client_test

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/inorder"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// withCopies is a change of the bucket's replication factor.
func withCopies(n int) client.BucketChange { return client.BucketChange{Redundancy: &n} }

// withFewerCopies is withCopies with the consent that a bucket with objects needs for a lower factor.
func withFewerCopies(n int) client.BucketChange {
	return client.BucketChange{Redundancy: &n, AcceptLessRedundancy: true}
}

func (w *world) setBucket(c *client.Client, change client.BucketChange) client.Bucket {
	w.t.Helper()
	b, err := c.SetBucket(w.t.Context(), w.bucket, change)
	if err != nil {
		w.t.Fatal(err)
	}
	return b
}

// pauseConversions keeps existing objects at their replication factor.
func (w *world) pauseConversions() (resume func()) {
	const conversions = 1 << 13 // See pb.WorkSettings.
	set := func(q *pb.WorkSetRequest) {
		if _, err := admin.New(w.c).SetWork(w.t.Context(), q); err != nil {
			w.t.Error(err)
		}
	}
	set(&pb.WorkSetRequest{Pause: conversions})
	return func() { set(&pb.WorkSetRequest{Resume: conversions}) }
}

// countCopies returns the number of copies of each block of content, which was cut into
// blocks of size bytes.
func (w *world) countCopies(content []byte, size int) (copies []int) {
	w.t.Helper()
	for block := range slices.Chunk(content, size) {
		s, err := w.c.StatBlock(w.t.Context(), protocol.HashOf(block))
		if err != nil {
			w.t.Fatal(err)
		}
		copies = append(copies, len(s.Copies))
	}
	return copies
}

// waitForCopies waits until each block of content has n copies.
func (w *world) waitForCopies(what string, content []byte, size, n int) {
	w.t.Helper()
	wait.Until(w.t, what, func() bool {
		return !slices.ContainsFunc(w.countCopies(content, size), func(copies int) bool { return copies != n })
	})
}

// testRedundancy: blocks get the number of copies that their bucket asks for, even if the
// client knows an old setting.
func testRedundancy(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	ctx := t.Context()
	other := w.Open(client.Config{})
	b := w.setBucket(other, withCopies(1))
	if b.Redundancy != 1 || b.TrashKeep != 0 || b.Version.IsZero() {
		t.Fatal(b)
	}
	if got, err := w.c.Bucket(ctx, w.bucket); err != nil || got != b {
		t.Fatal(got, b, err)
	}
	single := randomBytes(w.rng, 3<<20)
	w.put(w.bucket, "single", single)
	if got := w.countCopies(single, 1<<20); !slices.Equal(got, []int{1, 1, 1}) {
		t.Errorf("with one copy asked for there are %v", got)
	}
	if o, err := w.c.Stat(ctx, w.bucket, "single"); err != nil || o.Redundancy != 1 {
		t.Errorf("%+v, %v", o, err)
	}

	w.setBucket(other, withCopies(0))
	tripled := randomBytes(w.rng, 2<<20)
	w.put(w.bucket, "tripled", tripled)
	w.waitForCopies("three copies of what is put now", tripled, 1<<20, 3)
	w.waitForCopies("three copies of what was put before", single, 1<<20, 3)
	if o, err := w.c.Stat(ctx, w.bucket, "tripled"); err != nil || o.Redundancy != 0 {
		t.Errorf("%+v, %v", o, err)
	}
	resume := w.pauseConversions()
	w.setBucket(other, withFewerCopies(1))
	w.put(w.bucket, "again", single)
	if s, err := w.c.StatBlock(ctx, protocol.HashOf(single[:1<<20])); err != nil || s.Redundancy != 3 || !slices.Equal(s.ReferencesByRedundancy[:2], []uint64{1, 1}) {
		t.Errorf("%+v, %v", s, err)
	}
	w.get(w.bucket, "single", single)
	w.get(w.bucket, "tripled", tripled)
	if b := w.setBucket(w.c, withCopies(5)); b.Redundancy != 5 {
		t.Error(b)
	}
	resume()
	w.put(w.bucket, "five", single[:1<<20])
	w.waitForCopies("as many copies as there are nodes", single[:1<<20], 1<<20, 3)
	for _, change := range []client.BucketChange{{}, withCopies(-1), withCopies(6)} {
		if _, err := w.c.SetBucket(ctx, w.bucket, change); !errors.Is(err, client.ErrInvalidArgument) {
			t.Errorf("%+v: %v", change, err)
		}
	}
	w.setBucket(w.c, withCopies(0))
}

// TestRedundancyChanges changes the bucket's replication factor during a put: first up,
// then down after an upload has begun. The metaservers refuse claims that are too few,
// and the client renews them.
func TestRedundancyChanges(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorld(t)
	other := w.Open(client.Config{})
	w.setBucket(other, withCopies(1))
	content := randomBytes(w.rng, 3<<20)
	sent := w.c.Stats().BlocksSent
	more := &gate{parts: [][]byte{bytes.Clone(content[:2<<20+1]), bytes.Clone(content[2<<20+1:])}, before: func(int) {
		wait.Until(t, "two blocks are stored", func() bool { return w.c.Stats().BlocksSent == sent+2 })
		w.setBucket(other, withCopies(3))
	}}
	if _, err := w.c.Put(t.Context(), w.bucket, "more", more); err != nil {
		t.Fatal(err)
	}
	w.waitForCopies("three copies of all blocks", content, 1<<20, 3)
	w.get(w.bucket, "more", content)

	const size, page = client.MinBlockSize, protocol.MaxBlocksPerPage
	few := randomBytes(w.rng, 20*size)
	begun := bytes.Repeat(few, page/20+1)
	tail := randomBytes(w.rng, 10*size)
	resume := w.pauseConversions()
	less := &gate{parts: [][]byte{bytes.Clone(begun), bytes.Clone(tail)}, before: func(int) {
		wait.Until(t, "the upload is begun", func() bool { return w.counters().GetUploads() == 1 })
		w.setBucket(other, withFewerCopies(1))
	}}
	if _, err := w.c.Put(t.Context(), w.bucket, "less", less, client.WithBlockSize(size)); err != nil {
		t.Fatal(err)
	}
	w.waitForCopies("three copies of what was begun before", append(bytes.Clone(few), tail...), size, 3)
	w.get(w.bucket, "less", append(begun, tail...))
	if o, err := w.c.Stat(t.Context(), w.bucket, "less"); err != nil || o.Redundancy != 3 {
		t.Errorf("%+v, %v", o, err)
	}
	resume()
	w.waitForCopies("one copy after the conversion", append(bytes.Clone(few), tail...), size, 1)
}

// TestRedundancyWithoutNodes: a bucket with one copy accepts writes while only one node
// runs.
func TestRedundancyWithoutNodes(t *testing.T) {
	w := newWorld(t)
	w.setBucket(w.c, withCopies(1))
	for i := range 2 {
		if err := w.KillBlockserver(i); err != nil {
			t.Fatal(err)
		}
	}
	content := randomBytes(w.rng, 100_000)
	w.put(w.bucket, "single", content)
	w.get(w.bucket, "single", content)
	if got := w.countCopies(content, len(content)); !slices.Equal(got, []int{1}) {
		t.Errorf("%v copies", got)
	}
}

// testConversion: objects get their bucket's replication factor and are otherwise the same, with one page of blocks or
// several. Only fewer copies need consent.
func testConversion(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	ctx := t.Context()
	w.createWith(client.BucketChange{Redundancy: new(1), FeedKeep: new(time.Hour)})
	// Many blocks, but few different ones.
	const small = 4 << 10
	contents := map[string][]byte{"page": randomBytes(w.rng, 3<<20), "pages": bytes.Repeat(randomBytes(w.rng, 50*small), 21), "inline": randomBytes(w.rng, 100)}
	tags, before := client.Tags{"k": "v"}, map[string]client.Object{}
	stat := func(name string) client.Object {
		o, err := w.c.Stat(ctx, w.bucket, name)
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	for name, content := range inorder.Of(contents) {
		size := 1 << 20
		if name == "pages" {
			size = small
		}
		w.put(w.bucket, name, content, client.WithBlockSize(size), client.WithTags(tags))
		before[name] = stat(name)
	}
	convert := func(change client.BucketChange) {
		copies := w.setBucket(w.c, change).Redundancy
		for name, content := range inorder.Of(contents) {
			wait.Until(t, "the conversion of "+name, func() bool { o := stat(name); return o.Inline || o.Redundancy == copies })
			got, was := stat(name), before[name]
			if got.Version != was.Version || !got.Modified.Equal(was.Modified) || !maps.Equal(got.Tags, tags) {
				t.Errorf("%s was %+v, and is %+v", name, was, got)
			}
			w.get(w.bucket, name, content)
		}
		w.waitForCopies("the copies of one page", contents["page"], 1<<20, copies)
		w.waitForCopies("the copies of several pages", contents["pages"][:50*small], small, copies)
	}
	convert(withCopies(3))

	_, errOfPlan := w.c.PlanRedundancy(ctx, w.bucket, withCopies(1))
	if _, err := w.c.SetBucket(ctx, w.bucket, withCopies(1)); !errors.Is(err, client.ErrPreconditionFailed) || !errors.Is(errOfPlan, client.ErrPreconditionFailed) {
		t.Errorf("fewer copies without consent: %v; their plan: %v", err, errOfPlan)
	}
	plan, err := w.c.PlanRedundancy(ctx, w.bucket, withFewerCopies(1))
	if err != nil || plan.GetSurvivesBefore() != 2 || plan.GetSurvivesAfter() != 0 || plan.GetMoreBytes() >= 0 {
		t.Errorf("the plan of fewer copies: %v, %v", plan, err)
	}
	if b, err := w.c.Bucket(ctx, w.bucket); err != nil || b.Redundancy != 3 {
		t.Errorf("after a refusal and a plan: %+v, %v", b, err)
	}
	convert(withFewerCopies(1))

	if feed, err := w.c.Feed(ctx, w.bucket); err != nil || feed.Events != int64(len(contents)) {
		t.Errorf("want only the events of the puts: %+v, %v", feed, err)
	}
	w.setBucket(w.c, withCopies(0))
}
