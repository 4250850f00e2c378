package state_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (u *undoTest) publishVersion(key, name, id string) {
	u.tb.Helper()
	c := setAttributesCommand("docs", name, &pb.AttributeChange{Tags: tagsPB("by=" + key), ReplaceAcl: true, Acl: publicACL()})
	c.GetSetAttributes().VersionId = id
	u.send(key, c)
}

func (u *undoTest) putPublic(key, name string) (id string) {
	u.tb.Helper()
	c := textCommit("docs", name, "public")
	c.GetCommit().Attributes = &pb.Attributes{Acl: publicACL()}
	return u.send(key, c).GetCommit().VersionId
}

func (u *undoTest) wantVersion(name, id, want string) {
	u.tb.Helper()
	u.wantLookup(&pb.LookupRequest{Bucket: "docs", Name: name, VersionId: id}, want)
}

// previewNoncurrent returns the steps for noncurrent versions, as in "a RESTORE, b STAYS ATTRIBUTES".
func (u *undoTest) previewNoncurrent(at *pb.Version, who ...string) string {
	u.tb.Helper()
	return u.previewSteps(at, who, (*pb.RestorePreviewAnswer).GetNoncurrent)
}

func (u *undoTest) blockPublicACLs() {
	u.tb.Helper()
	value, err := (&pb.PublicAccessBlock{BlockPublicAcls: true}).MarshalVT()
	if err != nil {
		u.tb.Fatal(err)
	}
	block := &pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, Value: value}
	u.send("operator", updateBucketCommand("docs", &pb.BucketChange{Settings: []*pb.BucketSetting{block}}))
}

// forEachRecovery runs test with a restore and with an undo of laptop, in buckets with versioning.
func forEachRecovery(t *testing.T, test func(u *undoTest, begin func(prefix string, at *pb.Version) *record.Command, who []string)) {
	for _, h := range []bucketHistory{withVersions, withBoth} {
		t.Run("restore/"+h.name, func(t *testing.T) {
			test(newUndoTest(t, h), func(prefix string, at *pb.Version) *record.Command {
				return restoreCommand("docs", prefix, at, &pb.Restore{})
			}, nil)
		})
		t.Run("undo/"+h.name, func(t *testing.T) {
			test(newUndoTest(t, h), func(prefix string, at *pb.Version) *record.Command { return undoCommand("docs", prefix, at, "laptop") }, []string{"laptop"})
		})
	}
}

func TestNoVersionStaysPublic(t *testing.T) {
	forEachRecovery(t, func(u *undoTest, begin func(string, *pb.Version) *record.Command, who []string) {
		ids := map[string]string{"shared": u.putPublic("desk", "shared")}
		u.put("desk", "shared", "2")
		for _, name := range []string{"deleted", "old", "replaced"} {
			ids[name] = u.put("desk", name, "1")
		}
		u.remove("desk", "deleted")
		for range 20 { // Its versions take several steps.
			u.put("desk", "old", "2")
		}
		at := u.now()
		for _, name := range []string{"deleted", "old", "replaced"} {
			u.publishVersion("laptop", name, ids[name])
		}
		uploaded := u.putPublic("laptop", "replaced")
		damaged := u.takeSnapshot("damaged")
		if got := u.previewNoncurrent(at, who...); got != "deleted RESTORE, old RESTORE, replaced RESTORE" {
			u.tb.Fatalf("the preview is %q", got)
		}
		j, _ := u.finish(u.send("operator", begin("", at)).Version, 1)
		if j.Copy.Noncurrent != 4 || j.Objects != 1 || j.Copy.Failed+j.Copy.Undo.GetRetagged() > 0 {
			u.tb.Fatalf("the job is %v", j)
		}
		for _, name := range []string{"deleted", "old", "replaced"} {
			u.wantVersion(name, ids[name], "")
		}
		u.wantVersion("replaced", uploaded, "")
		u.wantVersion("shared", ids["shared"], "acl")
		if got := u.previewNoncurrent(at, who...); got != "" {
			u.tb.Fatalf("afterwards, the preview is %q", got)
		}

		u.runJob(restoreCommand("docs", "", damaged, &pb.Restore{}))
		u.wantVersion("old", ids["old"], "by=laptop acl")
		u.wantVersion("replaced", uploaded, "acl")
		u.runJob(begin("deleted", at)) // This prefix has nothing but noncurrent versions.
		u.wantVersion("deleted", ids["deleted"], "")
		u.wantVersion("old", ids["old"], "by=laptop acl")
	})
}

func TestANoncurrentVersionWithoutOldValuesIsReported(t *testing.T) {
	forEachRecovery(t, func(u *undoTest, begin func(string, *pb.Version) *record.Command, who []string) {
		id := u.put("desk", "a", "1")
		u.put("desk", "a", "2")
		at := u.now()
		for range 20 {
			u.publishVersion("laptop", "a", id)
			u.publishVersion("desk", "a", id)
		}
		if got := u.previewNoncurrent(at, who...); !strings.HasSuffix(got, " ATTRIBUTES") {
			u.tb.Fatalf("the preview is %q", got)
		}
		if j := u.runJob(begin("", at)); j.Copy.Failed+j.Copy.Undo.GetRetagged() != 1 {
			u.tb.Fatalf("the job is %v", j)
		}
	})
}

func TestNoRecoveryPassesBlockPublicACLs(t *testing.T) {
	forEachRecovery(t, func(u *undoTest, begin func(string, *pb.Version) *record.Command, _ []string) {
		ids := map[string]string{}
		for _, name := range []string{"closed", "replaced", "tagged"} {
			ids[name] = u.putPublic("desk", name)
		}
		at := u.now()
		u.setACL("laptop", "closed", nil)
		u.setACL("laptop", "replaced", nil)
		u.put("laptop", "replaced", "bad")
		u.tag("laptop", "tagged", "k=bad")
		u.blockPublicACLs()
		if j := u.runJob(begin("", at)); j.Copy.LeftOut.GetAcl() != 2 {
			u.tb.Fatalf("the job is %v", j)
		}
		u.wantVersion("closed", "", "")
		u.wantVersion("replaced", "", "")
		u.wantVersion("replaced", ids["replaced"], "")
		u.wantVersion("tagged", "", "acl") // The block refuses new grants, and this one has never gone.
	})
}

func TestAPreviewOfNoncurrentVersionsStaysInItsPrefix(t *testing.T) {
	u := newUndoTest(t, withVersions)
	at := u.now()
	for _, name := range []string{"a", "b/x", "c"} {
		u.putPublic("laptop", name)
		u.remove("laptop", name)
	}
	for _, cursor := range []string{"", "\x00", "a", "\xff\xff"} {
		q := &pb.RestorePreviewRequest{Bucket: "docs", Prefix: "b/", At: at, After: &pb.RestoreCursor{Noncurrent: []byte(cursor)}}
		page, err := state.PreviewRestore(u.table, q, u.nowMs, 99)
		isListed := len(page.GetNoncurrent()) == 1 && page.Noncurrent[0].Name == "b/x"
		if err != nil || len(page.Noncurrent) > 1 || isListed != (cursor < "x") {
			t.Errorf("after %q: %v, %v", cursor, page, err)
		}
	}
}

func TestTheLargestHistoriesFitIntoEntries(t *testing.T) {
	const objects = 30
	u := newUndoTest(t, withBoth)
	for i := range objects {
		u.put("desk", fmt.Sprint(i), "1")
	}
	at := u.now()
	for i := range objects {
		for round := range 3 {
			var tags []string
			for key := range protocol.MaxObjectTags {
				tags = append(tags, fmt.Sprint(key, "=", round, strings.Repeat("€", protocol.MaxTagValue-1)))
			}
			u.tag("laptop", fmt.Sprint(i), tags...)
		}
		if i%2 == 0 {
			u.put("laptop", fmt.Sprint(i), "bad")
		}
	}
	j, steps := u.finish(u.send("operator", undoCommand("docs", "", at, "laptop")).Version, protocol.MaxPrefixStep)
	if j.Objects != objects || j.Copy.Noncurrent != objects/2 || steps < 3 {
		t.Errorf("after %d steps, the job is %v", steps, j)
	}
	u.wantAttributes("docs", "0", nil, "")
}
