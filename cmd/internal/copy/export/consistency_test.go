package export

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
)

func TestChangesBeforeTheListing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.cfg.Buckets = []string{"versioned"}
	var ids []string
	for range maxSnapshotAttempts + 2 {
		ids = append(ids, w.put("versioned/a", "1").VersionID)
	}
	var last Progress
	w.cfg.Progress = func(p Progress) { last = p }
	// run makes a change after each of the first snapshots.
	run := func(changes, wantSnapshots int, wantNotice string, change func()) {
		t.Helper()
		snapshots := 0
		var wantProblems int64
		if strings.Contains(wantNotice, "less protected") {
			wantProblems = 1
		}
		w.expectProblems(&faulty{afterSnapshot: func() {
			if snapshots++; snapshots <= changes {
				change()
			}
		}}, wantProblems)
		r := w.open()
		w.equal("snapshots", wantSnapshots, snapshots)
		w.equal("inexact", wantNotice != "", must(r.Buckets(w.Context(), r.manifest.Runs.last()))[0].Inexact)
		w.expectNotice(wantNotice)
		w.checkNoLeaks()
	}
	put := func() { w.put("versioned/a", "2") }
	purge := func() {
		w.delete("versioned/a", client.WithVersionID(ids[0]))
		ids = ids[1:]
		put() // The number of versions stays the same.
	}
	run(1, 1, "", put)
	w.equal("unchecked without a feed", true, last.AttributesUnchecked)
	run(1, 2, "", purge)
	w.equal("the second snapshot", w.live(), w.exported(w.open(), w.open().manifest.Runs.last()))
	run(maxSnapshotAttempts, maxSnapshotAttempts, "lacks 1 noncurrent version", purge)

	must(w.c.SetBucket(w.Context(), "versioned", client.BucketChange{FeedKeep: new(time.Hour)}))
	run(1, 1, "", put)
	w.equal("unchecked with a feed", false, last.AttributesUnchecked)
	run(1, 2, "", func() { check(w.c.SetLock(w.Context(), "versioned", "a", client.Lock{LegalHold: true}.ToChange())) })

	// The snapshot has the tags of a current object, and not those of a noncurrent version.
	tags := 0
	tag := func(opts ...client.Option) {
		tags++
		check(w.c.SetAttributes(w.Context(), "versioned", "a", client.AttributeChange{Tags: client.Tags{"k": fmt.Sprint(tags)}}, opts...))
	}
	before := w.live()
	run(1, 1, "", func() { tag() })
	w.equal("the tags of the snapshot", before, w.exported(w.open(), w.open().manifest.Runs.last()))
	run(maxSnapshotAttempts, maxSnapshotAttempts, "1 later change", func() { tag(client.WithVersionID(ids[0])) })

	// A new legal hold only warns, and one that was lifted fails the run.
	hold := func(isOn bool) func() {
		return func() { check(w.c.SetLock(w.Context(), "versioned", "a", client.LockChange{LegalHold: &isOn})) }
	}
	run(maxSnapshotAttempts, maxSnapshotAttempts, "1 later change", hold(true))
	run(maxSnapshotAttempts, maxSnapshotAttempts, "less protected", hold(false))
}

func TestSettingsChangeAfterTheSnapshot(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	from := source{client: w.c, bucket: "plain", snapshot: must(w.c.CreateSnapshot(w.Context(), "plain", "s"))}
	must(w.c.SetBucket(w.Context(), "plain", client.BucketChange{Settings: &client.Settings{client.PolicySetting(
		`{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::plain/*"}]}`)}}))
	_, _, err := from.readSettings(w.Context())
	check(err)
	changes, _, err := from.findChanges(w.Context())
	check(err)
	if want := []laterChange{{"the bucket's settings are newer than its objects", true}}; !slices.Equal(changes, want) {
		t.Errorf("the changes are %v, want %v", changes, want)
	}
}
