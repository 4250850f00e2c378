package state_test

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestUndoKeepsTheWorkOfOthers(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		for _, name := range []string{"deleted", "edited", "honest", "overwritten", "removed", "twice"} {
			u.put("desk", name, "old")
		}
		u.put("laptop", "earlier", "old")
		at := u.now()
		u.put("desk", "twice", "new")
		u.remove("laptop", "deleted")
		for _, name := range []string{"created", "edited", "overwritten", "overwritten", "removed", "temporary", "twice"} {
			u.put("laptop", name, "bad")
		}
		u.remove("laptop", "temporary")
		u.put("desk", "edited", "new")
		u.put("desk", "honest", "new")
		u.remove("desk", "removed")
		const stays = "edited STAYS CHANGED_BY_OTHER"
		u.undo(at, "created DELETE, deleted RESTORE, "+stays+", overwritten RESTORE, removed STAYS CHANGED_BY_OTHER, twice RESTORE", "laptop")
		u.want("docs", "deleted=old earlier=old edited=new honest=new overwritten=old twice=new")
		u.undo(at, stays+", removed STAYS CHANGED_BY_OTHER", "laptop")
	})
}

func TestUndoOfAnUploadAndABatchDelete(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		u.put("desk", "a", "1")
		u.put("desk", "b", "2")
		at := u.now()
		u.send("laptop", deleteCommand("docs", "a", "b"))
		u.send("laptop", openSessionCommand("s"))
		upload := idOf("upload")
		u.send("laptop", &record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{
			Call: u.sessionCall("s", 1, 1), Upload: upload, Bucket: "docs",
		}}})
		u.send("laptop", &record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{
			Call: u.sessionCall("s", 2, 2), Upload: upload, Blocks: blocksOf("A"), Claims: claimsOf(1, u.Version(), 1, 2, 3),
		}}})
		u.send("laptop", commitCommand(&pb.CommitRequest{Call: u.sessionCall("s", 3, 3), Bucket: "docs", Name: "large", Size: 100, Upload: upload}))
		u.undo(at, "a RESTORE, b RESTORE, large DELETE", "laptop")
		u.want("docs", "a=1 b=2")
	})
}

func TestUndoOfJobsAndRenames(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		u.put("desk", "from/a", "1")
		u.put("desk", "from/b", "2")
		u.put("desk", "gone/c", "3")
		at := u.now()
		move := &pb.CopyPrefixRequest{Bucket: "docs", Prefix: "from/", ToBucket: "docs", ToPrefix: "to/", Moves: true}
		u.finish(u.send("laptop", copyPrefixCommand(move)).Version, 1)
		u.finish(u.send("laptop", &record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: "docs", Prefix: "gone/"}}}).Version, 1)
		u.put("desk", "to/b", "edit")
		u.undo(at, "from/a RESTORE, from/b RESTORE, gone/c RESTORE, to/a DELETE, to/b STAYS CHANGED_BY_OTHER", "laptop")
		u.want("docs", "from/a=1 from/b=2 gone/c=3 to/b=edit")
	})
}

func TestUndoOfAMoveTakesOneForEachSide(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		u.createBucket("other")
		u.put("desk", "in/a", "1")
		u.put("desk", "out/b", "2")
		at := u.now()
		u.finish(u.send("laptop", copyPrefixCommand(&pb.CopyPrefixRequest{Bucket: "docs", ToBucket: "other", Moves: true})).Version, 9)
		u.finish(u.send("operator", undoCommand("docs", "in/", at, "laptop")).Version, 9)
		u.want("docs", "in/a=1")
		u.want("other", "in/a=1 out/b=2")
		u.finish(u.send("operator", undoCommand("other", "in/", at, "laptop")).Version, 9)
		u.want("other", "out/b=2")
	})
}

func TestUndoOfAnExpiry(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		u.setRules(lifecycle.Rule{ID: "wrong", Days: 1})
		first := u.send("desk", textCommit("docs", "a", "1")).Version
		u.nowMs += 3 * lifecycle.DayMs
		at := u.now()
		u.send("", expireCommand(&record.Expire{Bucket: "docs", Items: []*record.ExpireItem{{Name: "a", First: first}}}))
		u.undo(at, "", "desk")
		u.undo(at, "a RESTORE", "lifecycle")
		u.want("docs", "a=1")
	})
}

func TestUndoOfAnImportIgnoresItsOldDates(t *testing.T) {
	u := newUndoTest(t, withVersions)
	at := u.now()
	imported := textCommit("docs", "a", "1")
	imported.GetCommit().Import = &pb.Import{VersionId: "source", ModifiedUnixMs: 1_600_000_000_000}
	u.send("laptop", imported)
	u.undo(at, "a DELETE", "laptop")
}

func TestUndoOfPurgedVersions(t *testing.T) {
	purge := func(u *undoTest) *pb.Version {
		only, below := u.put("desk", "only", "1"), u.put("desk", "below", "2")
		u.put("desk", "newest", "3")
		at := u.now()
		newest := u.put("desk", "newest", "4")
		u.put("laptop", "below", "bad")
		u.send("laptop", purgeCommand("docs", "only", only))
		u.send("laptop", purgeCommand("docs", "below", below))
		u.send("laptop", purgeCommand("docs", "newest", newest))
		return at
	}
	u := newUndoTest(t, withBoth)
	if j := u.undo(purge(u), "below RESTORE, newest RESTORE, only RESTORE", "laptop"); j.Copy.Undo.Purged != pb.UndoJob_IN_TRASH {
		t.Errorf("with a trash, the job is %v", j)
	}
	u.want("docs", "below=2 newest=4 only=1")

	u = newUndoTest(t, withVersions)
	at := purge(u)
	if j := u.undo(at, "below STAYS VERSION_GONE, newest STAYS VERSION_GONE", "laptop"); j.Copy.Undo.Purged != pb.UndoJob_FOR_GOOD {
		t.Errorf("without a trash, the job is %v", j)
	}
	u.want("docs", "below=bad newest=3")
	if j := u.undo(u.now(), "", "laptop"); j.Copy.Undo.Purged != pb.UndoJob_NONE {
		t.Errorf("an undo from a later time is %v", j)
	}
}

// Lifecycle rules remove the deleted object and then its delete marker, so that nothing is left of the name.
func TestUndoReportsADeleteWhoseVersionsHaveExpired(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.setRules(lifecycle.Rule{ID: "tidy", NoncurrentDays: 1, ExpiredMarkers: true})
	put := func(name string) *pb.Version { return u.send("desk", textCommit("docs", name, "old")).Version }
	remove := func(key, name string) *pb.Version {
		u.remove(key, name)
		return state.VersionToPB(u.Version())
	}
	wantPurged := func(at *pb.Version, who string, want pb.UndoJob_Purged) {
		t.Helper()
		if j := u.undo(at, "", who); j.Copy.Undo.Purged != want {
			t.Errorf("the undo of %s is %v, and not %v", who, j, want)
		}
	}
	put("kept")
	early, late := put("early"), put("late")
	earlyMarker := remove("laptop", "early")
	before := u.now()
	lateMarker, spareMarker := remove("laptop", "late"), remove("laptop", "late")
	after := u.now()
	u.nowMs += 3 * lifecycle.DayMs
	u.expire("late", lateMarker, late, spareMarker)
	u.expire("early", early, earlyMarker)
	if versions, err := state.ListVersions(u.table, &pb.VersionListRequest{Bucket: "docs"}); err != nil || len(versions.Versions) != 1 {
		t.Fatal(versions, err)
	}
	wantPurged(before, "laptop", pb.UndoJob_FOR_GOOD)
	wantPurged(after, "laptop", pb.UndoJob_NONE)
	wantPurged(before, "desk", pb.UndoJob_NONE)
}

// What is left of the name looks like a new object, so the undo deletes it.
func TestUndoReportsAnExpiredDeleteBelowANewObject(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.setRules(lifecycle.Rule{ID: "tidy", NoncurrentDays: 1})
	old := u.send("desk", textCommit("docs", "a", "old")).Version
	at := u.now()
	u.remove("laptop", "a")
	marker := state.VersionToPB(u.Version())
	u.put("laptop", "a", "bad")
	u.nowMs += 3 * lifecycle.DayMs
	u.expire("a", old, marker)
	if j := u.undo(at, "a DELETE", "laptop"); j.Copy.Undo.Purged != pb.UndoJob_FOR_GOOD {
		t.Errorf("the job is %v", j)
	}
}

func TestUndoMissesNothingIfAnotherHasRemovedTheMarker(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.put("desk", "a", "old")
	at := u.now()
	u.send("desk", purgeCommand("docs", "a", u.remove("laptop", "a")))
	if j, _ := u.finish(u.send("operator", undoCommand("docs", "", at, "laptop")).Version, 9); j.Copy.Undo.Purged != pb.UndoJob_NONE {
		t.Errorf("the job is %v", j)
	}
	u.want("docs", "a=old")
}

// The owner has deleted these names last, and nothing is left to show that.
func TestUndoDoesNotGuessWhatMissingVersionsWere(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.put("desk", "deleted", "old")
	u.put("desk", "overwritten", "old")
	at := u.now()
	u.remove("laptop", "deleted")
	gone := map[string][]string{"overwritten": {u.put("laptop", "overwritten", "bad")}}
	for _, name := range []string{"deleted", "overwritten"} {
		ids := append(gone[name], u.put("desk", name, "new"), u.remove("desk", name))
		u.put("laptop", name, "bad")
		for _, id := range ids {
			u.send("desk", purgeCommand("docs", name, id))
		}
	}
	u.undo(at, "deleted STAYS VERSION_GONE, overwritten STAYS VERSION_GONE", "laptop")
}

func TestUndoDoesNotGuessWhatFollowedAnEarlierUndo(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.put("desk", "a", "old")
	first := u.now()
	u.remove("laptop", "a")
	second := u.now()
	u.put("laptop", "a", "bad")
	u.undo(second, "a DELETE", "laptop")
	ids := []string{u.put("desk", "a", "new"), u.remove("desk", "a")}
	u.put("laptop", "a", "bad")
	for _, id := range ids {
		u.send("desk", purgeCommand("docs", "a", id))
	}
	u.undo(first, "a STAYS VERSION_GONE", "laptop")
}

func TestAWiderUndoReportsAMissingVersionThatTheFirstHasCopied(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.put("desk", "a", "old")
	first := u.now()
	copied := u.put("laptop", "a", "bad")
	second := u.now()
	u.put("laptop", "a", "worse")
	u.undo(second, "a RESTORE", "laptop")
	u.send("desk", purgeCommand("docs", "a", copied))
	u.undo(first, "a STAYS VERSION_GONE", "laptop")
}

func TestUndoReportsAMissingVersionThatARestoreHasCopied(t *testing.T) {
	u := newUndoTest(t, withVersions)
	old := u.put("desk", "a", "old")
	at := u.now()
	copied := u.put("laptop", "a", "bad")
	snapshot := u.send("operator", createSnapshotCommand("docs", "before", nil)).GetSnapshot().Snapshot.At
	marker := u.remove("desk", "a")
	u.finish(u.send("operator", restoreCommand("docs", "", snapshot, &pb.Restore{})).Version, 9)
	for _, id := range []string{old, copied, marker} {
		u.send("desk", purgeCommand("docs", "a", id))
	}
	u.undo(at, "a STAYS VERSION_GONE", "laptop")
}

func TestUndoNeedsNoOlderVersionThatARestoreHasCopied(t *testing.T) {
	u := newUndoTest(t, withVersions)
	copied := u.put("laptop", "a", "old")
	snapshot := u.send("operator", createSnapshotCommand("docs", "before", nil)).GetSnapshot().Snapshot.At
	for _, id := range []string{copied, u.remove("desk", "a")} {
		u.send("desk", purgeCommand("docs", "a", id))
	}
	at := u.now()
	u.finish(u.send("operator", restoreCommand("docs", "", snapshot, &pb.Restore{})).Version, 9)
	u.undo(at, "", "laptop")
	u.put("laptop", "a", "bad")
	u.undo(at, "a RESTORE", "laptop")
	u.want("docs", "a=old")
}

func TestARepeatedUndoNeedsNoVersionThatTheFirstHasCopied(t *testing.T) {
	u := newUndoTest(t, withVersions)
	copied := u.put("desk", "a", "old")
	at := u.now()
	u.put("laptop", "a", "bad")
	u.undo(at, "a RESTORE", "laptop")
	u.send("desk", purgeCommand("docs", "a", copied))
	u.put("laptop", "a", "worse")
	u.undo(at, "a RESTORE", "laptop")
	u.want("docs", "a=old")
}

func TestUndoSparesTagsThatARestoreHasCopiedAtLevel10(t *testing.T) {
	forEachHistoryAt(t, 10, func(t *testing.T, u *undoTest) {
		at := u.now()
		u.put("laptop", "a", "new")
		snapshot := u.send("operator", createSnapshotCommand("docs", "before", nil)).GetSnapshot().Snapshot.At
		u.send("desk", retagCommand("docs", "a", "seen"))
		u.remove("laptop", "a")
		u.finish(u.send("operator", restoreCommand("docs", "", snapshot, &pb.Restore{})).Version, 9)
		u.undo(at, "a STAYS TAGGED_BY_OTHER", "laptop")
	})
}

func TestUndoOfPurgedMarkers(t *testing.T) {
	for _, h := range []bucketHistory{withVersions, withBoth} {
		u := newUndoTest(t, h)
		u.put("desk", "honest", "1")
		u.put("desk", "own", "2")
		marker := u.remove("desk", "honest")
		at := u.now()
		u.send("laptop", purgeCommand("docs", "honest", marker))
		u.send("laptop", purgeCommand("docs", "own", u.remove("laptop", "own")))
		u.undo(at, "honest DELETE, own UNCHANGED", "laptop")
		u.want("docs", "own=2")
	}
}

func TestUndoAndTagsAtLevel10(t *testing.T) {
	forEachHistoryAt(t, 10, func(t *testing.T, u *undoTest) {
		for _, name := range []string{"both", "reviewed", "tagged"} {
			u.put("desk", name, "old")
		}
		at := u.now()
		u.send("laptop", retagCommand("docs", "tagged", "bad"))
		u.send("laptop", retagCommand("docs", "both", "bad"))
		u.put("laptop", "both", "bad")
		u.put("laptop", "reviewed", "bad")
		u.send("desk", retagCommand("docs", "reviewed", "seen"))
		u.send("laptop", retagCommand("docs", "reviewed", "bad"))
		u.put("laptop", "seen", "bad")
		u.send("desk", retagCommand("docs", "seen", "seen"))
		const others = ", reviewed STAYS ATTRIBUTES, seen STAYS TAGGED_BY_OTHER, tagged STAYS ATTRIBUTES"
		u.undo(at, "both RESTORE ATTRIBUTES"+others, "laptop")
		u.want("docs", "both=old reviewed=bad seen=bad tagged=old")
		u.undo(at, "both STAYS ATTRIBUTES"+others, "laptop")
	})
}

func TestUndoAndACLsAtLevel10(t *testing.T) {
	forEachHistoryAt(t, 10, func(t *testing.T, u *undoTest) {
		publish := func(key, name string) {
			acl := &pb.ACL{Entries: []*pb.ACLEntry{{Grantee: protocol.Everybody, Permission: "READ"}}}
			u.send(key, setAttributesCommand("docs", name, &pb.AttributeChange{ReplaceAcl: true, Acl: acl}))
		}
		u.put("desk", "leaked", "old")
		at := u.now()
		publish("laptop", "leaked")
		u.put("laptop", "shared", "new")
		publish("desk", "shared")
		u.undo(at, "leaked STAYS ATTRIBUTES, shared STAYS TAGGED_BY_OTHER", "laptop")
		u.want("docs", "leaked=old shared=new")
	})
}

func TestUndoUnderObjectLockOnlyAddsVersions(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.send("operator", updateBucketCommand("docs", &pb.BucketChange{
		ObjectLock: true, DefaultRetention: &pb.DefaultRetention{Mode: pb.LockMode_LOCK_MODE_COMPLIANCE, Days: 1},
	}))
	u.put("desk", "a", "1")
	at := u.now()
	u.put("laptop", "a", "bad")
	u.put("laptop", "b", "bad")
	u.undo(at, "a RESTORE, b DELETE", "laptop")
	if versions, err := state.ListVersions(u.table, &pb.VersionListRequest{Bucket: "docs"}); len(versions.GetVersions()) != 5 {
		t.Fatal(versions, err)
	}
}

func TestUndoBeyondTwiceTheQuota(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.put("desk", "a", "12345")
	u.put("desk", "honest", "1")
	at := u.now()
	u.put("laptop", "a", "bad")
	u.put("desk", "honest", "2")
	check := func() error {
		q := &pb.PrefixCheckRequest{Bucket: "docs", ToBucket: "docs", At: at, Restore: &pb.Restore{Who: []string{"laptop"}}}
		_, err := state.PrecheckJob(u.table, q, nil, u.nowMs, 100)
		return err
	}
	u.send("operator", quotaCommand("docs", 7, 0))
	if err := check(); protocol.KindOf(err) != protocol.QuotaExceeded {
		t.Fatalf("the check gives %v", err)
	}
	if j := u.undo(at, "a RESTORE", "laptop"); j.Copy.Failed != 1 || protocol.Kind(j.Copy.Failures[0].Kind) != protocol.QuotaExceeded {
		t.Fatalf("the job is %v", j)
	}
	u.send("operator", quotaCommand("docs", 8, 0))
	if err := check(); err != nil {
		t.Fatal(err)
	}
	u.undo(at, "a RESTORE", "laptop")
	u.want("docs", "a=12345 honest=2")
}

func TestUndoNeedsAHistory(t *testing.T) {
	u := newUndoTest(t, bucketHistory{})
	u.put("laptop", "a", "1")
	snapshot := u.send("operator", createSnapshotCommand("docs", "before", nil)).GetSnapshot().Snapshot.At
	second := &pb.Version{Counter: uint64(u.nowMs / 1000)}
	u.wantRefused(protocol.BeyondHorizon, "no trash", snapshot, "laptop")
	u.wantRefused(protocol.BeyondHorizon, "no versioning", second, "laptop")
	u.remove("laptop", "a")
	u.nowMs += 3_600_000
	u.send("operator", updateBucketCommand("docs", &pb.BucketChange{Versioning: versioningEnabled}))
	u.put("laptop", "b", "2")
	u.wantRefused(protocol.BeyondHorizon, "no versioning yet", second, "laptop")
}

func TestUndoFromBeforeTheCreationOfItsBucket(t *testing.T) {
	u := newUndoTest(t, withVersions)
	u.put("laptop", "a", "1")
	u.undo(&pb.Version{Counter: uint64(u.nowMs/1000 - 7200)}, "a DELETE", "laptop")
}

func TestUndoBringsNoBucketBack(t *testing.T) {
	u := newUndoTest(t, withTrash)
	u.put("desk", "a", "1")
	at := u.now()
	u.remove("laptop", "a")
	u.send("laptop", deleteBucketCommand("docs"))
	u.wantRefused(protocol.BeyondHorizon, "was deleted", at, "laptop")
}

func TestUndoReachesBackOnlyToTheUpgrade(t *testing.T) {
	for _, h := range []bucketHistory{withVersions, withTrash} {
		u := &undoTest{machine: newMachine(t), history: h, nowMs: 1_700_000_000_000}
		u.begin(9)
		u.put("desk", "a", "1")
		early := u.now()
		u.put("laptop", "a", "2")
		u.wantRefused(protocol.Unsupported, "feature level", early, "laptop")
		cluster := u.clusterOfIdentities()
		cluster.Settings.FeatureLevel = 10
		u.send("", &record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: cluster.Settings, IfVersion: cluster.SettingsVersion}}})
		at := u.now()
		u.put("laptop", "a", "3")
		u.wantRefused(protocol.BeyondHorizon, "only since the upgrade", early, "laptop")
		u.undo(at, "a RESTORE", "laptop")
		u.want("docs", "a=2")
	}
}

func TestARestoreCannotNameSenders(t *testing.T) {
	u := newUndoTest(t, withTrash)
	at := u.now()
	u.put("laptop", "a", "1")
	for _, c := range []*record.Command{restoreCommand("docs", "", at, &pb.Restore{Who: []string{"laptop"}}), undoCommand("docs", "", at)} {
		if r := u.try("operator", c); protocol.Kind(r.Kind) != protocol.InvalidArgument {
			t.Errorf("%v gives %v", c, r)
		}
	}
}

func TestUndoWhileOthersWrite(t *testing.T) {
	tier.Need(t, tier.CI)
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		names := []string{"again", "deleted", "tagged", "written"}
		for _, name := range names {
			u.put("desk", name, "old")
		}
		at := u.now()
		for i := range 10 * len(names) {
			u.put("laptop", names[i%len(names)], "bad")
		}
		changes := map[string]func(){
			"again":   func() { u.put("laptop", "again", "worse") },
			"deleted": func() { u.remove("desk", "deleted") },
			"tagged":  func() { u.send("desk", retagCommand("docs", "tagged", "seen")) },
			"written": func() { u.put("desk", "written", "new") },
		}
		for _, name := range names {
			job := u.send("operator", undoCommand("docs", name, at, "laptop")).Version
			u.send("", copyStepCommand(state.VersionFromPB(job), 1))
			changes[name]()
			j, _ := u.finish(job, 1)
			isAgain, isTagged := name == "again", name == "tagged"
			if (j.Objects == 1) != isTagged || (j.Kept == 1) != isAgain || (j.Copy.Undo.Stayed == 1) == (isAgain || isTagged) {
				t.Errorf("the job is %v", j)
			}
		}
		u.want("docs", "again=worse tagged=old written=new")
	})
}

func TestUndoCanBeWidenedAndUndone(t *testing.T) {
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		u.put("desk", "a", "0")
		first := u.now()
		u.put("desk", "a", "1")
		u.put("laptop", "a", "2")
		u.put("laptop", "b", "2")
		second := u.now()
		u.put("laptop", "a", "3")
		u.remove("laptop", "b")
		u.undo(second, "a RESTORE, b RESTORE", "laptop")
		u.want("docs", "a=2 b=2")
		u.undo(first, "a RESTORE, b DELETE", "laptop")
		u.want("docs", "a=1")
		before := u.send("operator", createSnapshotCommand("docs", "before", nil)).GetSnapshot().Snapshot.At
		u.undo(first, "a RESTORE", "desk")
		u.want("docs", "a=0")
		u.finish(u.send("operator", restoreCommand("docs", "", before, &pb.Restore{})).Version, 9)
		u.want("docs", "a=1")
		u.undo(first, "a RESTORE", "desk")
		u.want("docs", "a=0")
		u.undo(first, "a RESTORE", "operator")
		u.want("docs", "a=3")
	})
}

func TestUndoReadsALongHistoryInSteps(t *testing.T) {
	tier.Need(t, tier.CI)
	const versions, count = 400, 20
	forEachHistory(t, func(t *testing.T, u *undoTest) {
		u.unchecked = true
		u.put("desk", "a", "old")
		at := u.now()
		for i := range versions {
			u.put("laptop", "a", fmt.Sprint(i))
		}
		if got := u.preview(at, "laptop"); got != "a RESTORE" {
			t.Fatal(got)
		}
		u.unchecked = false
		if _, steps := u.finish(u.send("operator", undoCommand("docs", "", at, "laptop")).Version, count); steps < versions/count {
			t.Errorf("%d versions were read in %d steps of %d", versions, steps, count)
		}
		u.want("docs", "a=old")
	})
}

func TestUndoLapsesWithItsTrash(t *testing.T) {
	u := newUndoTest(t, withTrash)
	u.put("desk", "a", "1")
	at := u.now()
	u.send("operator", createSnapshotCommand("docs", "pin", at))
	u.put("laptop", "a", "bad")
	job := u.send("operator", undoCommand("docs", "", at, "laptop")).Version
	trash, err := state.ListTrash(u.table, &pb.TrashListRequest{Bucket: "docs"})
	if err != nil {
		t.Fatal(err)
	}
	item := &record.TrashItem{Bucket: "docs", Name: "a", Version: trash.Objects[0].Object.Version, IfDueUnixMs: trash.Objects[0].DueUnixMs}
	u.send("operator", &record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: &record.EmptyTrash{Items: []*record.TrashItem{item}}}})
	if j, _ := u.finish(job, 9); !j.Copy.Lapsed {
		t.Fatalf("the job is %v", j)
	}
	u.want("docs", "a=bad")
}
