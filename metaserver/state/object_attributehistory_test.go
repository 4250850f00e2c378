package state_test

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// tag sets some tags of an object in docs, such as "k=v", and keeps the others.
func (u *undoTest) tag(key, name string, pairs ...string) {
	u.tb.Helper()
	u.send(key, setAttributesCommand("docs", name, &pb.AttributeChange{Tags: tagsPB(pairs...)}))
}

func (u *undoTest) setACL(key, name string, acl *pb.ACL) {
	u.tb.Helper()
	u.send(key, setAttributesCommand("docs", name, &pb.AttributeChange{ReplaceAcl: true, Acl: acl}))
}

func (u *undoTest) takeSnapshot(name string) *pb.Version {
	u.tb.Helper()
	return u.send("operator", createSnapshotCommand("docs", name, nil)).GetSnapshot().Snapshot.At
}

func (u *undoTest) runJob(c *record.Command) *pb.PrefixJobInfo {
	u.tb.Helper()
	j, _ := u.finish(u.send("operator", c).Version, 9)
	return j
}

// wantAttributes compares what a lookup shows with a text such as "a=1 b=2 acl". at is nil for the present.
func (u *undoTest) wantAttributes(bucket, name string, at *pb.Version, want string) {
	u.tb.Helper()
	u.wantLookup(&pb.LookupRequest{Bucket: bucket, Name: name, At: at}, want)
}

func (u *undoTest) wantLookup(q *pb.LookupRequest, want string) {
	u.tb.Helper()
	q.StatOnly = true
	answer, err := state.LookupObject(u.table, q)
	var words []string
	for _, tag := range answer.GetObject().GetAttributes().GetTags().GetTags() {
		words = append(words, tag.Key+"="+tag.Value)
	}
	if answer.GetObject().GetAttributes().GetAcl() != nil {
		words = append(words, "acl")
	}
	if got := strings.Join(words, " "); got != want || err != nil {
		u.tb.Fatalf("%v gives %q, not %q: %v", q, got, want, err)
	}
}

func (u *undoTest) storedObject(name string) *record.Object {
	u.tb.Helper()
	v, err := state.FindVersion(u.table, "docs", name, "")
	if v == nil {
		u.tb.Fatal(name, err)
	}
	return v.Object
}

func (u *undoTest) trimPast() {
	u.tb.Helper()
	q, err := state.DueSpans(u.table, math.MaxInt64-1)
	if q == nil {
		u.tb.Fatal("no history entry waits", err)
	}
	u.send("", trimPastCommand(q))
}

// usesOfThePast has a check for each message that names a point in time. At that point, docs/a had only the tag k=old, and
// docs/b had none. The snapshot "then" has the same state. Since then, laptop has changed both.
var usesOfThePast = map[protoreflect.Name]func(u *undoTest, at, snapshot *pb.Version){
	"LookupRequest": func(u *undoTest, at, snapshot *pb.Version) {
		u.wantAttributes("docs", "a", at, "k=old")
		u.put("desk", "a", "replaced")
		u.wantAttributes("docs", "a", at, "k=old")
		u.wantAttributes("docs", "a", snapshot, "k=old")
	},
	"ListRequest": func(u *undoTest, at, _ *pb.Version) {
		page, err := state.ListObjects(u.table, &pb.ListRequest{Bucket: "docs", At: at})
		if err != nil || len(page.Objects) != 2 || !page.Objects[0].MayHaveTags || page.Objects[1].MayHaveTags {
			u.tb.Fatal(page, err)
		}
	},
	"SnapshotRef": func(u *undoTest, _, _ *pb.Version) {
		u.send("operator", createBucketCommand("shown", showing("docs", "then")))
		u.wantAttributes("shown", "a", nil, "k=old")
	},
	"BucketForkRequest": func(u *undoTest, _, snapshot *pb.Version) {
		u.send("operator", forkCommand("docs", "fork", snapshot))
		jobs, err := state.PrefixJobs(u.table, false)
		if len(jobs) != 1 {
			u.tb.Fatal(jobs, err)
		}
		u.finish(jobs[0].Upto, 9)
		u.wantAttributes("fork", "a", nil, "k=old")
	},
	"CopyPastRequest": func(u *undoTest, at, _ *pb.Version) {
		u.createBucket("copy")
		u.runJob(copyPastCommand(&pb.CopyPastRequest{Bucket: "docs", At: at, ToBucket: "copy"}))
		u.wantAttributes("copy", "a", nil, "k=old")
		version, damaged := state.VersionFromPB(u.storedObject("a").Version), u.takeSnapshot("damaged")
		j := u.runJob(restoreCommand("docs", "", at, &pb.Restore{}))
		if j.Objects != 2 || j.Copy.Failed > 0 || state.VersionFromPB(u.storedObject("a").Version) != version {
			u.tb.Fatalf("the job is %v, and the object %v", j, u.storedObject("a"))
		}
		u.wantAttributes("docs", "a", nil, "k=old")
		u.wantAttributes("docs", "b", nil, "")
		u.runJob(restoreCommand("docs", "", damaged, &pb.Restore{}))
		u.wantAttributes("docs", "a", nil, "k=new acl")
		u.runJob(undoCommand("docs", "", at, "laptop"))
		u.wantAttributes("docs", "a", nil, "k=old")
	},
	"RestorePreviewRequest": func(u *undoTest, at, _ *pb.Version) {
		if restore, undo := u.preview(at), u.preview(at, "laptop"); restore != "a RESTORE, b RESTORE" || undo != restore {
			u.tb.Fatalf("the previews are %q and %q", restore, undo)
		}
	},
	"PrefixCheckRequest": func(u *undoTest, at, _ *pb.Version) {
		u.send("operator", quotaCommand("docs", 1, 0)) // Attributes come back in place, so they need no space.
		q := &pb.PrefixCheckRequest{Bucket: "docs", ToBucket: "docs", At: at, Restore: &pb.Restore{}}
		if _, err := state.PrecheckJob(u.table, q, nil, u.nowMs, 100); err != nil {
			u.tb.Fatal(err)
		}
	},
}

var needNoAttributes = map[protoreflect.Name]string{
	"HoldRequest":           "it holds blocks",
	"CopySource":            "it copies blocks, and the commit takes the tags from a lookup",
	"FingerprintRequest":    "it only tells an export which names to look up again",
	"SnapshotCreateRequest": "it reads no object",
	"Snapshot":              "it describes a snapshot",
	"PrefixCopy":            "it describes a job",
	"LookupAnswer":          "it repeats its request",
	"ListAnswer":            "it repeats its request",
	"PastVersionAnswer":     "it names no object",
}

func TestEveryUseOfThePastHasItsAttributes(t *testing.T) {
	found := 0
	protoregistry.GlobalFiles.RangeFilesByPackage(pb.File_wire_proto.Package(), func(file protoreflect.FileDescriptor) bool {
		for i := range file.Messages().Len() {
			m := file.Messages().Get(i)
			if at := m.Fields().ByName("at"); at == nil || at.Message() == nil || at.Message().Name() != "Version" {
				continue
			}
			found++
			if usesOfThePast[m.Name()] == nil && needNoAttributes[m.Name()] == "" {
				t.Errorf("%s names a point in time; add it to usesOfThePast, or with a reason to needNoAttributes", m.Name())
			}
		}
		return true
	})
	if listed := len(usesOfThePast) + len(needNoAttributes); found != listed {
		t.Errorf("%d messages name a point in time, and %d are listed", found, listed)
	}
	for name, check := range usesOfThePast {
		t.Run(string(name), func(t *testing.T) {
			forEachHistory(t, func(_ *testing.T, u *undoTest) {
				u.put("desk", "a", "1")
				u.put("desk", "b", "2")
				u.tag("desk", "a", "k=old")
				snapshot, at := u.takeSnapshot("then"), u.now()
				u.tag("laptop", "a", "k=new")
				u.setACL("laptop", "a", publicACL())
				u.tag("laptop", "b", "k=new")
				check(u, at, snapshot)
			})
		})
	}
}

func TestAttributeHistoryCostsAPlainObjectNothing(t *testing.T) {
	const name = "plain-object"
	measure := func(h bucketHistory, level uint32) (size int) {
		u := &undoTest{machine: newMachine(t), history: h, nowMs: 1_700_000_000_000}
		u.begin(level)
		u.put("desk", name, "old")
		at := u.takeSnapshot("then")
		u.put("laptop", name, "new")
		u.remove("laptop", name)
		u.runJob(restoreCommand("docs", "", at, &pb.Restore{}))
		err := u.table.Scan([]byte{0}, []byte{0xff}, func(key, value []byte) bool {
			if bytes.Contains(key, []byte(name)) {
				size += len(key) + len(value)
			}
			return true
		})
		if err != nil || size == 0 {
			t.Fatal(size, err)
		}
		return size
	}
	for _, h := range []bucketHistory{{name: "snapshots"}, withVersions, withTrash, withBoth} {
		if before, after := measure(h, 10), measure(h, state.FeatureLevel); after != before {
			t.Errorf("with %s, the object's rows have %d bytes, and had %d", h.name, after, before)
		}
	}
}

func TestOldAttributesGoWithTheHistory(t *testing.T) {
	wantChanges := func(u *undoTest, n int) {
		t.Helper()
		if o := u.storedObject("a"); len(o.Retagged) != n {
			t.Fatalf("the object is %v, and should have %d changes", o, n)
		}
	}
	u := newUndoTest(t, bucketHistory{})
	u.put("desk", "a", "1")
	u.tag("desk", "a", "k=1")
	wantChanges(u, 0)
	at := u.takeSnapshot("then")
	u.tag("desk", "a", "k=2")
	u.wantAttributes("docs", "a", at, "k=1")
	u.send("operator", deleteSnapshotCommand("docs", "then"))
	u.trimPast()
	wantChanges(u, 0)

	u = newUndoTest(t, withTrash)
	u.put("desk", "a", "1")
	at = u.now()
	u.tag("desk", "a", "k=1")
	u.trimPast()
	wantChanges(u, 1)
	u.nowMs += 1 << 37
	u.put("desk", "b", "2")
	u.trimPast()
	wantChanges(u, 0)
	if _, err := state.LookupObject(u.table, &pb.LookupRequest{Bucket: "docs", Name: "a", At: at}); protocol.KindOf(err) != protocol.BeyondHorizon {
		t.Errorf("a read from before the change gives %v", err)
	}
}

func TestAttributeHistoryIsBounded(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.put("desk", "a", "1")
	u.tag("desk", "a", "k=good")
	first := u.now()
	var pinned, dropped *pb.Version
	for i := range 40 {
		u.tag("laptop", "a", fmt.Sprint("k=", i))
		switch i {
		case 5:
			pinned = u.takeSnapshot("pinned")
		case 12:
			dropped = u.now()
		}
	}
	if n := len(u.storedObject("a").Retagged); n > 16 {
		t.Errorf("%d changes are kept", n)
	}
	u.wantAttributes("docs", "a", pinned, "k=5")
	if got := u.preview(dropped); got != "a UNCHANGED ATTRIBUTES" {
		t.Errorf("the preview of a restore is %q", got)
	}
	if j := u.runJob(restoreCommand("docs", "", dropped, &pb.Restore{})); j.Copy.Failed != 1 {
		t.Errorf("a restore to values that are not kept is %v", j)
	}
	u.undo(first, "a RESTORE", "laptop")
	u.wantAttributes("docs", "a", nil, "k=good")

	var large []string
	for i := range protocol.MaxObjectTags - 1 {
		large = append(large, fmt.Sprint(i, "=", strings.Repeat("v", 250)))
	}
	for range 16 {
		u.tag("laptop", "a", large...)
	}
	if size := u.storedObject("a").SizeVT(); size > 20<<10 {
		t.Errorf("the row has %d bytes", size)
	}
}

func TestADeletedBucketComesBackWithTheAttributesOfThatTime(t *testing.T) {
	u := newUndoTest(t, withTrash)
	u.put("desk", "a", "1")
	u.tag("desk", "a", "k=old")
	at := u.now()
	u.tag("laptop", "a", "k=new")
	u.setACL("laptop", "a", publicACL())
	u.remove("laptop", "a")
	u.send("laptop", deleteBucketCommand("docs"))
	u.runJob(restoreCommand("docs", "", at, &pb.Restore{}))
	u.wantAttributes("docs", "a", nil, "k=old")
}

func TestALaterTagStillClosesThePast(t *testing.T) {
	u := newUndoTest(t, withTrash)
	u.put("desk", "a", "1")
	at := u.takeSnapshot("then")
	u.send("operator", createBucketCommand("shown", showing("docs", "then")))
	u.tag("desk", "a", "class=secret")
	u.remove("desk", "a")
	last, err := state.LastObjectAccess(u.table, "docs", "a", state.VersionFromPB(at))
	if err != nil || len(last.Tags) != 1 {
		t.Error(last, err)
	}
	shown, err := state.ObjectAccess(u.table, &record.CheckedObject{Bucket: "shown", Name: "a"})
	if err != nil || len(shown.Tags) != 1 {
		t.Error(shown, err)
	}
}
