package client_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

// testCopyPrefix copies and moves small objects, and long ones that were made of parts.
func testCopyPrefix(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	const small = 450
	ctx := t.Context()
	w.putMany(small, func(i int) string { return fmt.Sprintf("from/%03d", i) })
	a, b := randomBytes(w.rng, 5000), randomBytes(w.rng, 5000)
	w.put(w.bucket, "a", a)
	w.put(w.bucket, "b", b)
	// Such an object has no digest, and its last block is in its second page.
	compose := func(name, last string) {
		t.Helper()
		sources := append(slices.Repeat([]client.Source{w.source("a")}, protocol.MaxBlocksPerPage), w.source(last))
		if o, err := w.c.Compose(ctx, w.bucket, name, sources, client.WithUserMetadata(map[string]string{"color": "green"})); err != nil || !o.Digest.IsZero() {
			t.Fatalf("%+v, %v", o, err)
		}
	}
	await := func(id client.Version, err error) client.PrefixJob {
		t.Helper()
		var job client.PrefixJob
		if err == nil {
			job, err = w.c.WaitPrefix(ctx, id, nil)
		}
		if err != nil || job.State != "done" {
			t.Fatalf("%+v, %v", job, err)
		}
		return job
	}
	expectCopies := func(copied, skipped uint64) {
		t.Helper()
		if job := await(w.c.CopyPrefix(ctx, w.bucket, "from/", w.bucket, "to/")); job.Objects != copied || job.Copy.Skipped != skipped || job.Copy.Failed+job.Kept != 0 {
			t.Fatalf("%+v, %+v; want %d copied and %d skipped", job, job.Copy, copied, skipped)
		}
	}
	compose("from/long", "a")
	expectCopies(small+1, 0)
	expectCopies(0, small+1)
	compose("from/long", "b")
	expectCopies(1, small)

	// Only names of up to three bytes fit behind this prefix.
	far := strings.Repeat("x", protocol.MaxNameLength-3)
	if _, err := w.c.MovePrefix(ctx, w.bucket, "to/", w.bucket, far); !errors.Is(err, client.ErrInvalidArgument) || !strings.Contains(err.Error(), "to/long") {
		t.Errorf("a move to names that are too long: %v", err)
	}
	job := await(w.c.MovePrefix(ctx, w.bucket, "to/", w.bucket, "moved/"))
	if job.Objects != small+1 {
		t.Errorf("the refused move has changed something: %+v", job)
	}
	w.get(w.bucket, "moved/long", append(slices.Repeat(a, protocol.MaxBlocksPerPage), b...))
	if o, err := w.c.Stat(ctx, w.bucket, "moved/long"); err != nil || o.UserMetadata["color"] != "green" {
		t.Errorf("%+v, %v", o, err)
	}
	if _, err := w.c.MovePrefix(ctx, w.bucket, "to/", w.bucket, "moved/"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("moving nothing: %v", err)
	}

	// Programs that list deletes get no other jobs.
	isJob := func(j client.PrefixJob) bool { return j.ID == job.ID }
	deletes, err := w.c.PrefixJobs(ctx, true)
	copies, err2 := w.c.CopyJobs(ctx, true)
	if err != nil || err2 != nil || slices.ContainsFunc(deletes, isJob) || !slices.ContainsFunc(copies, isJob) {
		t.Errorf("deletes %v, %v; copies %v, %v", deletes, err, copies, err2)
	}
}
