package state_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// lifeTest has the name "docs" with a trash, which buckets take one after the other.
type lifeTest struct{ modelStore }

const lifeTrashMs = 1000

func newLifeTest(tb testing.TB, level uint32, c *pb.BucketChange) lifeTest {
	m := newMachine(tb)
	m.bootstrapAt(level, 3)
	m.mustApply(createBucketCommand("docs", c))
	l := lifeTest{modelStore{bucketTest{m}}}
	l.setTrash("docs", lifeTrashMs)
	return l
}

func (l lifeTest) must(err error) {
	l.tb.Helper()
	if err != nil {
		l.tb.Fatal(err)
	}
}

func (l lifeTest) versions() (all []*state.Stored) {
	l.must(state.WalkVersions(l.table, "docs", "", "", protocol.Version{}, func(v *state.Stored) bool {
		all = append(all, v)
		return true
	}))
	return all
}

// picture has a line for each version and marker.
func (l lifeTest) picture() (lines []string) {
	for _, v := range l.versions() {
		lines = append(lines, fmt.Sprintf("%s %s marker %v of %d: %s %v", v.Name, state.VersionID(v.Object), v.DeleteMarker, v.ModifiedUnixMs, v.ContentType, v.Attributes))
	}
	return lines
}

// wipe deletes all versions, in the order of choose, and then the bucket.
func (l lifeTest) wipe(choose func(int) int) {
	l.tb.Helper()
	for all := l.versions(); len(all) > 0; all = l.versions() {
		v := all[choose(len(all))]
		c := deleteVersionsCommand("docs", &pb.DeleteItem{Name: v.Name, VersionId: state.VersionID(v.Object)})
		c.GetDeleteVersions().BypassGovernance = true
		if kinds := l.mustApply(c).GetDelete().Kinds; kinds[0] != 0 {
			l.tb.Fatalf("%s stays: %s", v.Name, protocol.Kind(kinds[0]))
		}
	}
	if l.bucketInfo("docs").State != pb.BucketState_BUCKET_STATE_ABSENT {
		l.mustApply(deleteBucketCommand("docs"))
	}
}

func newestFirst(int) int { return 0 }

func restoreDocsCommand(prefix string, at protocol.Version) *record.Command {
	return &record.Command{Body: &record.Command_CopyPast{CopyPast: &pb.CopyPastRequest{
		Bucket: "docs", Prefix: prefix, At: versionPB(at), ToBucket: "docs", ToPrefix: prefix, Restore: &pb.Restore{},
	}}}
}

func (l lifeTest) finishRestore(id *pb.Version, count uint32) *pb.PrefixJobInfo {
	l.tb.Helper()
	for range 100 {
		if l.mustApply(&record.Command{Body: &record.Command_CopyPrefixStep{CopyPrefixStep: &record.CopyPrefixStep{Job: id, Count: count}}}).GetPrefixStep().Done {
			jobs, err := state.ListPrefixJobs(l.table, &pb.PrefixListRequest{Job: id})
			l.must(err)
			return jobs.Jobs[0]
		}
	}
	l.tb.Fatal("the restore does not end")
	return nil
}

func (l lifeTest) restore(prefix string, at protocol.Version) *pb.BucketReturn {
	l.tb.Helper()
	return l.finishRestore(l.mustApply(restoreDocsCommand(prefix, at)).Version, protocol.MaxPrefixStep).Copy.BucketReturn
}

func (l lifeTest) trashed(former bool) []*pb.TrashedObject {
	page, err := state.ListTrash(l.table, &pb.TrashListRequest{Bucket: "docs", Former: former})
	l.must(err)
	return page.Objects
}

func (l lifeTest) wantTrash(former bool, want ...string) {
	l.tb.Helper()
	var got []string
	for _, t := range l.trashed(former) {
		got = append(got, t.Object.ContentType)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		l.tb.Fatalf("the trash (former: %v) has %q, want %q", former, got, want)
	}
}

func (l lifeTest) empty(objects ...*pb.TrashedObject) {
	for _, t := range objects {
		l.mustApply(&record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{
			Items: []*record.TrashItem{{Bucket: "docs", Name: t.Object.Name, Version: t.Object.Version, IfDueUnixMs: t.DueUnixMs}},
		}}})
	}
}

func undeleteDocsCommand(name string, former bool) *record.Command {
	return &record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "docs", Name: name, Former: former, Precondition: &pb.Precondition{}}}}
}

func (l lifeTest) wantPicture(want []string) {
	l.tb.Helper()
	if got := l.picture(); !slices.Equal(got, want) {
		l.tb.Fatalf("the bucket has\n%q, want\n%q", got, want)
	}
}

func ofAlice(versioning pb.Versioning) *pb.BucketChange {
	return &pb.BucketChange{Owner: new("alice"), Versioning: versioning}
}

func TestDeletedBucketComesBackWhole(t *testing.T) {
	c := ofAlice(versioningEnabled)
	c.ObjectLock, c.DefaultRetention = true, &pb.DefaultRetention{Mode: pb.LockMode_LOCK_MODE_GOVERNANCE, Days: 1}
	c.FeedKeepMs, c.BlockSize, c.Settings = new(uint64(5000)), new(uint32(1<<20)), []*pb.BucketSetting{{Kind: kindCORS, Value: []byte("rules")}}
	l := newLifeTest(t, 4, c)
	l.Put("a", "first")
	l.Put("a", "second")
	l.mustApply(setAttributesCommand("docs", "a", &pb.AttributeChange{Tags: tagsPB("k=v"), Acl: publicACL(), ReplaceAcl: true}))
	l.Put("gone", "third")
	l.Delete("gone", "")
	l.Delete("only a marker", "")
	at, picture, before := l.Version(), l.picture(), l.bucketInfo("docs", kindCORS)
	l.Put("a", "later")
	l.wipe(newestFirst)
	l.refuses(protocol.NoSuchBucket, restoreDocsCommand("", l.Version()))

	// A second job finishes what the first has left.
	if back := l.restore("a", at); back.String() != (&pb.BucketReturn{NoncurrentVersions: 1}).String() {
		t.Errorf("the folder: %v", back)
	}
	if back := l.restore("", at); back.String() != (&pb.BucketReturn{NoncurrentVersions: 1, DeleteMarkers: 2}).String() {
		t.Errorf("the rest: %v", back)
	}
	l.wantPicture(picture)
	l.wantTrash(false, "later")
	after := l.bucketInfo("docs", kindCORS)
	for _, info := range []*pb.BucketInfo{before, after} {
		info.Version, info.Created, info.Settings[0].Version = nil, nil, nil
	}
	if after.String() != before.String() {
		t.Errorf("the bucket is %v, and was %v", after, before)
	}
	for _, v := range l.versions() {
		if !v.DeleteMarker && v.Lock.GetMode() != pb.LockMode_LOCK_MODE_GOVERNANCE {
			t.Errorf("%s has the lock %v", v.ContentType, v.Lock)
		}
	}
}

func TestRestoreSplitsANameWithManyVersions(t *testing.T) {
	tier.Need(t, tier.CI)
	l := newLifeTest(t, 4, ofAlice(versioningEnabled))
	l.unchecked = true
	l.Put("a", "alone")
	for i := range 250 {
		if l.Put("b", fmt.Sprint(i)); i%2 == 0 {
			l.Delete("b", "")
		}
	}
	at, picture := l.Version(), l.picture()
	l.wipe(newestFirst)
	if back := l.restore("", at); back.LacksVersions || back.NoncurrentVersions != 249 || back.DeleteMarkers != 125 {
		t.Error(back)
	}
	l.unchecked = false
	l.check()
	l.wantPicture(picture)
}

// TestRestoreContinuesASplitNameAfterANewOne: a job that began the split name again would take the versions that it has
// brought back for a client's.
func TestRestoreContinuesASplitNameAfterANewOne(t *testing.T) {
	l := newLifeTest(t, 9, ofAlice(versioningEnabled))
	l.unchecked = true
	for i := range 250 {
		l.Put("b", fmt.Sprint(i))
	}
	at, picture := l.Version(), l.picture()
	l.wipe(func(n int) int { return n - 1 })
	job := l.mustApply(restoreDocsCommand("", at)).Version
	step := func() (missing int) {
		l.mustApply(&record.Command{Body: &record.Command_CopyPrefixStep{CopyPrefixStep: &record.CopyPrefixStep{Job: job, Count: 1}}})
		return len(picture) - len(l.versions())
	}
	missing := step()
	perStep := len(picture) - missing
	if missing == 0 || perStep == 0 {
		t.Fatalf("the first step has brought back %d versions", perStep)
	}
	for missing > perStep { // The last step must finish the name.
		missing = step()
	}

	l.Put("a", "new")
	done := l.finishRestore(job, protocol.MaxPrefixStep)
	if done.Objects != 1 || done.Kept != 1 || done.Copy.Skipped != 0 {
		t.Errorf("got %v, want one restored and one kept object", done)
	}
	l.unchecked = false
	l.check()
	l.wantPicture(append(l.picture()[:1], picture...))
}

// TestRestoreSparesAVersionThatAClientMadeCurrent: up to feature level 8, the job takes that version for its own.
func TestRestoreSparesAVersionThatAClientMadeCurrent(t *testing.T) {
	for level, want := range map[uint32]string{8: `["" "restored" ""], 0 kept`, 9: `["undeleted" "undeleted" "promoted"], 3 kept`} {
		l := newLifeTest(t, level, ofAlice(versioningEnabled))
		l.Put("b", "restored")
		for name, content := range map[string]string{"a": "undeleted", "b": "undeleted", "c": "promoted"} {
			l.Put(name, content)
			l.Delete(name, state.VersionID(l.versionsOf(name)[0].Object))
		}
		at := l.Version()
		l.wipe(newestFirst)
		job := l.mustApply(restoreDocsCommand("", at)).Version

		l.Put("c", "newer")
		for _, trashed := range l.trashed(false) {
			if o := trashed.Object; o.ContentType != "restored" {
				l.mustApply(&record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{
					Bucket: "docs", Name: o.Name, Version: o.Version, KeepId: true,
				}}})
			}
		}
		l.Delete("c", state.VersionID(l.versionsOf("c")[0].Object))
		done := l.finishRestore(job, protocol.MaxPrefixStep)

		var current []string
		for _, name := range []string{"a", "b", "c"} {
			current = append(current, l.lookup(name, "").GetContentType())
		}
		if got := fmt.Sprintf("%q, %d kept", current, done.Kept); got != want {
			t.Errorf("level %d: got %s, want %s", level, got, want)
		}
		if !slices.ContainsFunc(l.versionsOf("b"), func(v *state.Stored) bool { return v.ContentType == "restored" && v.Area == state.AreaHistory }) {
			t.Errorf("level %d: the version of the restore point is not back: %q", level, l.picture())
		}
	}
}

func TestRestoreRefusesOldVersionsUntilItHasPassed(t *testing.T) {
	l := newLifeTest(t, 10, ofAlice(versioningEnabled))
	for _, name := range []string{"a", "b"} {
		l.Put(name, "deleted")
		l.Put(name, "restored")
	}
	at := l.Version()
	l.wipe(newestFirst)
	job := l.mustApply(restoreDocsCommand("", at)).Version
	deleteNewest := func(name string) *record.Command {
		return deleteVersionsCommand("docs", &pb.DeleteItem{Name: name, VersionId: state.VersionID(l.versionsOf(name)[0].Object)})
	}
	l.refuses(protocol.Busy, &record.Command{Body: &record.Command_Undelete{Undelete: &pb.UndeleteRequest{Bucket: "docs", Name: "a", KeepId: true}}})
	l.Put("b", "newer")
	l.refuses(protocol.Busy, deleteNewest("b"))

	l.mustApply(&record.Command{Body: &record.Command_CopyPrefixStep{CopyPrefixStep: &record.CopyPrefixStep{Job: job, Count: 1}}})
	l.mustApply(deleteNewest("a"))
	l.refuses(protocol.Busy, deleteNewest("b"))
	l.finishRestore(job, protocol.MaxPrefixStep)
	l.mustApply(deleteNewest("b"))
	if a, b := l.lookup("a", "").GetContentType(), l.lookup("b", "").GetContentType(); a != "deleted" || b != "restored" {
		t.Errorf("a is %q, and b is %q", a, b)
	}
}

func (l lifeTest) versionsOf(name string) []*state.Stored {
	return slices.DeleteFunc(l.versions(), func(v *state.Stored) bool { return v.Name != name })
}

func TestRestoreNamesWhatIsMissing(t *testing.T) {
	t.Run("version", func(t *testing.T) {
		l := newLifeTest(t, 4, ofAlice(versioningEnabled))
		l.Put("a", "first")
		l.Put("a", "second")
		at, picture := l.Version(), l.picture()
		l.wipe(func(n int) int { return n - 1 })
		l.empty(l.trashed(false)[1])
		if back := l.restore("", at); !back.LacksVersions {
			t.Error(back)
		}
		l.wantPicture(picture[:1])
	})
	t.Run("undeleted null version", func(t *testing.T) {
		l := newLifeTest(t, 6, ofAlice(0))
		l.Put("a", "null")
		l.SetVersioning("enabled")
		l.Put("a", "newer")
		at, picture := l.Version(), l.picture()
		l.wipe(newestFirst) // The null version is current again before it is deleted.
		l.mustApply(undeleteDocsCommand("a", false))
		if got := l.lookup("a", "").GetContentType(); got != "null" {
			t.Fatalf("%q has come back", got)
		}
		l.wipe(newestFirst)
		if back := l.restore("", at); !back.LacksVersions {
			t.Errorf("%v has made %q of %q", back, l.picture(), picture)
		}
	})
	t.Run("webhook", func(t *testing.T) {
		l := newLifeTest(t, 4, nil)
		l.mustApply(putWebhookCommand("hook", "docs"))
		rules, err := (&pb.Notifications{Rules: []*pb.NotificationRule{{Webhook: "hook", Events: []string{"s3:ObjectCreated:*"}}}}).MarshalVT()
		l.must(err)
		l.mustApply(updateBucketCommand("docs", &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_NOTIFICATIONS, Value: rules}}}))
		l.Put("a", "first")
		at := l.Version()
		l.wipe(newestFirst)
		if back := l.restore("", at); back.LacksNotifications || len(l.bucketInfo("docs", pb.SettingKind_SETTING_KIND_NOTIFICATIONS).Settings) != 1 {
			t.Errorf("with the webhook: %v", back)
		}
		l.wipe(newestFirst)
		l.mustApply(&record.Command{Body: &record.Command_RemoveWebhook{RemoveWebhook: &pb.WebhookRemoveRequest{Name: "hook"}}})
		if back := l.restore("", at); !back.LacksNotifications {
			t.Errorf("without it: %v", back)
		}
	})
}

func TestNewBucketInheritsNoTrash(t *testing.T) {
	l := newLifeTest(t, 4, ofAlice(versioningEnabled))
	l.Put("a", "first")
	l.Put("b", "second")
	at := l.Version()
	l.wipe(newestFirst)
	l.refuses(protocol.BucketExists, createBucketCommand("docs", &pb.BucketChange{Owner: new("bob")}))
	l.mustApply(createBucketCommand("docs", ofAlice(0)))
	l.wantTrash(false)
	l.wantTrash(true, "first", "second")
	l.refuses(protocol.NotFound, undeleteDocsCommand("a", false))
	l.refuses(protocol.BeyondHorizon, restoreDocsCommand("", at))
	l.refuses(protocol.BeyondHorizon, createSnapshotCommand("docs", "old", versionPB(at)))

	l.mustApply(undeleteDocsCommand("a", true))
	l.wipe(newestFirst)
	l.wantTrash(false, "first")
	l.wantTrash(true, "second")
	if back := l.restore("", at); !back.LacksVersions || l.bucketInfo("docs").Versioning != versioningEnabled || len(l.picture()) != 2 {
		t.Errorf("%v: %q", back, l.picture())
	}
	l.wantTrash(true, "first")
}

func TestRestoreTakesNoVersionOfAnotherBucket(t *testing.T) {
	l := newLifeTest(t, 4, ofAlice(versioningEnabled))
	l.Put("a", "of the first")
	first := l.Version()
	l.wipe(newestFirst)
	l.mustApply(createBucketCommand("docs", ofAlice(versioningEnabled)))
	l.Put("a", "of the second")
	second, picture := l.Version(), l.picture()
	l.wipe(newestFirst)
	l.restore("", first)
	l.wipe(newestFirst)
	l.restore("", second)
	l.wantPicture(picture)
}

func TestUndeleteHandsNoObjectToAFormerOwner(t *testing.T) {
	for _, level := range []uint32{3, 4} {
		l := newLifeTest(t, level, ofAlice(0))
		l.Put("a", "of alice")
		l.wipe(newestFirst)
		l.raiseToLevel4()
		l.Put("b", "of the operator")
		l.wipe(newestFirst)
		l.mustApply(undeleteDocsCommand("b", false))
		if info := l.bucketInfo("docs"); info.Owner != "" {
			t.Errorf("deleted at level %d: the object is in %v", level, info)
		}
		l.wipe(newestFirst)
		l.mustApply(undeleteDocsCommand("a", level == 4))
		if info := l.bucketInfo("docs"); info.Owner != "alice" {
			t.Errorf("deleted at level %d: alice's object is in %v", level, info)
		}
		if level == 4 {
			l.wantTrash(false)
			l.wantTrash(true, "of the operator")
		}
	}
}

func (l lifeTest) raiseToLevel4() {
	cluster, err := state.ClusterRow(l.table)
	l.must(err)
	cluster.Settings.FeatureLevel = 4
	l.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: cluster.Settings, IfVersion: cluster.SettingsVersion}}})
}

func TestBucketDeletedAtLevel3KeepsItsWayBack(t *testing.T) {
	l := newLifeTest(t, 3, ofAlice(0))
	l.Put("a", "first")
	at := l.Version()
	l.wipe(newestFirst)
	l.raiseToLevel4()
	l.refuses(protocol.NoSuchBucket, restoreDocsCommand("", at))
	l.mustApply(createBucketCommand("docs", ofAlice(0)))
	if back := l.restore("", at); back != nil || l.lookup("a", "").GetContentType() != "first" {
		t.Errorf("%v: %q", back, l.picture())
	}
}

func TestNameWaitsForTheEndOfItsUploads(t *testing.T) {
	l := newLifeTest(t, 4, ofAlice(0))
	l.unchecked = true
	l.mustApply(sizedCommit(protocol.GatewayBucket, multipartRecord("docs2", "spared", 9), 0))
	for upload := range 3 {
		l.mustApply(sizedCommit(protocol.GatewayBucket, multipartRecord("docs", "a", upload), 0))
		for part := range protocol.MaxDeleteBatch * upload {
			l.mustApply(sizedCommit(protocol.GatewayBucket, multipartPart(upload, part), 1))
		}
	}
	next := func() *pb.DeleteRequest {
		q, err := state.LeftUploads(l.table, "docs")
		l.must(err)
		return q
	}
	if l.unchecked = false; next() != nil {
		t.Fatal("the uploads of a bucket that exists would end")
	}
	l.wipe(newestFirst)
	for q := next(); q != nil; q = next() {
		l.refuses(protocol.Busy, createBucketCommand("docs", nil))
		l.mustApply(&record.Command{Body: &record.Command_Delete{Delete: q}})
	}
	l.mustApply(createBucketCommand("docs", nil))
	if left, err := state.ListObjects(l.table, &pb.ListRequest{Bucket: protocol.GatewayBucket}); len(left.GetObjects()) != 1 {
		t.Errorf("left are %v: %v", left, err)
	}
}

func TestJobCopiesNothingOfTheNextBucket(t *testing.T) {
	l := newLifeTest(t, 4, ofAlice(0))
	l.Put("a", "of alice")
	job := l.mustApply(&record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: &pb.CopyPrefixRequest{Bucket: "docs", ToBucket: "other"}}}).Version
	l.Delete("a", "")
	l.refuses(protocol.BucketNotEmpty, deleteBucketCommand("docs"))
	l.finishRestore(job, 1)
	l.mustApply(deleteBucketCommand("docs"))
}

func TestUndeleteDoesNotReadTheFormerTrash(t *testing.T) {
	const overwrites = 200
	l := newLifeTest(t, 4, ofAlice(0))
	l.unchecked = true
	for i := range overwrites {
		l.Put("a", fmt.Sprint(i))
	}
	l.wipe(newestFirst)
	l.mustApply(createBucketCommand("docs", ofAlice(0)))
	traffic := &trafficTable{Table: l.table}
	m := newMachineOn(t, traffic)
	m.index, m.unchecked, traffic.scanned = l.index, true, 0
	if r := m.applyOne(undeleteDocsCommand("a", false)); protocol.Kind(r.Kind) != protocol.NotFound || traffic.scanned > overwrites/2 {
		t.Errorf("%v, after %d rows", r, traffic.scanned)
	}
}

func TestUndeleteOfFormerDoesNotReadThePresentTrash(t *testing.T) {
	const overwrites = 200
	l := newLifeTest(t, 4, ofAlice(0))
	l.unchecked = true
	l.Put("a", "former")
	l.wipe(newestFirst)
	l.mustApply(createBucketCommand("docs", ofAlice(0)))
	for i := range overwrites {
		l.Put("a", fmt.Sprint(i))
	}
	l.Delete("a", "")
	traffic := &trafficTable{Table: l.table}
	m := newMachineOn(t, traffic)
	m.index, m.unchecked, traffic.scanned = l.index, true, 0
	if r := m.applyOne(undeleteDocsCommand("a", true)); r.Kind != 0 || traffic.scanned > overwrites/2 || l.lookup("a", "").GetContentType() != "former" {
		t.Errorf("%v, after %d rows", r, traffic.scanned)
	}
}

func TestScansOverFormerBucketsAreBounded(t *testing.T) {
	tier.Need(t, tier.CI)
	l := newLifeTest(t, 4, ofAlice(0))
	l.unchecked = true
	live := func(name string) {
		l.Put(name, name)
		l.wipe(newestFirst)
	}
	l.Put("oldest", "oldest")
	at := state.VersionFromPB(l.lookup("oldest", "").Version)
	l.wipe(newestFirst)
	l.mustApply(createBucketCommand("docs", ofAlice(0)))
	l.Put("a", "own")
	own := l.lookup("a", "").Version
	live("within")
	for range state.MaxFormerScan {
		l.mustApply(createBucketCommand("docs", ofAlice(0)))
		l.Put("a", "overwritten")
		live("a")
	}
	l.refuses(protocol.LimitExceeded, undeleteDocsCommand("oldest", true))
	l.refuses(protocol.LimitExceeded, restoreDocsCommand("", at))
	l.mustApply(undeleteDocsCommand("within", true)) // its bucket is just within the limit, and comes back
	l.mustApply(undeleteDocsCommand("oldest", true))

	undelete := undeleteDocsCommand("a", false)
	l.refuses(protocol.LimitExceeded, undelete)
	undelete.GetUndelete().Version = own
	l.mustApply(undelete)
	if got := l.lookup("a", "").GetContentType(); got != "own" {
		t.Errorf("the version that came back is %q", got)
	}
}

func TestBucketComesBackWithItsLastSettings(t *testing.T) {
	policy := func(text string) *pb.BucketChange {
		return &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(text)}}}
	}
	for _, emptiesFirst := range []bool{true, false} {
		l := newLifeTest(t, 4, policy("open"))
		l.Put("a", "first")
		l.Put("b", "second")
		l.wipe(newestFirst)
		l.mustApply(undeleteDocsCommand("a", false))
		l.mustApply(updateBucketCommand("docs", policy("closed")))
		l.Delete("a", "")
		if emptiesFirst {
			l.empty(l.trashed(false)[0])
		}
		l.wipe(newestFirst)
		if !emptiesFirst {
			l.empty(l.trashed(false)[0])
		}
		l.mustApply(undeleteDocsCommand("b", false))
		if got := l.bucketInfo("docs", pb.SettingKind_SETTING_KIND_POLICY).Settings; len(got) != 1 || string(got[0].Value) != "closed" {
			t.Errorf("emptied before the deletion: %v; the policy is %v", emptiesFirst, got)
		}
	}
}

// Metaservers of two releases apply the same entries at feature level 3, so they must agree on what fits into one.
func TestFullEntryOfBucketsAtLevel3(t *testing.T) {
	const fitting = 1927
	m := newMachine(t)
	m.bootstrapAt(3, 3)
	m.unchecked = true
	var commands []*record.Command
	for i := range protocol.MaxEntryRows / 2 {
		commands = append(commands, createBucketCommand(fmt.Sprint("bucket", i), nil))
	}
	if got := slices.IndexFunc(m.apply(commands...), func(r *record.Result) bool { return r.Kind != 0 }); got != fitting {
		t.Errorf("%d commands fit, and %d in the release of that level", got, fitting)
	}
}

// lifeMoment is what the name showed at a version.
type lifeMoment struct {
	at protocol.Version
	// life numbers the buckets. It is 0 while the name has none.
	life    int
	picture []string
	current map[string]string
}

// TestLivesOfAName deletes, creates and restores buckets of one name at random. No bucket sees the trash of another.
// A restore gives the moment's versions, or says that some are missing. At the end, nothing is left of any bucket.
func TestLivesOfAName(t *testing.T) {
	tier.Need(t, tier.CI)
	events := map[string]int{}
	rapid.Check(t, func(rt *rapid.T) {
		draw := newDraw(rt)
		l := newLifeTest(t, []uint32{6, state.FeatureLevel}[draw(2)], ofAlice(0))
		l.unchecked = true
		life, lives, hasLost := 1, 1, false
		var moments []lifeMoment
		// putBy has the life that has put each content, and returned the lines that a restore has brought back.
		putBy, returned := map[string]int{}, map[string]bool{}
		currents := func() map[string]string {
			all := map[string]string{}
			for _, v := range l.versions() {
				if v.Area == state.AreaCurrent {
					all[v.Name] = v.ContentType
				}
			}
			return all
		}
		for step := range 50 {
			name := string(rune('a' + draw(3)))
			switch n := draw(100); {
			case life == 0 && n < 25:
				l.mustApply(createBucketCommand("docs", ofAlice(pb.Versioning(draw(2)))))
				lives++
				life = lives
			case life == 0:
				then := moments[draw(len(moments))]
				r := l.applyOne(restoreDocsCommand("", then.at))
				if r.Kind != 0 {
					if len(then.current) > 0 && !hasLost {
						rt.Fatalf("%+v: %s", then, r.Detail)
					}
					continue
				}
				job := l.finishRestore(r.Version, uint32(1+draw(4)))
				back, got := job.Copy.BucketReturn, l.picture()
				if job.Kept+job.Copy.Failed > 0 || !maps.Equal(currents(), then.current) || back.GetLacksVersions() && !hasLost && len(returned) == 0 {
					rt.Fatalf("%v has made %q of %+v", job, got, then)
				}
				if back == nil || len(then.current) == 0 && (hasLost || !strings.Contains(fmt.Sprint(then.picture), "content")) { // No trash says whose this moment is.
					return
				}
				missing := slices.ContainsFunc(then.picture, func(line string) bool { return !slices.Contains(got, line) })
				extra := slices.ContainsFunc(got, func(line string) bool { return !slices.Contains(then.picture, line) && !returned[line] })
				if isVersioned := l.bucketInfo("docs").Versioning != 0; (missing || extra) && !back.LacksVersions && (isVersioned || !hasLost) {
					rt.Fatalf("%v has made\n%q of\n%q", job, got, then.picture)
				}
				for _, line := range got {
					returned[line] = true
				}
				life, hasLost = then.life, hasLost || back.LacksVersions
				events[fmt.Sprint("lacks versions: ", back.LacksVersions, ", last bucket: ", life == lives)]++
			case n < 45:
				putBy[fmt.Sprint("content", step)] = life
				l.Put(name, fmt.Sprint("content", step))
			case n < 60:
				l.Delete(name, "")
			case n < 70 && len(l.versions()) > 0:
				v := l.versions()[draw(len(l.versions()))]
				l.Delete(v.Name, state.VersionID(v.Object))
			case n < 80:
				l.SetVersioning([]string{"enabled", "enabled", "suspended"}[draw(3)])
			case n < 83:
				hasLost = l.applyOne(undeleteDocsCommand(name, false)).Kind == 0 || hasLost
			case n < 85 && len(l.trashed(false)) > 0:
				l.empty(l.trashed(false)[draw(len(l.trashed(false)))])
				hasLost = true
			case n >= 88:
				l.wipe(draw)
				life = 0
			}
			l.must(state.Check(l.table))
			for _, former := range []bool{false, true} {
				for _, o := range l.trashed(former) {
					if life != 0 && (putBy[o.Object.ContentType] != life) != former {
						rt.Fatalf("bucket %d has %v in its trash (former: %v)", life, o, former)
					}
				}
			}
			moments = append(moments, lifeMoment{l.Version(), life, l.picture(), currents()})
		}
		l.wipe(draw)
		l.empty(slices.Concat(l.trashed(false), l.trashed(true))...)
		l.unchecked = false
		l.setTrash("docs", 0)
		if row, err := state.BucketRow(l.table, "docs"); err != nil || row.Version != nil {
			rt.Fatalf("left is %v: %v", row, err)
		}
	})
	if t.Log(events); len(events) < 3 {
		t.Errorf("too few kinds of restores have happened: %v", events)
	}
}

func sampleDeletedBuckets() []*record.Command {
	return []*record.Command{
		undeleteDocsCommand("name", true),
		{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{
			Items: []*record.TrashItem{{Bucket: "docs", Name: "name", Version: sampleVersion()}}, Asked: &pb.TrashEmptyRequest{Bucket: "docs", Former: true},
		}}},
	}
}

func sampleRowsOfDeletedBuckets() []sample {
	v := sampleVersion()
	return []sample{
		{"row bucket that has come back", &record.Bucket{FormerTrashed: 7, Returned: &record.Returned{Tenures: []*record.Tenure{{Begun: v, Ended: v}}, LacksNotifications: true, LacksOldSettings: true}}},
		{"row deleted bucket", &record.DeletedBucket{
			Tenure: &record.Tenure{Begun: v, Ended: v}, Trashed: 7, Row: &record.Bucket{Owner: "eve"}, Settings: []*pb.BucketSetting{{Kind: kindCORS, Value: []byte("rules")}}, HadOldSettings: true,
		}},
		{"row trashed with a lock", &record.Trashed{Lock: &record.Lock{DueUnixMs: 7}}},
		{"row timeline of versions", &record.Timeline{VersionsHorizon: v}},
		{"row past of versions", &record.Past{VersionsSince: v}},
		{"row job that brings a bucket back", &record.PrefixJob{VersionCursor: []byte("key"), Copy: &pb.PrefixCopy{BucketReturn: &pb.BucketReturn{
			NoncurrentVersions: 7, DeleteMarkers: 8, LacksVersions: true, LacksNotifications: true, LacksOldSettings: true,
		}}}},
	}
}
