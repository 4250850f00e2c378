package state_test

import (
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestATagShieldsNoContent(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		u.put("desk", "overwritten", "old")
		u.tag("desk", "overwritten", "scan=first")
		at := u.now()
		for _, name := range []string{"created", "overwritten"} {
			u.put("laptop", name, "bad")
			u.tag("desk", name, "scan=second")
		}
		u.undo(at, "created DELETE DROPS_ATTRIBUTES, overwritten RESTORE DROPS_ATTRIBUTES", "laptop")
		u.want("docs", "overwritten=old")
		u.wantAttributes("docs", "overwritten", nil, "scan=first")
		u.undo(at, "", "laptop")
	})
}

func TestUndoTakesBackOnlyTheSendersAttributes(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		for _, name := range []string{"both", "mixed"} {
			u.put("desk", name, "old")
			u.tag("desk", name, "k=old", "removed=old")
		}
		at := u.now()
		for _, name := range []string{"both", "mixed"} {
			u.send("laptop", setAttributesCommand("docs", name, &pb.AttributeChange{ReplaceTags: true, Tags: tagsPB("k=bad", "mended=bad")}))
			u.setACL("laptop", name, publicACL())
			u.tag("desk", name, "mended=good", "scan=clean")
		}
		u.put("laptop", "both", "bad")
		u.undo(at, "both RESTORE, mixed RESTORE", "laptop")
		u.want("docs", "both=old mixed=old")
		for _, name := range []string{"both", "mixed"} {
			u.wantAttributes("docs", name, nil, "k=old mended=good removed=old scan=clean")
		}
		u.undo(at, "", "laptop")
	})
}

func TestUndoOfAttributesCanBeWidened(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		names := []string{"copied", "tagged"}
		for _, name := range names {
			u.put("desk", name, "old")
		}
		var moments []*pb.Version
		for _, tag := range []string{"k=1", "k=2"} {
			moments = append(moments, u.now())
			for _, name := range names {
				u.tag("laptop", name, tag)
			}
		}
		u.put("laptop", "copied", "bad")
		for i, want := range []string{"k=1", ""} {
			u.undo(moments[1-i], "copied RESTORE, tagged RESTORE", "laptop")
			for _, name := range names {
				u.wantAttributes("docs", name, nil, want)
			}
		}
	})
}

func TestUndoReportsAnACLThatBuildsOnTheSenders(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		u.put("desk", "closed", "old")
		u.put("desk", "widened", "old")
		at := u.now()
		u.setACL("laptop", "closed", publicACL())
		u.setACL("laptop", "widened", publicACL())
		u.setACL("desk", "closed", nil)
		u.setACL("desk", "widened", &pb.ACL{Entries: append(publicACL().Entries, &pb.ACLEntry{Grantee: "bob", Permission: protocol.PermissionRead})})
		u.undo(at, "widened STAYS ATTRIBUTES", "laptop")
	})
}

func TestUndoLeavesAnObjectWhoseSourceIsMissing(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		u.put("desk", "from/a", "1")
		u.put("desk", "from/b", "22")
		u.put("desk", "to/b", "old")
		at := u.now()
		move := &pb.CopyPrefixRequest{Bucket: "docs", Prefix: "from/", ToBucket: "docs", ToPrefix: "to/", Moves: true}
		u.finish(u.send("laptop", copyPrefixCommand(move)).Version, 9)
		page, err := state.PreviewRestore(u.table, &pb.RestorePreviewRequest{Bucket: "docs", Prefix: "to/", At: at, Who: []string{"laptop"}}, u.nowMs, 99)
		if err != nil || len(page.Steps) != 2 || page.Steps[0].Action != pb.RestoreStep_STAYS || page.Steps[0].MovedFrom != "docs/from/a" {
			t.Fatal(page, err)
		}
		if j := u.runJob(undoCommand("docs", "to/", at, "laptop")); j.Copy.Undo.Moved != 2 {
			t.Errorf("the job is %v", j)
		}
		u.want("docs", "to/a=1 to/b=old")
		u.runJob(undoCommand("docs", "from/", at, "laptop"))
		if j := u.runJob(undoCommand("docs", "to/", at, "laptop")); j.Copy.Undo.Moved != 0 {
			t.Errorf("after the undo of the source, the job is %v", j)
		}
		u.want("docs", "from/a=1 from/b=22 to/b=old")
	})
}

func TestUndoOutlastsAPauseOfTheTrash(t *testing.T) {
	u := newUndoTest(t, withTrash)
	setTrash := func(keepMs uint64) {
		c := putBucketCommand("docs", keepMs)
		c.GetPutBucket().IfVersion = u.bucketInfo("docs").Version
		u.send("operator", c)
	}
	u.put("desk", "a", "old")
	at := u.now()
	u.put("laptop", "a", "bad")
	setTrash(0)
	u.put("desk", "b", "new")
	setTrash(1 << 36)
	u.undo(at, "a RESTORE", "laptop")
	u.want("docs", "a=old b=new")

	setTrash(0)
	u.remove("laptop", "b")
	setTrash(1 << 36)
	u.wantRefused(protocol.BeyondHorizon, "no trash", at, "laptop")
}
