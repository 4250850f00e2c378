//go:build scenarios

package console_test

import (
	"net/url"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestVersions(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{Versioning: client.VersioningEnabled})
	first := s.put("a", "first")
	s.put("a", "second")
	object := s.url("/object", "name", "a")
	old := s.Get(s.url("/object", "name", "a", "version", first.VersionID)).Expect(200, "first", "old version")
	s.Get(s.link(old, "/content")).Expect(200, "first")
	restore := s.link(old, "/object/restore")
	s.Post(restore).Expect(200, "Restored")
	s.expect("a", "first")
	s.Post(restore).Expect(412, "changed after this page")

	s.Post(s.link(s.Get(object), "/delete")).Expect(200, "No objects here yet")
	s.Get(s.url("", "versions", "1")).Expect(200, "deleted")
	deleted := s.Get(object).Expect(200, "was deleted", "delete marker")
	s.Post(s.link(deleted, "/purge")).Expect(200)
	s.expect("a", "first")
	s.Post(s.url("/object/purge", "name", "a")).Expect(400)
	for range 3 {
		s.Post(s.link(s.Get(object), "/purge")).Expect(200)
	}
	s.Get(object).Expect(404)
}

func TestTrash(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", withHistory)
	s.Get(s.url("/trash")).Expect(200, "The trash is empty")
	for _, name := range []string{"a", "b"} {
		s.put(name, "first")
		s.put(name, "second")
	}
	restore := s.link(s.Get(s.url("/object", "name", "a")).Expect(200, "In the trash", "overwritten"), "/trash/restore")
	s.Post(restore).Expect(412, "tick the box")
	s.Post(restore, "replace", "on").Expect(200, "Restored")
	s.expect("a", "first", "b", "second")

	empty := s.link(s.Get(s.url("/trash", "q", "b")), "/trash/empty")
	s.Post(empty).Expect(400)
	s.as("all:docs").Post(empty, "confirm", "docs").Expect(403)
	s.Post(empty, "confirm", "docs").Expect(200, "Deleted 1 object (5 B)", "1 object, 6 B in the trash")
}

func TestSnapshots(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", withHistory)
	s.put("f/changed", "then")
	s.put("f/gone", "then")
	at := s.put("same", "then").Version.String()
	s.Get(s.url("/snapshots")).Expect(200, "No snapshots yet")
	s.Post(s.url("/snapshots"), "name", "1st").Expect(400)
	s.Post(s.url("/snapshots"), "name", "monday").Expect(200, "Took the snapshot monday")
	s.put("f/changed", "now")
	s.put("f/new", "now")
	must(t, s.Client.Delete(t.Context(), "docs", "f/gone"))

	folder := s.Get(s.link(s.Get(s.url("", "at", "monday")), "prefix=f")).Expect(200, "as of the snapshot monday", "gone").ExpectNo("f%2Fnew", "Upload", "/delete")
	gone := s.Get(s.link(folder, "f%2Fgone")).Expect(200, "then")
	s.Get(s.link(gone, "/content")).Expect(200, "then")
	s.Get(s.url("", "prefix", "f/", "at", time.Now().Add(time.Hour).Format(time.RFC3339))).Expect(400, "in the future")
	s.Get(s.url("", "at", "tuesday")).Expect(404)

	must(t, s.Client.SetLifecycle(t.Context(), "docs", lifecycle.Config{Rules: []lifecycle.Rule{{Prefix: "f/", Days: 30}}}))
	review := s.Get(s.url("/restore", "at", "monday")).Expect(200, "2 to restore 1 to delete 1 unchanged", "delete f/new", "once they are 30 days old")
	s.Post(s.link(review, "/restore")).Expect(400)
	undo := findAll(s.Post(s.link(review, "/restore"), "confirm", "docs").Expect(200), `restore the snapshot ([^"]*)"`)[0]
	s.awaitJobs()
	s.expect("f/changed", "then", "f/gone", "then", "same", "then")
	s.Post(s.url("/restore", "at", undo), "confirm", "docs").Expect(200)
	s.awaitJobs()
	s.expect("f/changed", "now", "f/new", "now", "same", "then")

	s.Post(s.link(gone, "/object/restore")).Expect(200, "Restored", "A lifecycle rule may expire it again")
	s.Post(s.url("/restore", "at", at, "prefix", "f/"), "confirm", "docs", "keep-new", "on").Expect(200)
	s.awaitJobs()
	s.expect("f/changed", "then", "f/gone", "then", "f/new", "now", "same", "then")

	_, err := s.Client.CreateBucket(t.Context(), "published", client.BucketChange{Shows: client.SnapshotRef{Bucket: "docs", Snapshot: undo}})
	must(t, err)
	s.Get("/buckets/published").Expect(200, "read-only", "same").ExpectNo("Upload")
	s.Get("/buckets/published/object?name=same").Expect(200, "then")
	s.Post(s.url("/snapshots/delete", "name", "monday")).Expect(200, "published as published").ExpectNo("snapshot-monday")
}

func TestRestoreFromVersions(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{Versioning: client.VersioningEnabled})
	purged := s.put("purged", "then")
	s.put("changed", "then")
	then := time.Now().Truncate(time.Second).Add(time.Second)
	wait.Until(t, "the next second", func() bool { return time.Now().After(then) })
	at := then.Format(time.RFC3339)
	s.put("changed", "now")
	s.put("new", "now")

	s.Get(s.url("/snapshots")).Expect(200, "The object versions cover every second since")
	listing := s.Get(s.url("", "at", at)).Expect(200, "as of", "changed").ExpectNo("name=new", "incomplete", "Fork the bucket…")
	s.Get(s.link(s.Get(s.link(listing, "name=changed")), "/content")).Expect(200, "then")
	review := s.Get(s.url("/restore", "at", at)).Expect(200, "1 to restore 1 to delete 1 unchanged", "only adds versions")
	first, err := s.Client.Stat(t.Context(), "docs", "purged")
	must(t, err)
	review.Expect(200, "keeps 2 objects from the hour before")
	s.Get(s.link(review, "at="+url.QueryEscape(first.Modified.UTC().Format(time.RFC3339)))).Expect(200, "0 to restore 3 to delete")
	s.Post(s.link(review, "/restore"), "confirm", "docs").Expect(200)
	s.awaitJobs()
	s.expect("changed", "then", "purged", "then")

	s.put("changed", "again")
	must(t, s.Client.Delete(t.Context(), "docs", "purged", client.WithVersionID(purged.VersionID)))
	s.Get(s.url("", "at", at)).Expect(200, "may be incomplete")
	s.Post(s.url("/fork", "at", at), "name", "fork-of-what-is-left").Expect(410, "Choose a complete time")
	review = s.Get(s.url("/restore", "at", at)).Expect(200, "may be incomplete", "Restore what is left")
	s.Post(s.link(review, "/restore"), "confirm", "docs").Expect(410, "may be incomplete")
	s.expect("changed", "again")
	s.Post(s.link(review, "/restore"), "confirm", "docs", "accept-incomplete", "on").Expect(200, "the versions that are left")
	s.awaitJobs()
	s.expect("changed", "then")
}

func TestPreviewCountsOnlyWhatTheKeyMayRead(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true, TrashKeep: new(time.Hour)})
	at := s.put("a", "then", client.WithLock(client.LockChange{LegalHold: new(true)})).Version
	s.put("a", "now")
	for denied, want := range map[string]uint64{"GetObjectRetention": 1, "GetObjectLegalHold": 0} {
		policy := `{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:` + denied + `", "Resource": "arn:aws:s3:::docs/a"}}`
		_, err := s.Client.SetBucket(t.Context(), "docs", client.BucketChange{Settings: &client.Settings{{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(policy)}}})
		must(t, err)
		c, err := s.Config.OpenWithKey(t.Context(), s.CreateKey("read,list,history:docs"))
		must(t, err)
		defer c.Close()
		plan := &query.RestorePlan{Bucket: "docs", To: client.Moment{Version: at}}
		_, err = plan.Run(t.Context(), c, func() bool { return true }, func(query.Step) error { return nil })
		if err != nil || plan.LeftOut.LegalHold != want {
			t.Errorf("without %s: %+v, %v", denied, plan, err)
		}
	}
}
