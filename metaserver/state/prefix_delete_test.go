package state_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func deletePrefixCommand(prefix string) *record.Command {
	return &record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: "limits", Prefix: prefix}}}
}

// runPrefixJob runs a prefix deletion to its end, as a leader does, and returns the number
// of steps.
func (b *bulk) runPrefixJob(job protocol.Version, count uint32) (steps int) {
	b.tb.Helper()
	for cursor := ""; ; steps++ {
		jobs, err := state.PrefixJobs(b.table, false)
		if err != nil {
			b.tb.Fatal(err)
		}
		if len(jobs) == 0 {
			return steps
		}
		if steps > 0 && jobs[0].Cursor == cursor {
			b.tb.Fatalf("a step did not get past %s", protocol.Quote(cursor))
		}
		cursor = jobs[0].Cursor
		if r := b.applyOne(prefixStepCommand(job, cursor, count)); r.Kind != 0 || r.GetPrefixStep().Stale {
			b.tb.Fatal(r)
		}
	}
}

func resultVersion(r *record.Result) protocol.Version {
	return protocol.Version{Generation: r.Version.Generation, Counter: r.Version.Counter}
}

// TestBulkPrefix deletes a prefix with many objects, some with the longest names, some
// without blocks and one with very many. Every entry stays within its limits, and other
// prefixes are not touched.
func TestBulkPrefix(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newBulk(t, 3)
	for i := range 3000 {
		b.mustApply(commitCommand(inlineRequest(fmt.Sprintf("p/small-%04d", i), 10)))
	}
	for i := range 600 {
		b.mustApply(commitCommand(inlineRequest(fmt.Sprintf("p/%04d%s", i, strings.Repeat("n", protocol.MaxNameLength-6)), 1)))
	}
	b.commitBlocks("p/blocks", 20*protocol.MaxBlocksPerPage, 1, 2)
	b.commitBlocks("q/blocks", protocol.MaxBlocksPerPage, 1, 2)
	job := resultVersion(b.mustApply(deletePrefixCommand("p/")))
	if steps := b.runPrefixJob(job, protocol.MaxPrefixStep); steps < 5 {
		t.Fatalf("%d steps", steps)
	}
	b.checkNow()
	jobs, err := state.PrefixJobs(b.table, true)
	if err != nil || len(jobs) != 1 || jobs[0].Objects != 3620 || jobs[0].References != 20*protocol.MaxBlocksPerPage || jobs[0].Kept != 0 {
		t.Fatal(err, jobs)
	}
	runJobs(t, b.machine)
	b.checkNow()
	counters, err := state.Recount(b.table)
	if err != nil || counters.Objects != 1 || counters.References != protocol.MaxBlocksPerPage || counters.UnreferencedBlocks != 20*protocol.MaxBlocksPerPage {
		t.Fatal(err, counters)
	}
	t.Logf("the largest entry touched %d rows and wrote %d bytes", b.counting.most, b.counting.mostBytes)
}

// TestMillionBlocks deletes an object of 100,000 blocks, or of ASHLAR_BLOCKS if that is
// set. Every entry must stay within its limits.
func TestMillionBlocks(t *testing.T) {
	tier.Need(t, tier.CI)
	blocks := tier.Pick(20_000, 100_000, 100_000)
	if text := os.Getenv("ASHLAR_BLOCKS"); text != "" {
		var err error
		if blocks, err = strconv.Atoi(text); err != nil {
			t.Fatal(err)
		}
	}
	blocks -= blocks % protocol.MaxBlocksPerPage
	b := newBulk(t, 3)
	b.mustApply(openSessionCommand("session"))
	b.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: b.sessionCall("session", 1, 0), Upload: idOf("upload"), Bucket: "limits"}}})
	for page := range blocks / protocol.MaxBlocksPerPage {
		q := &pb.UploadAppendRequest{Upload: idOf("upload"), Page: uint32(page), Blocks: manyBlocks(fmt.Sprint(page, " "), protocol.MaxBlocksPerPage)}
		q.Claims = claimsOf(protocol.MaxBlocksPerPage, b.Version(), 1, 2)
		b.mustApply(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: q}})
	}
	b.mustApply(commitCommand(&pb.CommitRequest{Bucket: "limits", Name: "large/one", Upload: idOf("upload"), Size: uint64(100 * blocks)}))
	appended, bytes := b.counting.most, b.counting.mostBytes
	b.counting.most, b.counting.mostBytes = 0, 0
	b.runPrefixJob(resultVersion(b.mustApply(deletePrefixCommand("large/"))), protocol.MaxPrefixStep)
	runJobs(t, b.machine)
	if b.counting.most > protocol.MaxEntryRows {
		t.Fatalf("an entry touched %d rows", b.counting.most)
	}
	counters, err := state.Recount(b.table)
	if err != nil || counters.References != 0 || counters.UnreferencedBlocks != uint64(blocks) || counters.UnreferenceJobs != 0 {
		t.Fatal(err, counters)
	}
	t.Logf("%d blocks: the largest entry of the upload touched %d rows and wrote %d bytes, that of the delete %d rows and %d bytes",
		blocks, appended, bytes, b.counting.most, b.counting.mostBytes)
}

// TestPrefixJobsLimits: the number of running prefix deletions is limited, and so is the
// number of ended ones that stay in the list. The one that ended first is removed first.
func TestPrefixJobsLimits(t *testing.T) {
	m := bootstrappedMachine(t, 1)
	m.unchecked = true
	m.mustApply(commitCommand(inlineRequest("a", 1)))
	var jobs []protocol.Version
	for range protocol.MaxPrefixJobs {
		jobs = append(jobs, resultVersion(m.mustApply(deletePrefixCommand(""))))
	}
	if r := m.applyOne(deletePrefixCommand("")); r.Kind != uint32(protocol.LimitExceeded) {
		t.Fatal(r)
	}
	cancel := func(job protocol.Version) {
		m.mustApply(&record.Command{Body: &record.Command_CancelPrefixJob{CancelPrefixJob: &record.CancelPrefixJob{Job: versionPB(job)}}})
	}
	// The second job ends before all others, and the first job ends last.
	for _, job := range append(jobs[1:], jobs[0]) {
		cancel(job)
	}
	for range protocol.MaxEndedPrefixJobs - protocol.MaxPrefixJobs + 1 {
		cancel(resultVersion(m.mustApply(deletePrefixCommand(""))))
	}
	m.unchecked = false
	m.check()
	kept, err := state.PrefixJobs(m.table, true)
	if err != nil || len(kept) != protocol.MaxEndedPrefixJobs {
		t.Fatal(err, len(kept))
	}
	for _, j := range kept {
		if j.Upto.Counter == jobs[1].Counter {
			t.Error("the job that ended first is kept")
		}
	}
	if kept[0].Upto.Counter != jobs[0].Counter {
		t.Error("a job that ended later is gone")
	}
}

// TestAuditBytes: when long audit rows arrive, the oldest rows are removed until the
// audit is within its limit of bytes, even if hundreds of short rows have to go. The
// newest rows stay.
func TestAuditBytes(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newBulk(t, 1)
	for range 40 {
		var commits []*record.Command
		for range 200 {
			commits = append(commits, commitCommand(inlineRequest("short", 1)))
		}
		b.apply(commits...)
	}
	name := func(i int) string { return fmt.Sprintf("%04d%s", i, strings.Repeat("n", protocol.MaxNameLength-4)) }
	var last protocol.Version
	for range protocol.MaxAuditBytes/(protocol.MaxDeleteBatch*protocol.MaxNameLength) + 20 {
		q := &pb.DeleteRequest{Bucket: "limits"}
		var commits []*record.Command
		for i := range protocol.MaxDeleteBatch {
			commits = append(commits, commitCommand(inlineRequest(name(i), 1)))
			q.Items = append(q.Items, &pb.DeleteItem{Name: name(i)})
		}
		b.apply(commits...)
		last = resultVersion(b.mustApply(&record.Command{Body: &record.Command_Delete{Delete: q}}))
		cluster, err := state.ClusterRow(b.table)
		if err != nil || cluster.Counters.AuditBytes > protocol.MaxAuditBytes {
			t.Fatal(err, cluster.Counters.AuditBytes)
		}
	}
	b.checkNow()
	ans, err := state.ListAuditRows(b.table, &pb.AuditRequest{After: versionPB(protocol.Version{Generation: 1, Counter: last.Counter - 1})})
	if err != nil || len(ans.Rows) != 1 || ans.Oldest.Counter < 200 {
		t.Fatal(err, ans)
	}
}
