package state_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func inlineCommit(bucket, name, content string) *record.Command {
	return commitCommand(&pb.CommitRequest{Bucket: bucket, Name: name, Inline: []byte(content), Size: uint64(len(content))})
}

func sampleInline() []*record.Command {
	return []*record.Command{inlineCommit("inline", "a", "hello"), inlineCommit("inline", "a", "again"), removeObjectCommand("inline", "a")}
}

// rawBytes is a key or a value that is not a message.
type rawBytes []byte

func (b rawBytes) MarshalVT() ([]byte, error) { return b, nil }

func sampleRowsOfInline() []sample {
	return []sample{
		{"Object with the key of its content", &record.Object{InlineKey: sampleVersion()}},
		{"key of inline content", rawBytes(state.KeyInline(sampleVersion()))},
	}
}

// inlineTest is a copier with the created bucket docs, which checks the invariants after each entry.
type inlineTest struct{ *copier }

func newInlineTest(t *testing.T, level uint32) inlineTest {
	c := newCopierAt(t, level, 3)
	c.unchecked = false
	c.mustApply(createBucketCommand("docs", nil))
	return inlineTest{c}
}

// wantRows compares the rows of content, in the order in which they were stored.
func (c inlineTest) wantRows(want ...string) {
	c.tb.Helper()
	var got []string
	c.requireNoError(c.table.Scan([]byte{state.TableInline}, []byte{state.TableInline + 1}, func(_, value []byte) bool {
		got = append(got, string(value))
		return true
	}))
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.tb.Fatalf("the rows of content are %q, not %q", got, want)
	}
}

func (c inlineTest) wantContent(q *pb.LookupRequest, want string) {
	c.tb.Helper()
	found, err := state.LookupObject(c.table, q)
	if err != nil || string(found.Inline) != want {
		c.tb.Fatalf("%v has %q, not %q: %v", q, found.GetInline(), want, err)
	}
}

func (c inlineTest) emptyTrash() {
	c.tb.Helper()
	page, err := state.ListTrash(c.table, &pb.TrashListRequest{Bucket: "docs"})
	c.requireNoError(err)
	for _, t := range page.Objects {
		item := &record.TrashItem{Bucket: "docs", Name: t.Object.Name, Version: t.Object.Version, IfDueUnixMs: t.DueUnixMs}
		c.mustApply(&record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{Items: []*record.TrashItem{item}}}})
	}
}

func TestInlineContentPassesFromVersionToTrashToSnapshot(t *testing.T) {
	c := newInlineTest(t, 7)
	c.mustApply(inlineCommit("docs", "a", "overwritten"))
	c.mustApply(inlineCommit("docs", "a", "first"))
	c.mustApply(inlineCommit("docs", "empty", ""))
	c.wantRows("first")

	c.mustApply(updateBucketCommand("docs", &pb.BucketChange{Versioning: versioningEnabled}))
	c.putBucket("docs", 0, 1000)
	then := &pb.LookupRequest{Bucket: "docs", Name: "a", At: c.keepAs("then")}
	c.mustApply(inlineCommit("docs", "a", "second"))
	c.wantContent(&pb.LookupRequest{Bucket: "docs", Name: "a", VersionId: protocol.NullVersionID}, "first")
	c.wantContent(then, "first")

	c.mustApply(deleteVersionsCommand("docs", &pb.DeleteItem{Name: "a", VersionId: protocol.NullVersionID}))
	c.wantContent(then, "first")
	c.emptyTrash()
	c.wantContent(then, "first")
	c.wantRows("first", "second")

	c.mustApply(deleteSnapshotCommand("docs", "then"))
	c.collectGarbage()
	c.wantRows("second")
}

func TestInlineContentFromBeforeLevel7(t *testing.T) {
	c := newInlineTest(t, 6)
	c.putBucket("docs", 0, 1000)
	c.mustApply(inlineCommit("docs", "a", "old"))
	c.mustApply(inlineCommit("docs", "b", "deleted"))
	c.mustApply(removeObjectCommand("docs", "b"))
	c.finishJob(c.beginJob(&pb.CopyPrefixRequest{Bucket: "docs", ToBucket: "early"}), 10)
	c.wantRows()

	cluster, err := state.ClusterRow(c.table)
	c.requireNoError(err)
	cluster.Settings.FeatureLevel = 7
	c.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: cluster.Settings, IfVersion: cluster.SettingsVersion}}})
	c.wantRows()
	c.wantContent(&pb.LookupRequest{Bucket: "docs", Name: "a"}, "old")

	// These objects have no digest, so a second copy has to compare an old row with a new one.
	copyAll := &pb.CopyPrefixRequest{Bucket: "docs", ToBucket: "late"}
	c.finishJob(c.beginJob(copyAll), 10)
	if again := c.finishJob(c.beginJob(copyAll), 10); again.Copy.Skipped != 1 {
		t.Errorf("an equal object is copied again: %v", again)
	}
	c.wantRows("old")
	c.mustApply(inlineCommit("docs", "a", "new"))
	c.finishJob(c.beginJob(copyAll), 10)
	c.mustApply(inlineCommit("docs", "a", "now"))
	c.finishJob(c.beginJob(copyAll), 10)
	c.wantContent(&pb.LookupRequest{Bucket: "late", Name: "a"}, "now")

	c.mustApply(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "docs", Name: "b"}}})
	c.wantContent(&pb.LookupRequest{Bucket: "docs", Name: "b"}, "deleted")
	c.emptyTrash()
	c.wantRows("now", "now", "deleted")
}

func TestInlinePartTableFollowsItsObject(t *testing.T) {
	c := newInlineTest(t, 7)
	id := protocol.StoredPartTable + strings.Repeat("ab", 16)
	tableOf := func(bucket string) string { return protocol.PartTableName(bucket, "a", id) }
	put := inlineCommit("docs", "a", "object")
	put.GetCommit().UserMetadata = []*pb.Meta{{Key: protocol.PartTableKey, Value: id}}
	c.mustApply(inlineCommit(protocol.GatewayBucket, tableOf("docs"), "parts"))
	c.mustApply(put)

	// An undelete writes the table over itself.
	c.putBucket("docs", 0, 1000)
	c.mustApply(removeObjectCommand("docs", "a"))
	c.mustApply(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "docs", Name: "a"}}})
	c.wantRows("object", "parts")

	c.finishJob(c.beginJob(&pb.CopyPrefixRequest{Bucket: "docs", ToBucket: "other"}), 10)
	c.mustApply(removeObjectCommand(protocol.GatewayBucket, tableOf("docs")))
	c.wantContent(&pb.LookupRequest{Bucket: protocol.GatewayBucket, Name: tableOf("other")}, "parts")
	c.wantRows("object", "parts", "object")
}

// meteredReader counts the bytes that are read.
type meteredReader struct {
	state.Reader
	bytes int
}

func (r *meteredReader) Get(key []byte) ([]byte, bool, error) {
	value, ok, err := r.Reader.Get(key)
	r.bytes += len(value)
	return value, ok, err
}

func (r *meteredReader) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	return r.Reader.Scan(lower, upper, func(key, value []byte) bool {
		r.bytes += len(value)
		return fn(key, value)
	})
}

func TestInlineContentIsNotScanned(t *testing.T) {
	c := newInlineTest(t, 7)
	c.putBucket("docs", 0, 1000)
	content := strings.Repeat("x", protocol.MaxInlineSizeLevel2)
	c.mustApply(inlineCommit("docs", "a", content))
	c.mustApply(inlineCommit("docs", "a", content))
	c.mustApply(updateBucketCommand("docs", &pb.BucketChange{Versioning: versioningEnabled}))
	at := c.keepAs("then")
	c.mustApply(inlineCommit("docs", "a", content))

	r := &meteredReader{Reader: c.table}
	requireRead := func(_ any, err error) { c.requireNoError(err) }
	requireRead(state.ListObjects(r, &pb.ListRequest{Bucket: "docs"}))
	requireRead(state.ListObjects(r, &pb.ListRequest{Bucket: "docs", At: at}))
	requireRead(state.ListVersions(r, &pb.VersionListRequest{Bucket: "docs"}))
	requireRead(state.ListTrash(r, &pb.TrashListRequest{Bucket: "docs"}))
	requireRead(state.LookupObject(r, &pb.LookupRequest{Bucket: "docs", Name: "a", StatOnly: true}))
	if r.bytes >= len(content) {
		t.Errorf("four listings and a stat have read %d bytes", r.bytes)
	}
}

// TestInlineContentBoundsCopySteps: the rows of the sources no longer tell how much a step writes. stepJob checks it.
func TestInlineContentBoundsCopySteps(t *testing.T) {
	c := newCopierAt(t, 7, 3)
	for i := range protocol.MaxPrefixStep {
		c.mustApply(inlineCommit("docs", fmt.Sprint(i), strings.Repeat("x", protocol.MaxInlineSizeLevel2)))
	}
	info := c.finishJob(c.beginJob(&pb.CopyPrefixRequest{Bucket: "docs", ToBucket: "other", Moves: true}), protocol.MaxPrefixStep)
	if c.checkNow(); info.Objects != protocol.MaxPrefixStep {
		t.Errorf("the job has not moved all: %v", info)
	}
}

func TestCheckSeesInlineContent(t *testing.T) {
	for name, damage := range map[string]func(key []byte) state.Mutation{
		"missing":  func(key []byte) state.Mutation { return state.Mutation{Key: key, Delete: true} },
		"too long": func(key []byte) state.Mutation { return state.Mutation{Key: key, Value: []byte("hello!")} },
		"unowned": func(key []byte) state.Mutation {
			return state.Mutation{Key: append(bytes.Clone(key), 0), Value: []byte("hello")}
		},
	} {
		c := newInlineTest(t, 7)
		key := state.KeyInline(c.mustApply(inlineCommit("docs", "a", "hello")).Version)
		c.requireNoError(c.table.Write([]state.Mutation{damage(key)}))
		for _, err := range []error{state.Check(c.table), state.CheckAsLarge(c.table)} {
			if err == nil || !strings.Contains(err.Error(), "inline content") {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestCheckSeesShadowWithoutInlineContent(t *testing.T) {
	c := newInlineTest(t, 7)
	c.mustApply(updateBucketCommand("docs", &pb.BucketChange{Versioning: versioningEnabled}))
	c.mustApply(inlineCommit("docs", "a", "first"))
	c.keepAs("then")
	c.mustApply(inlineCommit("docs", "a", "second"))
	var damage []state.Mutation
	c.requireNoError(c.table.Scan([]byte{state.TableSpans}, []byte{state.TableSpans + 1}, func(key, value []byte) bool {
		shadow := &record.Span{}
		c.requireNoError(shadow.UnmarshalVT(value))
		shadow.Object.InlineKey = sampleVersion()
		damage = append(damage, state.Mutation{Key: bytes.Clone(key), Value: marshal(t, shadow)})
		return true
	}))
	c.requireNoError(c.table.Write(damage))
	if err := state.Check(c.table); err == nil || !strings.Contains(err.Error(), "inline content") {
		t.Error(err)
	}
}

// TestMissingInlineContentIsReported: no read returns an empty object instead, and a copy job does not stop the replica.
func TestMissingInlineContentIsReported(t *testing.T) {
	c := newCopierAt(t, 7, 3)
	key := state.KeyInline(c.mustApply(inlineCommit("docs", "a", "hello")).Version)
	c.requireNoError(c.table.Write([]state.Mutation{{Key: key, Delete: true}}))
	if _, err := state.LookupObject(c.table, &pb.LookupRequest{Bucket: "docs", Name: "a"}); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("the lookup returns %v", err)
	}
	info := c.stepJob(c.beginJob(&pb.CopyPrefixRequest{Bucket: "docs", ToBucket: "other", Moves: true}), 10)
	if info.Objects != 0 || info.Copy.Failed != 1 || protocol.Kind(info.Copy.Failures[0].Kind) != protocol.DataLost {
		t.Errorf("the job is %v", info)
	}
}
