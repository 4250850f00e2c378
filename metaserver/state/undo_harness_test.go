package state_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

func undoCommand(bucket, prefix string, at *pb.Version, who ...string) *record.Command {
	q := restoreCommand(bucket, prefix, at, &pb.Restore{Who: who}).GetCopyPast()
	return &record.Command{Body: &record.Command_Undo{Undo: q}}
}

func retagCommand(bucket, name, tag string) *record.Command {
	return setAttributesCommand(bucket, name, &pb.AttributeChange{Tags: &pb.Tags{Tags: []*pb.Meta{{Key: tag, Value: "yes"}}}})
}

// A bucketHistory is the way in which the bucket of an undoTest keeps its past.
type bucketHistory struct {
	name                 string
	versioning, hasTrash bool
}

var (
	withVersions = bucketHistory{"versioning", true, false}
	withTrash    = bucketHistory{"trash", false, true}
	withBoth     = bucketHistory{"both", true, true}
)

// undoTest is a cluster with the bucket docs, and the keys laptop, desk and operator. Its clock advances with each command.
type undoTest struct {
	*machine
	history bucketHistory
	nowMs   int64
}

func newUndoTest(tb testing.TB, h bucketHistory) *undoTest {
	u := &undoTest{machine: newMachine(tb), history: h, nowMs: 1_700_000_000_000}
	u.begin(state.FeatureLevel)
	return u
}

func (u *undoTest) begin(level uint32) {
	u.bootstrapAt(level, 3)
	for _, name := range []string{"laptop", "desk", "operator"} {
		u.send("", namedKeyCommand(keyID(name), name))
	}
	u.createBucket("docs")
}

func (u *undoTest) createBucket(bucket string) {
	if u.history.hasTrash {
		u.send("operator", putBucketCommand(bucket, 1<<36))
	}
	change := &pb.BucketChange{}
	if u.history.versioning {
		change.Versioning = versioningEnabled
	}
	u.send("operator", createBucketCommand(bucket, change))
}

func (u *undoTest) setRules(rules ...lifecycle.Rule) {
	u.tb.Helper()
	encoded, err := lifecycle.Encode(lifecycle.Config{Rules: rules}, time.UnixMilli(u.nowMs))
	if err != nil {
		u.tb.Fatal(err)
	}
	u.send("operator", updateBucketCommand("docs", &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_LIFECYCLE, Value: encoded}}}))
}

// expire offers versions of a name to the lifecycle rules, one after the other.
func (u *undoTest) expire(name string, versions ...*pb.Version) {
	u.tb.Helper()
	for _, first := range versions {
		u.send("", expireCommand(&record.Expire{Bucket: "docs", Items: []*record.ExpireItem{{Name: name, First: first}}}))
	}
}

// forEachHistory runs test for a bucket with versioning, with a trash, and with both.
func forEachHistory(t *testing.T, test func(*testing.T, *undoTest)) {
	forEachHistoryAt(t, state.FeatureLevel, test)
}

func forEachHistoryAt(t *testing.T, level uint32, test func(*testing.T, *undoTest)) {
	for _, h := range []bucketHistory{withVersions, withTrash, withBoth} {
		t.Run(h.name, func(t *testing.T) {
			u := &undoTest{machine: newMachine(t), history: h, nowMs: 1_700_000_000_000}
			u.begin(level)
			test(t, u)
		})
	}
}

// try sends a command with the key of this name, or as it is if the name is empty.
func (u *undoTest) try(key string, c *record.Command) *record.Result {
	u.tb.Helper()
	u.nowMs += 1000
	c.NowUnixMs, c.LedTerm, c.LedMs = u.nowMs, 1, uint64(u.nowMs)
	if key != "" {
		c.ByKey = keyID(key)
	}
	return u.applyOne(c)
}

func (u *undoTest) send(key string, c *record.Command) *record.Result {
	u.tb.Helper()
	r := u.try(key, c)
	if r.Kind != 0 {
		u.tb.Fatalf("%s: %s: %s", state.CommandName(c), protocol.Kind(r.Kind), r.Detail)
	}
	return r
}

func textCommit(bucket, name, content string) *record.Command {
	return commitCommand(&pb.CommitRequest{Bucket: bucket, Name: name, Size: uint64(len(content)), Inline: []byte(content)})
}

// put returns the id of the new version.
func (u *undoTest) put(key, name, content string) string {
	u.tb.Helper()
	return u.send(key, textCommit("docs", name, content)).GetCommit().VersionId
}

// remove returns the id of the delete marker, if there is one.
func (u *undoTest) remove(key, name string) string {
	u.tb.Helper()
	for _, v := range u.send(key, deleteCommand("docs", name)).GetDelete().Versions {
		return v.VersionId
	}
	return ""
}

// now returns the present as a restore point of docs.
func (u *undoTest) now() *pb.Version {
	u.tb.Helper()
	u.nowMs += 1000
	answer, err := state.PastVersion(u.table, &pb.PastVersionRequest{Bucket: "docs", UnixMs: u.nowMs, AcceptsIncomplete: true})
	if err != nil {
		u.tb.Fatal(err)
	}
	return answer.At
}

// finish runs a job in steps of count, and returns its row and the number of steps.
func (u *undoTest) finish(job *pb.Version, count uint32) (*pb.PrefixJobInfo, int) {
	u.tb.Helper()
	for steps := range 100_000 {
		jobs, err := state.ListPrefixJobs(u.table, &pb.PrefixListRequest{Job: job})
		if err != nil {
			u.tb.Fatal(err)
		}
		j := jobs.Jobs[0]
		switch {
		case j.State != "running":
			return j, steps
		case j.Copy == nil:
			u.send("", prefixStepCommand(state.VersionFromPB(job), j.Cursor, count))
		default:
			u.send("", copyStepCommand(state.VersionFromPB(job), count))
		}
	}
	u.tb.Fatal("the job does not end")
	return nil, 0
}

// preview returns the steps of an undo in docs, as in "a RESTORE, b STAYS CHANGED_BY_OTHER".
func (u *undoTest) preview(at *pb.Version, who ...string) string {
	u.tb.Helper()
	return u.previewSteps(at, who, (*pb.RestorePreviewAnswer).GetSteps)
}

func (u *undoTest) previewSteps(at *pb.Version, who []string, list func(*pb.RestorePreviewAnswer) []*pb.RestoreStep) string {
	u.tb.Helper()
	var steps []string
	q := &pb.RestorePreviewRequest{Bucket: "docs", At: at, Who: who}
	for range 100_000 {
		page, err := state.PreviewRestore(u.table, q, u.nowMs, 2)
		if err != nil {
			u.tb.Fatal(err)
		}
		for _, s := range list(page) {
			steps = append(steps, strings.TrimSuffix(fmt.Sprint(s.Name, " ", s.Action, " ", s.Reason), " NONE"))
		}
		if q.After = page.Next; q.After == nil {
			return strings.Join(steps, ", ")
		}
	}
	u.tb.Fatal("the preview does not end")
	return ""
}

// undo compares the preview with steps, lets the operator undo, and compares the counters of the job with the preview.
func (u *undoTest) undo(at *pb.Version, steps string, who ...string) *pb.PrefixJobInfo {
	u.tb.Helper()
	if got := u.preview(at, who...); got != steps {
		u.tb.Fatalf("the preview is %q, not %q", got, steps)
	}
	j, _ := u.finish(u.send("operator", undoCommand("docs", "", at, who...)).Version, 2)
	noncurrent := u.previewNoncurrent(at, who...)
	count := func(word string) uint64 { return uint64(strings.Count(steps, word)) }
	got := []uint64{j.Objects + j.Copy.Failed, j.Copy.Deleted, j.Copy.Undo.Stayed, j.Copy.Undo.Lost, j.Copy.Undo.Retagged}
	want := []uint64{count("RESTORE"), count("DELETE"), count("BY_OTHER"), count("VERSION_GONE"), count(" ATTRIBUTES")}
	want[4] += uint64(strings.Count(noncurrent, " ATTRIBUTES"))
	if j.State != "done" || fmt.Sprint(got) != fmt.Sprint(want) {
		u.tb.Fatalf("the job is %v after the preview %q", j, steps)
	}
	return j
}

// want compares the objects of a bucket with a text such as "a=1 b=2".
func (u *undoTest) want(bucket, objects string) {
	u.tb.Helper()
	page, err := state.ListObjects(u.table, &pb.ListRequest{Bucket: bucket})
	if err != nil {
		u.tb.Fatal(err)
	}
	var got []string
	for _, o := range page.Objects {
		v, err := state.FindVersion(u.table, bucket, o.Name, "")
		if err != nil {
			u.tb.Fatal(err)
		}
		content, err := state.ReadInline(u.table, v.Object)
		if err != nil {
			u.tb.Fatal(err)
		}
		got = append(got, o.Name+"="+string(content))
	}
	if strings.Join(got, " ") != objects {
		u.tb.Fatalf("%s has %q, not %q", bucket, got, objects)
	}
}

// wantRefused checks that the preview and the command both refuse an undo in docs, and change nothing.
func (u *undoTest) wantRefused(kind protocol.Kind, words string, at *pb.Version, who ...string) {
	u.tb.Helper()
	before := u.Version()
	_, err := state.PreviewRestore(u.table, &pb.RestorePreviewRequest{Bucket: "docs", At: at, Who: who}, u.nowMs, 10)
	r := u.try("operator", undoCommand("docs", "", at, who...))
	if protocol.KindOf(err) != kind || protocol.Kind(r.Kind) != kind || !strings.Contains(r.Detail, words) || u.Version() != before {
		u.tb.Fatalf("the preview gives %v, and the undo %s: %s; want %s with %q", err, protocol.Kind(r.Kind), r.Detail, kind, words)
	}
}
