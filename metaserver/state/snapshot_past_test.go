package state_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newBucketOf returns the bucket docs, with so many objects.
func newBucketOf(tb testing.TB, t state.Table, objects int) crowdedBucket {
	m := newMachineOn(tb, t)
	m.unchecked = true
	m.bootstrapAt(3, 0)
	m.mustApply(createBucketCommand("docs", nil))
	b := crowdedBucket{bucketTest{m}}
	b.putEach("m/", objects)
	return b
}

func (b crowdedBucket) putEach(prefix string, count int) {
	b.each(count, func(i int) *record.Command { return sizedCommit("docs", numberedName(prefix, i), 1) })
}

func (b crowdedBucket) snapshot(name string) *pb.Version {
	return b.mustApply(createSnapshotCommand("docs", name, nil)).GetSnapshot().Snapshot.At
}

// trimAll does the leader's work, and returns how many spans it has visited.
func (b crowdedBucket) trimAll() (visited int) {
	for {
		q, err := state.DueSpans(b.table, 0)
		if err != nil {
			b.tb.Fatal(err)
		}
		if q == nil {
			return visited
		}
		if b.mustApply(trimPastCommand(q)).GetEffect().Applied == 0 {
			b.tb.Fatalf("%v has done nothing", q)
		}
		visited += len(q.Spans)
	}
}

func (b crowdedBucket) turnTrashOn(unixMs int64) {
	b.mustApply(&record.Command{NowUnixMs: unixMs, Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{
		Bucket: "docs", TrashKeepMs: 1000, IfVersion: b.bucketInfo("docs").Version,
	}}})
}

func TestSnapshotCostsTheSameAtAnySize(t *testing.T) {
	var costs []string
	for _, objects := range []int{10, 3000} {
		counting := &trafficTable{Table: table.NewMemory()}
		b := newBucketOf(t, counting, objects)
		counting.scanned, counting.written = 0, 0
		b.snapshot("first")
		b.mustApply(deleteSnapshotCommand("docs", "first"))
		costs = append(costs, fmt.Sprint(b.trimAll(), " visited, ", counting.scanned, " scanned, ", counting.written, " written"))
	}
	if costs[0] != costs[1] {
		t.Errorf("with few objects: %s; with many: %s", costs[0], costs[1])
	}
}

// BenchmarkSnapshot creates and deletes a snapshot on the real table.
func BenchmarkSnapshot(b *testing.B) {
	for _, objects := range []int{10, *crowdSize} {
		b.Run(fmt.Sprint(objects), func(b *testing.B) {
			db, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(b.TempDir(), "table"), Create: true})
			if err != nil {
				b.Fatal(err)
			}
			b.Cleanup(func() { _ = db.Close() })
			bucket := newBucketOf(b, db, objects)
			for b.Loop() {
				bucket.snapshot("first")
				bucket.mustApply(deleteSnapshotCommand("docs", "first"))
			}
		})
	}
}

func TestSnapshotsCostOtherBucketsNothing(t *testing.T) {
	counting := &trafficTable{Table: table.NewMemory()}
	b := newBucketOf(t, counting, 1)
	overwrite := func() [2]int {
		b.mustApply(sizedCommit("plain", "name", 1))
		counting.scanned, counting.written = 0, 0
		b.mustApply(sizedCommit("plain", "name", 1))
		return [2]int{counting.scanned, counting.written}
	}
	before := overwrite()
	b.snapshot("first")
	if after := overwrite(); after != before {
		t.Errorf("an overwrite scans and writes %d rows, and %d before the snapshot", after, before)
	}
}

func TestDeletedSnapshotVisitsOnlyWhatItPins(t *testing.T) {
	const many = 2*protocol.MaxTrashBatch + 50
	b := newBucketOf(t, table.NewMemory(), many)
	b.snapshot("first")
	b.putEach("m/", many)
	b.snapshot("second")
	b.putEach("m/", 7)
	b.wantUsage("docs", "current 250/250, snapshots 257/257")
	for _, step := range []struct {
		name    string
		visited int
		usage   string
	}{{"second", 7, "current 250/250, snapshots 250/250"}, {"first", many, "current 250/250"}} {
		b.mustApply(deleteSnapshotCommand("docs", step.name))
		if visited := b.trimAll(); visited != step.visited {
			t.Errorf("the end of %s visits %d spans, want %d", step.name, visited, step.visited)
		}
		b.wantUsage("docs", step.usage)
		if err := state.Check(b.table); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSnapshotRefusals(t *testing.T) {
	b := newBucketOf(t, table.NewMemory(), 0)
	b.each(protocol.MaxSnapshots-1, func(i int) *record.Command { return createSnapshotCommand("docs", numberedName("s", i), nil) })
	refuses := func(kind protocol.Kind, c *record.Command) {
		t.Helper()
		before := b.Version()
		if r := b.applyOne(c); protocol.Kind(r.Kind) != kind || b.Version() != before {
			t.Errorf("%v: %v, want %s", c, r, kind)
		}
	}
	for _, name := range []string{"", "2026-12-26", "1.5", "a/b", "ä", string(make([]byte, protocol.MaxSnapshotName+1))} {
		refuses(protocol.InvalidArgument, createSnapshotCommand("docs", name, nil))
	}
	refuses(protocol.InvalidArgument, createSnapshotCommand("docs", "future", versionPB(b.Version().Next())))
	refuses(protocol.InvalidArgument, createSnapshotCommand("docs", "zero", &pb.Version{}))
	refuses(protocol.InvalidArgument, createSnapshotCommand(protocol.GatewayBucket, "own", nil))
	refuses(protocol.NoSuchBucket, createSnapshotCommand("absent", "name", nil))
	refuses(protocol.PreconditionFailed, createSnapshotCommand("docs", numberedName("s", 0), nil))
	refuses(protocol.NotFound, deleteSnapshotCommand("docs", "absent"))
	refuses(protocol.BucketNotEmpty, deleteBucketCommand("docs"))
	b.snapshot("last")
	refuses(protocol.LimitExceeded, createSnapshotCommand("docs", "more", nil))
}

func TestSnapshotsCountForTheQuota(t *testing.T) {
	b := newBucketOf(t, table.NewMemory(), 2)
	b.mustApply(quotaCommand("docs", 2, 0))
	b.snapshot("first")
	overwrite := sizedCommit("docs", numberedName("m/", 0), 1)
	if r := b.applyOne(overwrite); protocol.Kind(r.Kind) != protocol.QuotaExceeded {
		t.Errorf("an overwrite in a full bucket, whose snapshot keeps the old object: %v", r)
	}
	b.mustApply(deleteSnapshotCommand("docs", "first"))
	b.mustApply(overwrite)
}

func TestNothingIsFreedDuringAPause(t *testing.T) {
	b := newBucketOf(t, table.NewMemory(), 1)
	b.snapshot("first")
	b.putEach("m/", 1)
	b.mustApply(deleteSnapshotCommand("docs", "first"))
	q, err := state.DueSpans(b.table, 0)
	if err != nil || len(q.GetSpans()) != 1 {
		t.Fatal(q, err)
	}
	b.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2, PausedClasses: state.HeldByRestore}}})
	b.mustApply(trimPastCommand(q))
	b.wantUsage("docs", "current 1/1, snapshots 1/1")
}

// A page looks at a limited number of names, also where all of them came later, and seeks over the spans of a name.
func TestPagesOfThePastAreBounded(t *testing.T) {
	counting := &trafficTable{Table: table.NewMemory()}
	b := newBucketOf(t, counting, 1)
	b.turnTrashOn(0)
	b.mustApply(sizedCommit("docs", "l/old", 1))
	at := b.snapshot("first")
	// The page would end at the name "l/", which is also a common prefix.
	b.putEach("a", state.MaxPastNames-1)
	b.mustApply(sizedCommit("docs", "l/", 1))
	b.mustApply(sizedCommit("docs", "l/new", 1))
	b.each(1000, func(int) *record.Command { return sizedCommit("docs", "l/old", 1) })
	var pages []string
	for q := (&pb.ListRequest{Bucket: "docs", Delimiter: "/", At: at}); len(pages) == 0 || q.After != ""; {
		counting.scanned = 0
		page, err := state.ListObjects(counting, q)
		if most := []int{state.MaxPastNames + 200, 200}[min(len(pages), 1)]; err != nil || counting.scanned > most {
			t.Fatalf("page %d has scanned %d rows: %v", len(pages), counting.scanned, err)
		}
		pages, q.After = append(pages, fmt.Sprint(page.Prefixes)+page.Next), page.Next
	}
	if want := []string{"[]l/new", "[l/ m/]"}; !slices.Equal(pages, want) {
		t.Errorf("the pages are %q, want %q", pages, want)
	}
}

// putAt stores an object at a date of the leader's clock.
func putAt(unixMs int64) *record.Command {
	c := sizedCommit("docs", "name", 1)
	c.NowUnixMs = unixMs
	return c
}

func (b crowdedBucket) wantVersionAt(unixMs int64, want protocol.Version, wantMs int64) {
	b.tb.Helper()
	ans, err := state.PastVersion(b.table, &pb.PastVersionRequest{Bucket: "docs", UnixMs: unixMs})
	if err != nil || state.VersionFromPB(ans.At) != want || ans.UnixMs != wantMs {
		b.tb.Errorf("at %d: %v, %v; want %s at %d", unixMs, ans, err, want, wantMs)
	}
}

func TestOnlyBucketsWithATrashNoteDates(t *testing.T) {
	counting := &trafficTable{Table: table.NewMemory()}
	b, now := newBucketOf(t, counting, 1), int64(1_700_000_000_000)
	rowsAnHourLater := func(c *record.Command) int {
		now += 3_600_000
		c.NowUnixMs, counting.written = now, 0
		b.mustApply(c)
		return counting.written
	}
	measure := func() [2]int {
		b.mustApply(sizedCommit("plain", "name", 1))
		return [2]int{rowsAnHourLater(sizedCommit("plain", "name", 1)), rowsAnHourLater(&record.Command{Body: &record.Command_Tick{Tick: &record.Tick{}}})}
	}
	before := measure()
	b.turnTrashOn(now)
	if after := measure(); after != before {
		t.Errorf("a put to another bucket and a tick write %d rows, and %d before the trash", after, before)
	}
}

// The version that a date leads to is right only for the buckets that had a trash then.
func TestDatesNeedATrashThatCoversThem(t *testing.T) {
	const start = 1_700_000_000_000
	b := newBucketOf(t, table.NewMemory(), 0)
	b.mustApply(&record.Command{NowUnixMs: start, Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: "other", TrashKeepMs: 1000, IfVersion: b.bucketInfo("other").GetVersion()}}})
	b.mustApply(putAt(start + 9000))
	b.snapshot("after-the-date")
	for _, when := range []string{"without a trash", "with a later trash"} {
		if ans, err := state.PastVersion(b.table, &pb.PastVersionRequest{Bucket: "docs", UnixMs: start + 5000}); protocol.KindOf(err) != protocol.BeyondHorizon {
			t.Errorf("%s: %v, %v", when, ans, err)
		}
		b.turnTrashOn(start + 20_000)
	}
}

// A leader whose clock is wrong for a while spoils no date from before or after it.
func TestDatesOutliveAWrongClock(t *testing.T) {
	const start, year = 1_700_000_000_000, 365 * 24 * 3600 * 1000
	for _, skew := range []int64{5 * year, -50 * year} {
		b := newBucketOf(t, table.NewMemory(), 0)
		b.turnTrashOn(start)
		versions := map[int64]protocol.Version{}
		for second := int64(1); second <= 20; second++ {
			date := start + 1000*second + 500
			if second == 10 || second == 11 {
				date += skew
			}
			b.mustApply(putAt(date))
			versions[second] = b.Version()
		}
		for _, second := range []int64{1, 5, 15, 20} {
			b.wantVersionAt(start+1000*second+1999, versions[second], start+1000*second+1000)
		}
		if _, err := state.PastVersion(b.table, &pb.PastVersionRequest{Bucket: "docs", UnixMs: start - 1}); protocol.KindOf(err) != protocol.BeyondHorizon {
			t.Errorf("before the trash: %v", err)
		}
	}
}

func TestOldDatesAreRoundedDown(t *testing.T) {
	tier.Need(t, tier.Full)
	const start = 1_700_000_040_000 // a whole minute
	b := newBucketOf(t, table.NewMemory(), 0)
	b.turnTrashOn(start - 1)
	first := b.Version()
	after := func(seconds uint64) protocol.Version {
		return protocol.Version{Generation: first.Generation, Counter: first.Counter + seconds}
	}
	b.each(state.MaxDates+200, func(i int) *record.Command { return putAt(start + 1000*int64(i)) })
	b.wantVersionAt(start+150_000, after(120), start+120_000)
	b.wantVersionAt(start+250_000, after(250), start+250_000)
	if err := state.Check(b.table); err != nil {
		t.Error(err)
	}
}
