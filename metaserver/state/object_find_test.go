package state_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func taggedCommit(name string, size int, tags ...string) *record.Command {
	q := sizedRequest("docs", name, size)
	q.Attributes = &pb.Attributes{Tags: tagsPB(tags...)}
	return commitCommand(q)
}

func findByTags(tags ...string) *pb.FindRequest {
	return &pb.FindRequest{Bucket: "docs", Tags: tagsPB(tags...).Tags}
}

// TestFindEqualsLookups compares random searches with a lookup of every name, after each random command. The history
// begins at feature level 2, so the count runs among the commands.
func TestFindEqualsLookups(t *testing.T) {
	tier.Need(t, tier.CI)
	names := []string{"x/a", "x/a.jpg", "x/b", "y/a", "y/a.jpg", "y/b"}
	checkProperty(t, func(rt *rapid.T) {
		b, draw := bucketTest{newMachine(t)}, newDraw(rt)
		name := func() string { return names[draw(len(names))] }
		prefix := func() string { return []string{"x/", "y/"}[draw(2)] }
		tags := func() (pairs []string) {
			// The last two give the same text if key and value are only joined.
			for _, values := range [][]string{{"k=label", "k=", "k=\x00"}, {"a=bc"}, {"ab=c"}} {
				if draw(2) == 0 {
					pairs = append(pairs, values[draw(len(values))])
				}
			}
			return pairs
		}
		labelled := func() *record.Command {
			return commitCommand(&pb.CommitRequest{Bucket: "docs", Name: name(), Labels: &pb.Labels{Data: []byte(publicLabels)}})
		}
		b.bootstrapAt(2, 0)
		b.apply(labelled(), labelled(), labelled())
		b.upgradeToUsage()
		b.mustApply(updateBucketCommand("docs", nil))
		b.setTrash("docs", uint64(draw(2)*1000))
		var job protocol.Version
		commands := []func() *record.Command{
			labelled,
			func() *record.Command { return taggedCommit(name(), draw(3), tags()...) },
			func() *record.Command { return taggedCommit(name(), draw(3), tags()...) },
			func() *record.Command { return countUsageCommand(uint32(1 + 9*draw(2))) },
			func() *record.Command { return removeObjectCommand("docs", name()) },
			func() *record.Command { return restoreObjectCommand("docs", name()) },
			func() *record.Command { return b.anyVersionCommand(draw) },
			func() *record.Command {
				return setAttributesCommand("docs", name(), &pb.AttributeChange{ReplaceTags: draw(2) == 0, Tags: tagsPB(tags()...)})
			},
			func() *record.Command {
				return updateBucketCommand("docs", &pb.BucketChange{Versioning: pb.Versioning(1 + draw(2))})
			},
			func() *record.Command {
				source := b.currentVersion("docs", "x/a")
				return commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "y/b", AttributesFrom: source, Removes: source})
			},
			func() *record.Command {
				return copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: "docs", Prefix: prefix(), ToBucket: "docs", ToPrefix: prefix(), Moves: draw(2) == 0})
			},
			func() *record.Command { return copyStepCommand(job, 10) },
		}
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			c := commands[draw(len(commands))]()
			c.NowUnixMs = int64(1 + draw(3))
			if r := b.applyOne(c); c.GetCopyPrefix() != nil && r.Kind == 0 {
				job = state.VersionFromPB(r.Version)
			}
			q := findByTags(tags()...)
			q.Limit = uint32(draw(3))
			if draw(2) == 0 {
				q.Prefix, q.After = []string{"", "x/a", "y/"}[draw(3)], []string{"", "a", "x/a", "y/", "z"}[draw(5)]
			}
			if draw(3) == 0 {
				q.Pattern, q.MinSize, q.SizeBelow = []string{"", "*.jpg"}[draw(2)], uint64(draw(2)), uint64(draw(3))
				q.ModifiedSinceUnixMs, q.ModifiedBeforeUnixMs = new(int64(draw(3))), new(int64(3+draw(2)))
			}
			want := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
				o, err := b.stat("docs", name)
				return err != nil || !meetsConditions(o, q)
			})
			if got := findNames(rt, b.table, q); !slices.Equal(got, want) {
				rt.Fatalf("after %v, the search %v finds %q, want %q", c, q, got, want)
			}
		}
	})
}

func meetsConditions(o *pb.ObjectInfo, q *pb.FindRequest) bool {
	for _, wanted := range q.Tags {
		if !slices.ContainsFunc(o.Attributes.GetTags().GetTags(), func(t *pb.Meta) bool { return t.Key == wanted.Key && t.Value == wanted.Value }) {
			return false
		}
	}
	return strings.HasPrefix(o.Name, q.Prefix) && o.Name > q.After && strings.HasSuffix(o.Name, strings.TrimPrefix(q.Pattern, "*")) &&
		o.Size >= q.MinSize && (q.SizeBelow == 0 || o.Size < q.SizeBelow) &&
		(q.ModifiedSinceUnixMs == nil || o.ModifiedUnixMs >= *q.ModifiedSinceUnixMs && o.ModifiedUnixMs < *q.ModifiedBeforeUnixMs)
}

// newHaystack stores objects with the tag all=yes, and half=0 or half=1. Ten of them have rare=yes too.
func newHaystack(tb testing.TB, t state.Table, count int) bucketTest {
	m := newMachineOn(tb, t)
	m.unchecked = true
	m.bootstrapAt(3, 0)
	b := crowdedBucket{bucketTest{m}}
	b.each(count, func(i int) *record.Command {
		tags := []string{"all=yes", fmt.Sprint("half=", i%2)}
		if i%(count/10) == 7 {
			tags = append(tags, "rare=yes")
		}
		return taggedCommit(numberedName("", i), 0, tags...)
	})
	return b.bucketTest
}

func TestFindCostsByItsResults(t *testing.T) {
	tier.Need(t, tier.CI)
	traffic := &trafficTable{Table: table.NewMemory()}
	newHaystack(t, traffic, protocol.MaxFindRows+2000)
	for _, tags := range [][]string{{"rare=yes"}, {"all=yes", "rare=yes"}, {"rare=yes", "half=1", "all=yes"}} {
		traffic.scanned = 0
		if found := findNames(t, traffic, findByTags(tags...)); len(found) != 10 || traffic.scanned > 2*11*len(tags)+1 {
			t.Errorf("%s: %d objects for %d rows", tags, len(found), traffic.scanned)
		}
	}

	// These searches find nothing in a long time, so a page must end before the search does.
	named, large := findByTags("half=0"), findByTags("all=yes")
	named.Pattern, large.MinSize = "none", 1
	for _, q := range []*pb.FindRequest{named, large, {Bucket: "docs", Pattern: "none"}} {
		traffic.scanned = 0
		if page, err := state.FindObjects(traffic, q); err != nil || page.Next == "" || traffic.scanned > protocol.MaxFindRows+3 {
			t.Errorf("%v: %v for %d rows, %v", q, page, traffic.scanned, err)
		}
	}
	if found := findNames(t, traffic, &pb.FindRequest{Bucket: "docs", Pattern: "*999"}); len(found) != 12 {
		t.Errorf("found %s", found)
	}
}

// TestFindEndsPagesBetweenMatches: two tags take turns, and only the last object has both.
func TestFindEndsPagesBetweenMatches(t *testing.T) {
	tier.Need(t, tier.CI)
	b := crowdedBucket{newBucketTest(t)}
	b.unchecked = true
	b.each(protocol.MaxFindRows+2000, func(i int) *record.Command {
		return taggedCommit(numberedName("", i), 0, []string{"even=yes", "odd=yes"}[i%2])
	})
	b.mustApply(taggedCommit("last", 0, "even=yes", "odd=yes"))
	q := findByTags("even=yes", "odd=yes")
	if page, err := state.FindObjects(b.table, q); err != nil || page.Next == "" || len(page.Objects) > 0 {
		t.Errorf("the first page is %v, %v", page, err)
	}
	if found := findNames(t, b.table, q); !slices.Equal(found, []string{"last"}) {
		t.Errorf("found %s", found)
	}
}

func TestFindByTagsNeedsTheAdoption(t *testing.T) {
	b := newBucketTest(t)
	if found := findNames(t, b.table, findByTags("k=label")); len(found) > 0 {
		t.Errorf("a missing bucket has %s", found)
	}
	put := func(name string) *pb.Version {
		return b.store(&pb.CommitRequest{Bucket: "docs", Name: name, Labels: &pb.Labels{Data: []byte(publicLabels)}})
	}
	put("a")
	item := &pb.AdoptItem{Source: "setting/docs/object/b/tags", Name: "b", Origin: put("b"), Change: &pb.AttributeChange{ReplaceTags: true, Tags: tagsPB("k=setting")}}
	item.SourceVersion = b.store(oldObjectRequest(item.Source))
	for _, step := range []*record.Command{
		adoptCommand("docs", pb.BucketAdoptRequest_FREEZE), adoptCommand("docs", pb.BucketAdoptRequest_COPY, item), adoptCommand("docs", pb.BucketAdoptRequest_FINISH),
	} {
		if _, err := state.FindObjects(b.table, findByTags("k=label")); protocol.KindOf(err) != protocol.NotAdopted {
			t.Errorf("before %v: %v", step, err)
		}
		if found := findNames(t, b.table, findByTags()); len(found) != 2 {
			t.Errorf("before %v, a search without tags finds %s", step, found)
		}
		b.mustApply(step)
	}
	if got := fmt.Sprint(findNames(t, b.table, findByTags("k=label")), findNames(t, b.table, findByTags("k=setting"))); got != "[a] [b]" {
		t.Errorf("found %s", got)
	}
}

// TestFindInBucketOfFormerOwner: the trash of another owner prevents an adoption, but no search.
func TestFindInBucketOfFormerOwner(t *testing.T) {
	b := newBucketTest(t)
	b.mustApply(createBucketCommand("docs", &pb.BucketChange{Owner: new("eve")}))
	b.setTrash("docs", 1000)
	for _, c := range []*record.Command{taggedCommit("old", 0, "k=v"), removeObjectCommand("docs", "old"), deleteBucketCommand("docs"), commitCommand(sizedRequest("docs", "new", 0))} {
		b.mustApply(c)
	}
	if r := b.applyOne(updateBucketCommand("docs", nil)); protocol.Kind(r.Kind) != protocol.PreconditionFailed {
		t.Fatalf("the adoption: %v", r)
	}
	if found := findNames(t, b.table, findByTags("k=v")); len(found) > 0 {
		t.Errorf("found %s", found)
	}
}

// TestCountIndexesOlderTags: the objects of feature level 2 have more tags than one entry can index.
func TestCountIndexesOlderTags(t *testing.T) {
	const objects = 2 * protocol.MaxEntryRows / protocol.MaxObjectTags
	traffic := &trafficTable{Table: table.NewMemory()}
	b := bucketTest{newMachineOn(t, traffic)}
	b.unchecked = true
	b.bootstrapAt(2, 0)
	var tags []string
	for i := range protocol.MaxObjectTags {
		tags = append(tags, fmt.Sprintf(`{"Key":"key%d","Value":"v"}`, i))
	}
	labels := &pb.Labels{Data: []byte(`{"tags":{"TagSet":{"Tag":[` + strings.Join(tags, ",") + `]}}}`)}
	for i := range objects {
		b.mustApply(commitCommand(&pb.CommitRequest{Bucket: "docs", Name: numberedName("", i), Labels: labels}))
	}
	b.upgradeToUsage()
	b.unchecked = false
	for step := 0; b.isCounting(); step++ {
		traffic.written = 0
		b.mustApply(countUsageCommand(state.MaxCountStep))
		if found := findNames(t, traffic, findByTags("key0=v", "key9=v")); len(found) != objects || traffic.written > protocol.MaxEntryRows || step > 3 {
			t.Fatalf("step %d has %d rows; then a search finds %d of %d objects", step, traffic.written, len(found), objects)
		}
	}
}

// TestTaggedDeletesStayWithinAnEntry: the estimate of a delete has no rows for tags.
func TestTaggedDeletesStayWithinAnEntry(t *testing.T) {
	for count, wantBusy := range map[int]bool{0: false, protocol.MaxObjectTags: true} {
		traffic := &trafficTable{Table: table.NewMemory()}
		b := bucketTest{newMachineOn(t, traffic)}
		b.unchecked = true
		b.bootstrapAt(3, 0)
		var tags []string
		for i := range count {
			tags = append(tags, fmt.Sprint("key", i))
		}
		var deletes []*record.Command
		for batch := range 8 {
			q := &pb.DeleteRequest{Bucket: "docs"}
			for i := range protocol.MaxDeleteBatch {
				q.Items = append(q.Items, &pb.DeleteItem{Name: numberedName(fmt.Sprint(batch), i)})
				b.mustApply(taggedCommit(q.Items[i].Name, 0, tags...))
			}
			deletes = append(deletes, &record.Command{Body: &record.Command_Delete{Delete: q}})
		}
		b.unchecked, traffic.written = false, 0
		results := b.apply(deletes...)
		if traffic.written > protocol.MaxEntryRows || results[0].Kind != 0 || (protocol.Kind(results[7].Kind) == protocol.Busy) != wantBusy {
			t.Errorf("with %d tags, the entry has %d rows; its last result is %v", count, traffic.written, results[7])
		}
	}
}

// BenchmarkFindByTag finds ten objects among a million on the real table. first-ms is the first search after the table
// was opened again, with an empty cache.
func BenchmarkFindByTag(b *testing.B) {
	config := table.PebbleConfig{Dir: filepath.Join(b.TempDir(), "table"), Create: true}
	db, err := table.OpenPebble(config)
	if err != nil {
		b.Fatal(err)
	}
	newHaystack(b, db, *crowdSize)
	if err := db.Close(); err != nil {
		b.Fatal(err)
	}
	config.Create = false
	for _, tags := range [][]string{{"rare=yes"}, {"all=yes", "rare=yes"}} {
		b.Run(fmt.Sprint("tags=", len(tags)), func(b *testing.B) {
			db, err := table.OpenPebble(config)
			if err != nil {
				b.Fatal(err)
			}
			defer db.Close()
			search := func() {
				view := db.View()
				defer view.Close()
				if found := findNames(b, view, findByTags(tags...)); len(found) != 10 {
					b.Fatal(found)
				}
			}
			begun := time.Now()
			search()
			first := time.Since(begun)
			for b.Loop() {
				search()
			}
			b.ReportMetric(first.Seconds()*1000, "first-ms")
		})
	}
}
