package state_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// machineWithTrash is machineWithAllRows with a trash that keeps objects for a second. It
// has two objects: one with its blocks in its own row, and one with pages.
func machineWithTrash(t *testing.T) *machine {
	m := machineWithAllRows(t)
	m.mustApply(putBucketCommand("limits", 1000))
	m.mustApply(commitCommand(&pb.CommitRequest{Bucket: "limits", Name: "paged", Upload: idOf("upload"), Size: 200}))
	m.mustApply(deleteCommand("limits", "first", "paged"))
	return m
}

func putBucketCommand(bucket string, keepMs uint64) *record.Command {
	return &record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: bucket, TrashKeepMs: keepMs}}}
}

func deleteCommand(bucket string, names ...string) *record.Command {
	q := &pb.DeleteRequest{Bucket: bucket}
	for _, name := range names {
		q.Items = append(q.Items, &pb.DeleteItem{Name: name})
	}
	return &record.Command{Body: &record.Command_Delete{Delete: q}}
}

func (d damaged) changeTrashed(f func(*record.Trashed)) {
	t := &record.Trashed{}
	d.changeRow("t", t, func() { f(t) })
}

// TestCheckSeesTrash is TestCheckSees for the trash.
func TestCheckSeesTrash(t *testing.T) {
	tier.Need(t, tier.CI)
	checkSees(t, machineWithTrash, []damage{
		{"references", "a trashed object lost", func(d damaged) { d.removeRow("t") }},
		{"references", "a trashed object emptied", func(d damaged) { d.changeTrashed(func(t *record.Trashed) { t.Object = nil }) }},
		{"trash", "a due time lost", func(d damaged) { d.removeRow("T") }},
		{"trash", "another due time", func(d damaged) { d.changeTrashed(func(t *record.Trashed) { t.DueUnixMs++ }) }},
		{"trash", "a due time of nothing", func(d damaged) {
			d.putRow("T\x00\x00\x00\x00\x00\x00\x03\xe8limits\x00x\x00"+strings.Repeat("\xff", protocol.VersionSize), nil)
		}},
		{"trash", "another version", func(d damaged) { d.changeTrashed(func(t *record.Trashed) { t.Object.Version.Counter-- }) }},
		{"trash", "ended before it began", func(d damaged) { d.changeTrashed(func(t *record.Trashed) { t.Ended = t.Object.Version }) }},
		{"trash", "ended in a time to come", func(d damaged) { d.changeTrashed(func(t *record.Trashed) { t.Ended.Counter = 99 }) }},
		{"trash", "a size that is not the content's", func(d damaged) { d.changeTrashed(func(t *record.Trashed) { t.Object.Size++ }) }},
		{"trash", "a key that names nothing", func(d damaged) { d.putRow("tlimits", nil) }},
		{"uploads", "pages that nobody owns", func(d damaged) {
			list, err := state.ListTrash(d, &pb.TrashListRequest{Bucket: "limits", Prefix: "paged"})
			if err != nil || len(list.Objects) != 1 {
				d.t.Fatal(list, err)
			}
			version := protocol.Version{Generation: 1, Counter: list.Objects[0].Object.Version.Counter}
			if err := d.Write([]state.Mutation{{Key: state.KeyTrash("limits", "paged", version), Delete: true}}); err != nil {
				d.t.Fatal(err)
			}
		}},
		{"buckets", "settings that end in a time to come", func(d damaged) {
			d.changeCluster(func(c *record.Cluster) { c.BucketsCleared = &pb.Version{Generation: 1, Counter: 99} })
		}},
		{"buckets", "settings that say nothing", func(d damaged) { d.putRow("klimits", nil) }},
		{"buckets", "settings of a time to come", func(d damaged) {
			b := &record.Bucket{}
			d.changeRow("k", b, func() { b.Version.Counter = 99 })
		}},
		{"counters", "a count of the trash", func(d damaged) { d.changeCluster(func(c *record.Cluster) { c.Counters.TrashObjects++ }) }},
	})
}

// TestDamagedTrash: every read that needs a damaged row or key of the trash returns
// Corrupt.
func TestDamagedTrash(t *testing.T) {
	d := damaged{t, machineWithTrash(t).table.(*table.Memory)}
	d.putRow("tlimits\x00a", []byte("damaged"))
	d.putRow("T", nil)
	_, _, due := state.DueTrash(d, 5, nil, 1)
	_, list := state.ListTrash(d, &pb.TrashListRequest{Bucket: "limits"})
	_, buckets := state.ListTrash(d, &pb.TrashListRequest{})
	_, holders := state.FindHolders(d, protocol.HashOf([]byte("A")), nil, 100)
	_, recount := state.Recount(d)
	for i, err := range []error{due, list, buckets, holders, recount} {
		if protocol.KindOf(err) != protocol.Corrupt {
			t.Errorf("read %d: %v", i, err)
		}
	}
}

// TestTrashHolders: FindHolders also names objects in the trash, with pages of any size.
func TestTrashHolders(t *testing.T) {
	m := machineWithTrash(t)
	for limit := 1; limit < 9; limit++ {
		found := map[string]uint64{}
		for after, more := []byte(nil), true; more; {
			page, err := state.FindHolders(m.table, protocol.HashOf([]byte("A")), after, limit)
			if err != nil {
				t.Fatal(err)
			}
			for _, h := range page.Holders {
				found[h.Kind+" "+h.Bucket+"/"+h.Name+" "+versionText(h.Version)] += h.References
			}
			after, more = page.Next, page.Next != nil
		}
		if found["trashed object limits/first 1.6"] != 1 || len(found) != 3 {
			t.Fatalf("pages of %d: %v", limit, found)
		}
	}
}

// TestTrashBatches empties a trash with more objects than one command can take, each with
// many blocks. No entry may change too many rows, and nothing may be left.
func TestTrashBatches(t *testing.T) {
	tier.Need(t, tier.CI)
	const objects = 2*protocol.MaxTrashBatch + 50
	b := newBulk(t, 3)
	b.mustApply(putBucketCommand("limits", 1000))
	blocks := manyBlocks("", 100)
	for i := range objects {
		q := blocksRequest(blocks, claimsOf(100, b.Version(), 1, 2))
		q.Name = fmt.Sprint("object", i%7)
		b.mustApply(commitCommand(q))
	}
	for i := range 7 {
		b.mustApply(deleteCommand("limits", fmt.Sprint("object", i)))
	}
	b.checkNow()
	rounds := 0
	for ; ; rounds++ {
		items, _, err := state.DueTrash(b.table, math.MaxInt64-1, nil, protocol.MaxTrashBatch)
		if err != nil {
			t.Fatal(err)
		}
		if len(items) == 0 {
			break
		}
		r := b.mustApply(&record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{Items: items}}}).GetEmptyTrash()
		if int(r.Applied) != len(items) || r.Bytes != 10_000*uint64(len(items)) {
			t.Fatalf("%d items: %v", len(items), r)
		}
	}
	if rounds != 3 {
		t.Errorf("emptied in %d commands", rounds)
	}
	b.checkNow()
	runJobs(t, b.machine)
	b.checkNow()
	status, err := state.Status(b.table)
	if err != nil || status.Counters.References != 0 || status.Counters.TrashObjects != 0 || status.Counters.UnreferencedBlocks != 100 {
		t.Fatal(err, status.Counters)
	}
}

// TestTrashLimits: a command at a limit is valid, and one beyond it is not.
func TestTrashLimits(t *testing.T) {
	items := func(n int) *record.Command {
		item := &record.TrashItem{Bucket: "limits", Name: "n", Version: sampleVersion()}
		q := &record.EmptyTrash{}
		for range n {
			q.Items = append(q.Items, item)
		}
		return &record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: q}}
	}
	undelete := func(name string, p *pb.Precondition) *record.Command {
		return &record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "limits", Name: name, Precondition: p}}}
	}
	long := strings.Repeat("n", protocol.MaxNameLength)
	for _, c := range []struct {
		what         string
		good, beyond *record.Command
	}{
		{"items", items(protocol.MaxTrashBatch), items(protocol.MaxTrashBatch + 1)},
		{"no items", items(1), items(0)},
		{"name", undelete(long, nil), undelete(long+"n", nil)},
		{"precondition", undelete("n", &pb.Precondition{}), undelete("n", &pb.Precondition{Kind: 9})},
		{"keep", putBucketCommand("limits", protocol.MaxTrashKeepMs), putBucketCommand("limits", protocol.MaxTrashKeepMs+1)},
		{"bucket", putBucketCommand("limits", 1), putBucketCommand("l", 1)},
	} {
		if err := state.Validate(c.good); err != nil {
			t.Errorf("%s at its limit: %v", c.what, err)
		}
		if err := state.Validate(c.beyond); err == nil {
			t.Errorf("%s beyond its limit is taken", c.what)
		}
	}
}

// TestTrashDueNeverOverflows: with the latest possible clock and the longest time to keep,
// an object is due at the largest time. A clock before 1970 counts as 1970.
func TestTrashDueNeverOverflows(t *testing.T) {
	for now, want := range map[int64]int64{math.MaxInt64: math.MaxInt64, -5: protocol.MaxTrashKeepMs} {
		m := bootstrappedMachine(t, 3)
		m.mustApply(putBucketCommand("limits", protocol.MaxTrashKeepMs))
		m.mustApply(commitCommand(inlineRequest("a", 1)))
		gone := deleteCommand("limits", "a")
		gone.NowUnixMs = now
		if due := m.mustApply(gone).GetDelete().TrashDueUnixMs; due != want {
			t.Errorf("at %d it is due at %d", now, due)
		}
		if items, _, err := state.DueTrash(m.table, math.MinInt64, nil, 9); err != nil || len(items) > 0 {
			t.Error("something is due before 1970", err)
		}
		if items, _, err := state.DueTrash(m.table, math.MaxInt64, nil, 9); err != nil || len(items) != 1 {
			t.Error("nothing is due at the end of time", err)
		}
	}
}

func TestLargeTrashIsCountedBeforeLevel4(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(2, 3)
	d := damaged{t, m.table.(*table.Memory)}
	for _, c := range []struct {
		each    uint64
		counted bool
		level   uint32
	}{{10, false, state.FeatureLevel}, {4000, false, 3}, {1e6, true, state.FeatureLevel}} {
		d.changeCluster(func(row *record.Cluster) {
			row.Counters.TrashObjects, row.Counters.Objects, row.Counters.NoncurrentObjects, row.UsageCounted = c.each, c.each, c.each, c.counted
		})
		if raise, err := state.PlanLevelRaise(d, nil); err != nil || raise.GetPutSettings().GetSettings().GetFeatureLevel() != c.level {
			t.Errorf("%+v: %v, %v", c, raise, err)
		}
	}
}
