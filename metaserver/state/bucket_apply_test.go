package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	kindCORS      = pb.SettingKind_SETTING_KIND_CORS
	kindOwnership = pb.SettingKind_SETTING_KIND_OWNERSHIP
)

// bucketTest is a machine at feature level 3, for tests of buckets and attributes.
type bucketTest struct{ *machine }

func newBucketTest(tb testing.TB) bucketTest {
	m := newMachine(tb)
	m.bootstrapAt(3, 0)
	return bucketTest{m}
}

// refuses applies a command that must fail with kind and change nothing.
func (b bucketTest) refuses(kind protocol.Kind, c *record.Command) {
	b.tb.Helper()
	before, version := dumpRows(b.tb, b.table), b.Version()
	if r := b.applyOne(c); protocol.Kind(r.Kind) != kind {
		b.tb.Fatalf("%v: answered %s (%s), want %s", c, protocol.Kind(r.Kind), r.Detail, kind)
	}
	if dumpRows(b.tb, b.table) != before || b.Version() != version {
		b.tb.Fatalf("%v was refused and has changed the state", c)
	}
}

func (b bucketTest) store(q *pb.CommitRequest) *pb.Version {
	b.tb.Helper()
	return b.mustApply(commitCommand(q)).Version
}

func (b bucketTest) setTrash(bucket string, keepMs uint64) {
	b.tb.Helper()
	b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: bucket, TrashKeepMs: keepMs, IfVersion: b.bucketInfo(bucket).Version}}})
}

func (b bucketTest) stat(bucket, name string) (*pb.ObjectInfo, error) {
	ans, err := state.LookupObject(b.table, &pb.LookupRequest{Bucket: bucket, Name: name, StatOnly: true})
	return ans.GetObject(), err
}

func removeObjectCommand(bucket, name string) *record.Command {
	return &record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: bucket, Items: []*pb.DeleteItem{{Name: name}}}}}
}

func restoreObjectCommand(bucket, name string) *record.Command {
	return &record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: bucket, Name: name, Precondition: &pb.Precondition{}}}}
}

func changeOfSettings(settings ...*pb.BucketSetting) *pb.BucketChange {
	return &pb.BucketChange{Settings: settings}
}

func TestBucketChangeIsWholeOrNothing(t *testing.T) {
	b := newBucketTest(t)
	cors := &pb.BucketSetting{Kind: kindCORS, Value: []byte("first")}
	ownership := &pb.BucketSetting{Kind: kindOwnership, Value: []byte(protocol.ObjectWriter)}
	b.refuses(protocol.NoSuchBucket, updateBucketCommand("docs", changeOfSettings(cors)))
	b.refuses(protocol.InvalidArgument, createBucketCommand("docs", changeOfSettings(cors, &pb.BucketSetting{Kind: kindOwnership, Value: []byte("Nobody")})))
	b.refuses(protocol.InvalidArgument, createBucketCommand("docs", changeOfSettings(cors, cors)))
	b.refuses(protocol.TooLarge, createBucketCommand("docs", changeOfSettings(&pb.BucketSetting{Kind: kindCORS, Value: make([]byte, protocol.MaxCORSSize+1)})))
	b.refuses(protocol.Unsupported, createBucketCommand("docs", changeOfSettings(&pb.BucketSetting{Kind: -1})))
	b.refuses(protocol.InvalidArgument, createBucketCommand(protocol.BackupBucket, nil))
	b.refuses(protocol.InvalidArgument, createBucketCommand(protocol.GatewayBucket, nil))
	b.mustApply(createBucketCommand("docs", changeOfSettings(cors)))

	first := b.bucketInfo("docs", kindCORS, kindCORS, kindOwnership, -1, 99)
	if len(first.Settings) != 1 || string(first.Settings[0].Value) != "first" {
		t.Fatal(first)
	}
	second := &pb.BucketSetting{Kind: kindCORS, Value: []byte("second"), Precondition: &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: first.Settings[0].Version}}
	b.mustApply(updateBucketCommand("docs", changeOfSettings(second)))
	b.refuses(protocol.PreconditionFailed, updateBucketCommand("docs", &pb.BucketChange{Owner: new("eve"), Settings: []*pb.BucketSetting{ownership, second}}))
	late := updateBucketCommand("docs", changeOfSettings(ownership))
	late.GetUpdateBucket().IfVersion = first.Version
	b.refuses(protocol.Changed, late)

	b.setTrash("docs", 1000)
	b.setTrash("docs", 0)
	if info := b.bucketInfo("docs", kindCORS); info.State != pb.BucketState_BUCKET_STATE_CREATED || string(info.Settings[0].Value) != "second" {
		t.Fatalf("after a change of the trash: %v", info)
	}
}

func TestDeletedBucketStaysDeleted(t *testing.T) {
	b := newBucketTest(t)
	created := b.mustApply(createBucketCommand("docs", nil)).GetBucket().Bucket.Created
	put := func(bucket string, created *pb.Version) *record.Command {
		return commitCommand(&pb.CommitRequest{Bucket: bucket, Name: "late", InBucket: &pb.BucketCondition{Bucket: "docs", Created: created}})
	}
	b.mustApply(put(protocol.GatewayBucket, created)) // a part does not hold the bucket back
	b.mustApply(deleteBucketCommand("docs"))
	b.refuses(protocol.NoSuchBucket, put("docs", nil))
	b.refuses(protocol.NoSuchBucket, put(protocol.GatewayBucket, nil))

	b.mustApply(createBucketCommand("docs", nil))
	b.refuses(protocol.NoSuchBucket, put("docs", created))
	late := deleteBucketCommand("docs")
	late.GetDeleteBucket().Created = created
	b.refuses(protocol.NoSuchBucket, late)
	b.mustApply(put("docs", nil))
}

func TestJobDoesNotBringABucketBack(t *testing.T) {
	b := newBucketTest(t)
	b.mustApply(createBucketCommand("docs", nil))
	b.store(&pb.CommitRequest{Bucket: "source", Name: "a"})
	job := b.mustApply(copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: "source", ToBucket: "docs"})).Version
	b.refuses(protocol.BucketNotEmpty, deleteBucketCommand("docs"))
	b.mustApply(&record.Command{Body: &record.Command_CancelPrefixJob{CancelPrefixJob: &record.CancelPrefixJob{Job: job}}})
	b.mustApply(deleteBucketCommand("docs"))
}

func TestTrashKeepsTheNameForItsOwner(t *testing.T) {
	b := newBucketTest(t)
	eve := &pb.BucketChange{Owner: new("eve")}
	b.mustApply(createBucketCommand("docs", eve))
	b.setTrash("docs", 1000)
	b.store(&pb.CommitRequest{Bucket: "docs", Name: "secret"})
	b.mustApply(removeObjectCommand("docs", "secret"))
	b.setTrash("docs", 0)
	b.mustApply(deleteBucketCommand("docs"))
	b.refuses(protocol.BucketExists, createBucketCommand("docs", &pb.BucketChange{Owner: new("bob")}))
	b.refuses(protocol.BucketExists, createBucketCommand("docs", nil))
	b.store(&pb.CommitRequest{Bucket: "docs", Name: "squatter"})
	b.refuses(protocol.PreconditionFailed, updateBucketCommand("docs", nil))
	b.refuses(protocol.PreconditionFailed, adoptCommand("docs", pb.BucketAdoptRequest_FREEZE))
	b.mustApply(removeObjectCommand("docs", "squatter"))
	b.mustApply(createBucketCommand("docs", eve))
	b.mustApply(restoreObjectCommand("docs", "secret"))

	b.setTrash("docs", 1000)
	b.mustApply(removeObjectCommand("docs", "secret"))
	b.mustApply(deleteBucketCommand("docs"))
	b.refuses(protocol.NotFound, restoreObjectCommand("docs", "other"))
	b.mustApply(restoreObjectCommand("docs", "secret"))
	if info := b.bucketInfo("docs"); info.Owner != "eve" || info.State != pb.BucketState_BUCKET_STATE_CREATED {
		t.Errorf("after an undelete: %v", info)
	}
}

func TestEmptyTrashFreesTheName(t *testing.T) {
	for _, undelete := range []bool{false, true} {
		b := newBucketTest(t)
		b.mustApply(createBucketCommand("docs", &pb.BucketChange{Owner: new("eve")}))
		b.setTrash("docs", 1000)
		b.store(&pb.CommitRequest{Bucket: "docs", Name: "old"})
		b.mustApply(removeObjectCommand("docs", "old"))
		b.mustApply(deleteBucketCommand("docs"))

		b.store(&pb.CommitRequest{Bucket: "docs", Name: "new"})
		if undelete {
			b.mustApply(restoreObjectCommand("docs", "old"))
			b.mustApply(removeObjectCommand("docs", "old"))
		} else {
			trash, err := state.ListTrash(b.table, &pb.TrashListRequest{Bucket: "docs"})
			if err != nil {
				t.Fatal(err)
			}
			item := &record.TrashItem{Bucket: "docs", Name: "old", Version: trash.Objects[0].Object.Version, IfDueUnixMs: trash.Objects[0].DueUnixMs}
			b.mustApply(&record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{Items: []*record.TrashItem{item}}}})
		}
		b.mustApply(removeObjectCommand("docs", "new"))
		b.mustApply(restoreObjectCommand("docs", "new"))
		if info := b.bucketInfo("docs"); info.Owner != "" {
			t.Errorf("undelete %v: the former owner has got a later object: %v", undelete, info)
		}
	}
}

func TestListBucketsMergesAllStates(t *testing.T) {
	b := newBucketTest(t)
	for _, name := range []string{"aaa", "aaa.b", "ccc"} {
		b.mustApply(createBucketCommand(name, nil))
	}
	for _, name := range []string{"aaa", "aaa-a", "bbb", "ddd"} {
		b.store(&pb.CommitRequest{Bucket: name, Name: "x"})
		b.store(&pb.CommitRequest{Bucket: name, Name: "y"})
	}
	for _, name := range []string{"aaa0", "bbb", "no/bucket"} {
		b.store(&pb.CommitRequest{Bucket: protocol.GatewayBucket, Name: "bucket/" + name})
	}
	b.setTrash("bbc", 1000) // settings alone make no bucket
	all := []string{"aaa CREATED", "aaa-a IMPLICIT", "aaa.b CREATED", "aaa0 MARKED", "ashlar.s3 IMPLICIT", "bbb MARKED", "ccc CREATED", "ddd IMPLICIT"}
	one := func(name string) access.BucketRange { return access.BucketRange{Name: name} }
	from := func(prefix string) access.BucketRange { return access.BucketRange{Name: prefix, IsPrefix: true} }
	for _, ranges := range [][]access.BucketRange{
		{from("")},
		nil,
		{one("aa"), one("aaa"), from("aaa."), one("bbb"), from("d")},
		{from("aa"), from("bbb\x00"), one("bbc"), one("ccc")},
	} {
		for _, prefix := range []string{"", "aaa", "aaa.", "b", "z"} {
			want := slices.DeleteFunc(slices.Clone(all), func(line string) bool {
				name, _, _ := strings.Cut(line, " ")
				return !strings.HasPrefix(name, prefix) || !slices.ContainsFunc(ranges, func(r access.BucketRange) bool { return r.Contains(name) })
			})
			for limit := range uint32(4) {
				var got []string
				for q, pages := (&pb.BucketListRequest{Prefix: prefix, Limit: limit}), 0; ; pages++ {
					ans, err := state.ListBuckets(b.table, q, ranges)
					if err != nil || pages > len(want) || limit > 0 && len(ans.Buckets) > int(limit) {
						t.Fatalf("page %d of %v: %v, %v", pages, ranges, ans, err)
					}
					for _, info := range ans.Buckets {
						got = append(got, fmt.Sprint(info.Bucket, " ", strings.TrimPrefix(info.State.String(), "BUCKET_STATE_")))
					}
					if q.After = ans.Next; q.After == "" {
						break
					}
				}
				if !slices.Equal(got, want) {
					t.Errorf("prefix %q in %v and pages of %d: %q, want %q", prefix, ranges, limit, got, want)
				}
			}
		}
	}
	ans, err := state.ListObjects(b.table, &pb.ListRequest{After: "bbb"})
	if err != nil || !slices.Equal(ans.Prefixes, []string{"ccc", "ddd"}) {
		t.Errorf("the listing of released clients: %v, %v", ans, err)
	}
}

func TestBucketCommandsNeedLevel3(t *testing.T) {
	b := bucketTest{newMachine(t)}
	b.bootstrapAt(2, 0)
	b.store(&pb.CommitRequest{Bucket: "docs", Name: "a", Attributes: &pb.Attributes{Tags: tagsPB("k=v")}, InBucket: &pb.BucketCondition{Bucket: "none"}})
	if o, err := b.stat("docs", "a"); err != nil || o.Attributes != nil {
		t.Fatal(o, err)
	}
	for _, c := range []*record.Command{
		createBucketCommand("new", nil), updateBucketCommand("docs", nil), deleteBucketCommand("docs"),
		adoptCommand("docs", pb.BucketAdoptRequest_FREEZE), setAttributesCommand("docs", "a", nil),
	} {
		b.refuses(protocol.Unsupported, c)
	}
}

// TestBucketCommandsRunOnce: a repetition must not delete a bucket that was made again.
func TestBucketCommandsRunOnce(t *testing.T) {
	b := newBucketTest(t)
	b.mustApply(openSessionCommand("s"))
	create, remove := createBucketCommand("docs", nil), deleteBucketCommand("docs")
	create.GetCreateBucket().Call, remove.GetDeleteBucket().Call = b.sessionCall("s", 1, 1), b.sessionCall("s", 2, 1)
	for _, c := range []*record.Command{create, create, remove, createBucketCommand("docs", nil), remove} {
		b.mustApply(c)
	}
	if info := b.bucketInfo("docs"); info.State != pb.BucketState_BUCKET_STATE_CREATED {
		t.Fatal(info)
	}
	create.GetCreateBucket().Change = &pb.BucketChange{Owner: new("eve")}
	if r := b.applyOne(create); protocol.Kind(r.Kind) != protocol.InvalidArgument {
		t.Errorf("another request with the same sequence: %v", r)
	}
}
