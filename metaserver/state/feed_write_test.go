package state_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	model "github.com/ashlar/ashlar/integration/versionmodel"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// feedCopy is the bucket "docs" as a reader of its feed knows it.
type feedCopy struct {
	cursor   *pb.Version
	versions []*pb.FeedEvent
	// current has the id of each current object, without a look at the other versions.
	current map[string]string
}

func (c *feedCopy) follow(s modelStore, limit uint32) {
	for more := true; more; {
		page, err := state.ReadFeed(s.table, &pb.FeedRequest{Bucket: "docs", After: c.cursor, Limit: limit})
		if err != nil {
			s.tb.Fatal(err)
		}
		for _, e := range page.Events {
			c.replay(e)
		}
		c.cursor, more = page.Cursor, page.More
	}
}

func (c *feedCopy) replay(e *pb.FeedEvent) {
	if e.VersionId = cmp.Or(e.VersionId, protocol.NullVersionID); e.Kind == pb.FeedKind_FEED_KIND_UPDATE {
		return
	}
	c.versions = slices.DeleteFunc(c.versions, func(v *pb.FeedEvent) bool { return v.Name == e.Name && v.VersionId == e.VersionId })
	stores := e.Kind == pb.FeedKind_FEED_KIND_PUT || e.Kind == pb.FeedKind_FEED_KIND_RESTORE
	if stores || e.Kind == pb.FeedKind_FEED_KIND_DELETE && e.DeleteMarker {
		c.versions = append(c.versions, e)
	}
	switch {
	case e.Noncurrent:
	case stores:
		c.current[e.Name] = e.VersionId
	case e.Promoted != nil:
		c.current[e.Name] = e.Promoted.VersionId
	default:
		delete(c.current, e.Name)
	}
}

func (c *feedCopy) compare(s modelStore) error {
	listed, err := state.ListVersions(s.table, &pb.VersionListRequest{Bucket: "docs"})
	if err != nil {
		return err
	}
	slices.SortFunc(c.versions, func(x, y *pb.FeedEvent) int {
		return cmp.Or(strings.Compare(x.Name, y.Name), cmp.Compare(y.First.Counter, x.First.Counter))
	})
	var got, want []string
	for _, v := range c.versions {
		got = append(got, fmt.Sprintln(v.Name, v.VersionId, v.DeleteMarker, v.Size, v.ContentType, c.current[v.Name] == v.VersionId))
	}
	for _, v := range listed.Versions {
		want = append(want, fmt.Sprintln(v.Name, v.VersionId, v.DeleteMarker, v.Size, v.ContentType, !v.Noncurrent && !v.DeleteMarker))
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("the feed gives\n%v\nand the bucket has\n%v", got, want)
	}
	return nil
}

func TestReplayOfFeedGivesBucket(t *testing.T) {
	tier.Need(t, tier.CI)
	for seed := range uint64(6) {
		s := newModelStore(t)
		s.setTrash("docs", 1000)
		s.mustApply(feedCommand("docs", 1000))
		h := model.NewHistory(s, rand.New(rand.NewPCG(seed, 31)))
		replica := &feedCopy{cursor: versionPB(s.Version()), current: map[string]string{}}
		for step := range 150 {
			s.unchecked = step%25 != 24
			err := h.Step()
			if err == nil && step%11 == 0 {
				err = s.moveAsJob(h)
			}
			if step%7 == 0 {
				s.deleteAndPutBack(h)
			}
			if step%2 == 0 {
				replica.follow(s, uint32(1+step%3))
				err = cmp.Or(err, replica.compare(s))
			}
			if err != nil {
				t.Fatalf("seed %d: %v\n%s", seed, err, strings.Join(h.Log, "\n"))
			}
		}
	}
}

func TestCursorEndsWithItsGeneration(t *testing.T) {
	b := newBucketTest(t)
	b.mustApply(createBucketCommand("docs", &pb.BucketChange{FeedKeepMs: new(uint64(1000))}))
	q := &pb.FeedRequest{Bucket: "docs", After: versionPB(b.Version())}
	b.store(&pb.CommitRequest{Bucket: "docs", Name: "a"})
	b.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
	if _, err := state.ReadFeed(b.table, q); protocol.KindOf(err) != protocol.CursorExpired || !strings.Contains(err.Error(), "restored") {
		t.Errorf("a reader that may have seen what the restore has undone: %v", err)
	}
	if page, err := state.ReadKeptFeed(b.table, q); err != nil || len(page.Events) != 1 {
		t.Errorf("a cursor in the log: %v, %v", page, err)
	}
}

func TestLargestFeedIsTrimmed(t *testing.T) {
	b := newBucketTest(t)
	for i, bucket := range []string{"quiet", "busy"} {
		b.mustApply(createBucketCommand(bucket, &pb.BucketChange{FeedKeepMs: new(uint64(1000))}))
		for range 1 + 20*i {
			b.store(&pb.CommitRequest{Bucket: bucket, Name: "a"})
		}
	}
	const limit = 500
	trims, err := state.DueFeedTrims(b.table, 0, limit)
	if err != nil || len(trims) != 1 || trims[0].Bucket != "busy" {
		t.Fatal(trims, err)
	}
	b.mustApply(trimFeedCommand("busy", trims[0].MaxBytes))
	if busy, _ := state.FeedHead(b.table, "busy"); busy.Events == 0 || busy.Bytes > limit {
		t.Errorf("after the trim: %v", busy)
	}
	if trims, err = state.DueFeedTrims(b.table, 999, limit); err != nil || len(trims) > 0 {
		t.Errorf("before their time: %v, %v", trims, err)
	}
	// The feed of a deleted bucket leaves nothing behind.
	b.mustApply(removeObjectCommand("quiet", "a"))
	b.mustApply(deleteBucketCommand("quiet"))
	b.mustApply(trimFeedCommand("quiet", 0))
	if cluster, _ := state.ClusterRow(b.table); cluster.Feeds != 1 {
		t.Errorf("%d feeds are left", cluster.Feeds)
	}
}

// boundedEntries fails an entry that writes too many rows.
type boundedEntries struct{ state.Table }

func (t boundedEntries) Write(rows []state.Mutation) error {
	if len(rows) > protocol.MaxEntryRows {
		return fmt.Errorf("an entry writes %d rows", len(rows))
	}
	return t.Table.Write(rows)
}

// TestEventsFitIntoTheirEntry: an entry takes only as many deletes as it has room for with their events.
func TestEventsFitIntoTheirEntry(t *testing.T) {
	b := bucketTest{newMachineOn(t, boundedEntries{table.NewMemory()})}
	b.bootstrapAt(3, 0)
	b.mustApply(createBucketCommand("docs", &pb.BucketChange{FeedKeepMs: new(uint64(1000))}))
	b.setTrash("docs", 1000)
	b.unchecked = true
	var deletes []*record.Command
	for i := range 12 {
		q := &pb.DeleteRequest{Bucket: "docs"}
		for j := range protocol.MaxDeleteBatch {
			q.Items = append(q.Items, &pb.DeleteItem{Name: fmt.Sprint(i, j)})
			b.store(&pb.CommitRequest{Bucket: "docs", Name: fmt.Sprint(i, j)})
		}
		deletes = append(deletes, &record.Command{Body: &record.Command_Delete{Delete: q}})
	}
	b.unchecked = false
	before := b.Version()
	done := slices.IndexFunc(b.apply(deletes...), func(r *record.Result) bool { return protocol.Kind(r.Kind) == protocol.Busy })
	if lag, err := state.FeedLag(b.table, "docs", before); err != nil || done < 1 || lag.Events != uint64(done*protocol.MaxDeleteBatch) {
		t.Errorf("%d requests have fit, and the feed has %v: %v", done, lag, err)
	}
}

// BenchmarkFeedCost compares a cluster without feeds, one in which another bucket has one, and a bucket with a feed.
func BenchmarkFeedCost(b *testing.B) {
	compareCommits(b, "beside-ratio", "feed-ratio", func(machines [3]*machine) {
		for _, m := range machines {
			m.mustApply(countUsageCommand(1))
		}
		machines[1].mustApply(createBucketCommand("other", &pb.BucketChange{FeedKeepMs: new(uint64(protocol.DefaultFeedKeepMs))}))
		machines[2].mustApply(feedCommand("bench", protocol.DefaultFeedKeepMs))
	})
}
