package state_test

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// trafficTable counts the rows that scans pass on, and those that are written.
type trafficTable struct {
	state.Table
	scanned, written int
}

func (c *trafficTable) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	return c.Table.Scan(lower, upper, func(key, value []byte) bool {
		c.scanned++
		return fn(key, value)
	})
}

func (c *trafficTable) Write(sorted []state.Mutation) error {
	c.written += len(sorted)
	return c.Table.Write(sorted)
}

func numberedName(prefix string, i int) string { return fmt.Sprintf("%s%07d", prefix, i) }

// applyAll applies commands that must all succeed, many in each entry.
func (b bucketTest) applyAll(commands []*record.Command) {
	b.tb.Helper()
	for entry := range slices.Chunk(commands, 250) {
		for _, r := range b.apply(entry...) {
			if r.Kind != 0 {
				b.tb.Fatal(r)
			}
		}
	}
}

// crowdedBucket has one page of objects. A crowd lies in their middle.
type crowdedBucket struct{ bucketTest }

func newCrowdedBucket(tb testing.TB, t state.Table) crowdedBucket {
	m := newMachineOn(tb, t)
	m.unchecked = true
	m.bootstrapAt(3, 0)
	m.mustApply(createBucketCommand("docs", &pb.BucketChange{Versioning: versioningEnabled}))
	b := crowdedBucket{bucketTest{m}}
	b.each(protocol.MaxListPage, func(i int) *record.Command {
		return commitCommand(&pb.CommitRequest{Bucket: "docs", Name: numberedName([]string{"a", "z"}[i%2], i)})
	})
	return b
}

func (b crowdedBucket) each(count int, command func(i int) *record.Command) {
	for from := 0; from < count; from += 1000 {
		var commands []*record.Command
		for i := from; i < min(from+1000, count); i++ {
			commands = append(commands, command(i))
		}
		b.applyAll(commands)
	}
}

// crowds are what a bucket can have beside its objects.
var crowds = []struct {
	name string
	add  func(b crowdedBucket, count int)
}{
	{"markers", func(b crowdedBucket, count int) {
		b.each(count, func(i int) *record.Command {
			return commitCommand(&pb.CommitRequest{Bucket: "docs", Name: numberedName("m/", i)})
		})
		b.deleteEach(count, func(i int) *pb.DeleteItem { return &pb.DeleteItem{Name: numberedName("m/", i)} })
	}},
	{"versions", func(b crowdedBucket, count int) {
		b.each(count, func(int) *record.Command { return commitCommand(&pb.CommitRequest{Bucket: "docs", Name: "m/name"}) })
	}},
}

func (b crowdedBucket) deleteEach(count int, item func(i int) *pb.DeleteItem) {
	for from := 0; from < count; from += protocol.MaxDeleteBatch {
		var items []*pb.DeleteItem
		for i := from; i < min(from+protocol.MaxDeleteBatch, count); i++ {
			items = append(items, item(i))
		}
		b.mustApply(deleteVersionsCommand("docs", items...))
	}
}

// removeCrowd deletes the crowd in the order of its listing, as clients do.
func (b crowdedBucket) removeCrowd() {
	for q := (&pb.VersionListRequest{Bucket: "docs", Prefix: "m/"}); ; {
		page, err := state.ListVersions(b.table, q)
		if err != nil {
			b.tb.Fatal(err)
		}
		b.deleteEach(len(page.Versions), func(i int) *pb.DeleteItem {
			return &pb.DeleteItem{Name: page.Versions[i].Name, VersionId: page.Versions[i].VersionId}
		})
		if q.After, q.AfterId = page.Next, page.NextId; page.Next == "" {
			return
		}
	}
}

// pageKinds ask for a full page.
var pageKinds = []struct {
	name string
	list func(state.Reader) (lines int, err error)
}{
	{"objects", func(r state.Reader) (int, error) {
		ans, err := state.ListObjects(r, &pb.ListRequest{Bucket: "docs"})
		return len(ans.GetObjects()), err
	}},
	{"versions", func(r state.Reader) (int, error) {
		ans, err := state.ListVersions(r, &pb.VersionListRequest{Bucket: "docs"})
		return len(ans.GetVersions()), err
	}},
	{"folders", func(r state.Reader) (int, error) {
		ans, err := state.ListVersions(r, &pb.VersionListRequest{Bucket: "docs", Delimiter: "/"})
		return len(ans.GetVersions()) + len(ans.GetPrefixes()), err
	}},
}

func TestPagesBesideCrowds(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, crowd := range crowds {
		counting := &trafficTable{Table: table.NewMemory()}
		b := newCrowdedBucket(t, counting)
		check := func(when string) {
			for _, page := range pageKinds {
				counting.scanned = 0
				if lines, err := page.list(counting); err != nil || lines != protocol.MaxListPage || counting.scanned > lines*12/10 {
					t.Errorf("%s %s: a page of %s has %d lines from %d rows, %v", when, crowd.name, page.name, lines, counting.scanned, err)
				}
			}
		}
		check("before")
		crowd.add(b, 3*protocol.MaxListPage)
		check("beside")
		b.removeCrowd()
		check("after")
	}
}

var crowdSize = flag.Int("crowd", 1_000_000, "the size of a crowd in BenchmarkPagesBesideCrowds")

// BenchmarkPagesBesideCrowds is TestPagesBesideCrowds on the real table, with a million markers or versions. The
// first pages pass over deleted and overwritten rows, and so make the table compact them. It fails unless pages
// then take at most twice as long as in a table without a crowd.
func BenchmarkPagesBesideCrowds(b *testing.B) {
	open := func(b *testing.B) crowdedBucket {
		db, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(b.TempDir(), "table"), Create: true})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = db.Close() })
		return newCrowdedBucket(b, db)
	}
	for _, crowd := range crowds {
		b.Run(crowd.name, func(b *testing.B) {
			for b.Loop() {
				crowded, plain := open(b), open(b)
				crowd.add(crowded, *crowdSize)
				crowded.comparePages(plain, "beside")
				crowded.removeCrowd()
				crowded.comparePages(plain, "after")
			}
		})
	}
}

func (b crowdedBucket) comparePages(plain crowdedBucket, when string) {
	const timeout = 3 * time.Minute
	for _, page := range pageKinds {
		// Both take turns, and the best time counts, so other work on the machine matters little.
		timePages := func(count int) (crowded, without time.Duration) {
			var times [2][]time.Duration
			for i := range 2 * count {
				begun := time.Now()
				if lines, err := page.list([]crowdedBucket{b, plain}[i%2].table); err != nil || lines != protocol.MaxListPage {
					b.tb.Fatal(lines, err)
				}
				times[i%2] = append(times[i%2], time.Since(begun))
			}
			return slices.Min(times[0]), slices.Min(times[1])
		}
		begun := time.Now()
		first, without := timePages(3)
		for crowded, pause := first, time.Tick(time.Second); crowded > 2*without; crowded, without = timePages(3) {
			if <-pause; time.Since(begun) > timeout {
				b.tb.Fatalf("%s: a page of %s takes %v, and %v without the crowd", when, page.name, crowded, without)
			}
		}
		waited := time.Since(begun).Round(time.Second)
		crowded, without := timePages(100)
		b.tb.Logf("%-6s %-8s at first %v; %v later %v, without the crowd %v: %.2f times", when, page.name, first, waited, crowded, without, crowded.Seconds()/without.Seconds())
		if crowded > 2*without {
			b.tb.Fail()
		}
	}
}
