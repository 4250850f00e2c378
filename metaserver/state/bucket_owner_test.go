package state_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func newOwnersTest(t *testing.T) bucketTest {
	m := newMachine(t)
	m.bootstrapAt(state.OwnersLevel, 3)
	return bucketTest{m}
}

func TestHandoverClosesACLsToThePreviousOwner(t *testing.T) {
	b := newOwnersTest(t)
	acl := publicACL()
	acl.Entries = append(acl.Entries, &pb.ACLEntry{Grantee: "web", Permission: protocol.PermissionAll})
	value, _ := acl.MarshalVT()
	b.mustApply(createBucketCommand("site", &pb.BucketChange{
		Owner: new("web"), Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_ACL, Value: value}},
	}))
	object := state.AccessOf(&pb.Attributes{Acl: acl})
	for _, owner := range []string{"shop", "web"} {
		b.mustApply(updateBucketCommand("site", &pb.BucketChange{Owner: &owner}))
		row, _ := state.BucketRow(b.table, "site")
		rules, err := state.AccessRules(b.table, "site", row)
		if err != nil || !slices.Contains(rules.ACL, access.ACLEntry{Grantee: owner, Permission: protocol.PermissionAll}) {
			t.Fatalf("%s has no entry in %v: %v", owner, rules, err)
		}
		key := &access.Principal{Key: "app", Owner: "web", Grants: access.Grants{{Verbs: access.All}}}
		for _, action := range []access.Action{access.PutObject, access.DeleteObject, access.GetObjectACL} {
			if d := access.Decide(key, access.Request{Action: action, Bucket: "site", Name: "a"}, rules, object); d.Allowed != (owner == "web") {
				t.Errorf("%s of web in a bucket of %s: %s", action, owner, d)
			}
		}
	}
}

func TestPublishedSnapshotKeepsTheOwnerOfItsBucket(t *testing.T) {
	c, shop := newCopierAt(t, state.OwnersLevel, 3), &pb.BucketChange{Owner: new("shop")}
	c.mustApply(createBucketCommand("docs", nil))
	c.mustApply(sizedCommit("docs", "a", 2))
	c.keepAs("past")
	c.mustApply(createBucketCommand("shown", showing("docs", "past")))
	c.wantRefusal(protocol.PreconditionFailed, updateBucketCommand("docs", shop))
	c.wantRefusal(protocol.PreconditionFailed, updateBucketCommand("shown", shop))
	c.mustApply(deleteBucketCommand("shown"))
	c.mustApply(updateBucketCommand("docs", shop))
}

func TestImplicitBucketInheritsNothingFromAnotherOwner(t *testing.T) {
	for _, owner := range []string{"web", protocol.DefaultOwner} {
		c := newCopierAt(t, state.OwnersLevel, 3)
		b, inherits := bucketTest{c.machine}, owner == protocol.DefaultOwner
		b.mustApply(createBucketCommand("docs", &pb.BucketChange{Owner: &owner, QuotaBytes: new(uint64(1))}))
		b.setTrash("docs", 1000)
		b.mustApply(deleteBucketCommand("docs"))
		if inherits {
			c.wantRefusal(protocol.QuotaExceeded, sizedCommit("docs", "a", 2))
		} else {
			c.mustApply(sizedCommit("docs", "a", 2))
		}
		if info := b.bucketInfo("docs"); (info.TrashKeepMs > 0) != inherits || (info.GetQuota().GetBytes() > 0) != inherits {
			t.Errorf("after a bucket of %s, the name has %v", owner, info)
		}
	}
}

func TestNameLeavesItsSettingsToTheSameOwner(t *testing.T) {
	for _, owner := range []string{"web", "shop", protocol.DefaultOwner} {
		b := newOwnersTest(t)
		b.mustApply(createBucketCommand("docs", &pb.BucketChange{Owner: new("web"), QuotaBytes: new(uint64(1))}))
		b.setTrash("docs", 1000)
		b.mustApply(deleteBucketCommand("docs"))
		b.mustApply(createBucketCommand("docs", &pb.BucketChange{Owner: &owner}))
		info, inherits := b.bucketInfo("docs"), owner == "web"
		if (info.TrashKeepMs > 0) != inherits || (info.GetQuota().GetBytes() > 0) != inherits {
			t.Errorf("the bucket of %s begins with %v", owner, info)
		}
	}
}
