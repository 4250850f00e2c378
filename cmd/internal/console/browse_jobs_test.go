//go:build scenarios

package console_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
)

const disabledRestore = "disabled>Restore<"

func (s *site) snapshot(name string) {
	s.t.Helper()
	_, err := s.Client.CreateSnapshot(s.t.Context(), s.bucket, name)
	must(s.t, err)
}

func (s *site) setQuota(bytes int64) {
	s.t.Helper()
	_, err := s.Client.SetBucket(s.t.Context(), s.bucket, client.BucketChange{QuotaBytes: &bytes})
	must(s.t, err)
}

func TestRestorePreviewCountsToTheEnd(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	inParallel(t, 100, func(i int) error {
		_, err := s.Client.Put(t.Context(), "docs", fmt.Sprint("a/", i), strings.NewReader("x"))
		return err
	})
	s.snapshot("monday")
	for folder := range 12 {
		s.copyPrefix("a/", fmt.Sprint("new/", folder, "/"))
	}
	address := s.url("/restore", "at", "monday")
	first := s.Get(address).Expect(200, "Still counting", "So far: 0 to restore 900 to delete")
	if !strings.Contains(first.Body, disabledRestore) {
		t.Error("Restore is enabled before the preview is complete")
	}
	last := s.finishScan(address).Expect(200, "0 to restore 1,200 to delete 100 unchanged", "and 1,100 more").ExpectNo("So far", disabledRestore)
	s.finishScan(findAll(last, `data-address="([^"]*)"`)[0]).Expect(200, "0 to restore 0 to delete 100 unchanged").ExpectNo("new/")
}

func TestOnlyAnOperatorRestoresBeyondTwiceTheQuota(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{Versioning: client.VersioningEnabled, ObjectLock: true})
	s.put("a", "then", client.WithLock(client.LockChange{LegalHold: new(true)}))
	s.put("b", "then")
	s.snapshot("monday")
	s.put("a", "now")
	s.put("b", "now")
	s.setQuota(10)
	address, tenant := s.url("/restore", "at", "monday"), s.as("all,history,configure:docs")
	if p := tenant.Get(address).Expect(200, "2 to restore", "cannot start", "--quota 22B"); !strings.Contains(p.Body, disabledRestore) {
		t.Error("Restore is enabled although it cannot fit")
	}
	tenant.Post(address, "confirm", "docs").Expect(403, "nothing was changed")
	s.expect("a", "now", "b", "now")
	s.Get(s.url("/snapshots")).ExpectNo("before-restore")

	s.as("read,list,history:docs").Get(address).Expect(200, "2 to restore", "cannot start")
	s.Get(address).Expect(200, "legal hold of 1 object").ExpectNo("cannot start", disabledRestore)
	s.Post(address, "confirm", "docs").Expect(200)
	s.awaitJobs()
	s.expect("a", "then", "b", "then")
}

func TestRestoreKeepsItsMomentInASnapshot(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{TrashKeep: withHistory.TrashKeep, Versioning: client.VersioningEnabled})
	at := s.put("a", "then").Version
	s.put("a", "now")
	address, kept := s.url("/restore", "at", at.String()), "at-"+at.String()
	s.setQuota(3)
	s.as("all,history,configure,purge:docs").Post(address, "confirm", "docs").Expect(403, "nothing was changed")
	s.Get(s.url("/snapshots")).ExpectNo(kept)
	wasTaken := false
	for row, err := range s.Client.Audit(t.Context(), client.AuditFilter{Bucket: "docs"}) {
		must(t, err)
		wasTaken = wasTaken || strings.Contains(row.String(), kept)
	}
	if !wasTaken {
		t.Errorf("the audit log has no row of the snapshot %s", kept)
	}

	// This one is of an earlier restore, whose job may still need it.
	s.setQuota(100)
	_, err := s.Client.CreateSnapshot(t.Context(), "docs", kept, client.At(at))
	must(t, err)
	s.Post(address, "confirm", "docs").Expect(200)
	s.awaitJobs()
	s.expect("a", "then")
	s.Get(s.url("/snapshots")).Expect(200, kept)
}

func TestRenameIsWholeOrRefused(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", withHistory)
	s.put("f/1", "one")
	s.put("f/2", "two")
	s.setQuota(9)
	rename := s.link(s.Get(s.url("")), "/rename")
	s.Post(rename, "to", "g").Expect(403, "--quota 12B")
	s.expect("f/1", "one", "f/2", "two")

	s.setQuota(100)
	_, err := s.Client.Move(t.Context(), client.Source{Bucket: "docs", Name: "f/1"}, "docs", "g/1")
	must(t, err)
	s.Post(rename, "to", "g").Expect(412, "Merge folders")
	s.Post(rename, "to", "g", "merge", "on").Expect(200)
	s.awaitJobs()
	s.expect("g/1", "one", "g/2", "two")
}

func TestRenameIntoAFolder(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	s.put("inbox/invoice.pdf", "due")
	s.Post(s.link(s.Get(s.url("", "prefix", "inbox/")), "/rename?item=1."), "to", "archive/").Expect(200, "Renamed", "docs / archive /")
	s.expect("archive/invoice.pdf", "due")
}
