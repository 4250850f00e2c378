package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/dispatch/health"
	"github.com/ashlar/ashlar/protocol"
)

// task is one row in the console's table of background work.
type task struct {
	ID, Title, URL string
	Tone, State    string
	Text, WaitsFor string
	// Done and Total drive the progress bar. Total is 0 if the task has none.
	Done, Total uint64
	// Since is shown after SinceText, unless it is zero.
	SinceText string
	Since     time.Time
}

func listWork(s *report.Status, now time.Time) []task {
	work := append([]task{describeRepair(s)}, describeCoding(s)...)
	for _, j := range s.Jobs {
		work = append(work, describeJob(j))
	}
	if s.Scrub != nil {
		work = slices.Insert(work, min(len(work), maxRows-1), describeScrub(s.Scrub, now))
	}
	return work
}

func listWorkOf(n node, jobs []report.Job, now time.Time) (work []task) {
	for _, j := range jobs {
		if j.ID == health.DrainID(n.ID()) {
			t := describeJob(j)
			t.URL = ""
			work = append(work, t)
		}
	}
	if wire := n.wire.GetScrub(); wire != nil && n.State != "removed" {
		scrub := report.ScrubOf(wire)
		work = append(work, describeScrub(&scrub, now))
	}
	return work
}

func describeJob(j report.Job) task {
	t := task{
		ID: j.ID, Title: capitalize(j.Kind), Tone: "info", State: "Running", Text: j.Purpose(), WaitsFor: j.WaitsFor, Done: j.BlocksDone, Total: j.BlocksTotal,
	}
	if j.StartedUnixMs != 0 {
		t.SinceText, t.Since = j.ID+" began", time.UnixMilli(j.StartedUnixMs)
	}
	if j.MovesBlocks() {
		t.Text += ": " + j.ProgressText()
	}
	if _, id, err := health.ParseID(j.ID); err == nil && id != 0 {
		t.Title, t.URL = "Drain of "+j.About, nodeURL(id)
	}
	return t
}

func describeRepair(s *report.Status) task {
	t := task{ID: "repair", Title: "Repair", Tone: "ok", State: "Nothing to do", Text: "every block is fully replicated"}
	lacking, live := s.CountAtRisk(), s.Counters.LiveBlocks
	if lacking == 0 {
		return t
	}
	t.Tone, t.State, t.Done, t.Total = "warn", "Running", live-min(lacking, live), live
	if t.Text = fmt.Sprintf("copies are missing for %d of %s", lacking, text.Count(live, "block")); s.AtRiskAtMost {
		t.Text += " at most"
	}
	if s.UnreadableBlocks > 0 {
		t.Tone = "bad"
	}
	if unreachable := s.UnreadableBlocks - s.LostBlocks; unreachable > 0 {
		t.Text += fmt.Sprintf(", and %d have no reachable copy", unreachable)
	}
	if s.LostBlocks > 0 {
		t.Text += fmt.Sprintf(", and %d are lost", s.LostBlocks)
	}
	if eta := s.RepairETAText(); eta != "" {
		t.Text += "; " + eta
	}
	var silent []uint32
	for _, b := range s.Blockservers {
		if !b.Reachable && !b.Away && b.State != "joining" && b.State != "drained" {
			silent = append(silent, b.Node)
		}
	}
	switch {
	case s.LostBlocks >= lacking:
		t.State, t.WaitsFor = "Waiting", "`ashlar heal`, with a second site, a disk that was given up, or the original files"
	case slices.Contains(s.Paused, "redundancy"):
		t.State, t.WaitsFor = "Paused", "`ashlar resync resume`"
	case len(silent) > 0:
		t.State, t.WaitsFor = "Waiting", "a response from "+nameNodes(silent)+", or the timeout after which the copies are re-replicated"
	}
	for _, j := range s.Jobs {
		if j.Kind == "rebuild" && t.WaitsFor == "" {
			t.WaitsFor = j.WaitsFor
		}
	}
	return t
}

// maxNamed is the maximum number of nodes that one status message lists.
const maxNamed = 8

func nameNodes(ids []uint32) string {
	if len(ids) > maxNamed {
		return text.Count(uint64(len(ids)), "node")
	}
	if len(ids) == 1 {
		return fmt.Sprint("node ", ids[0])
	}
	last := len(ids) - 1
	return fmt.Sprintf("nodes %s and %d", strings.ReplaceAll(strings.Trim(fmt.Sprint(ids[:last]), "[]"), " ", ", "), ids[last])
}

func describeScrub(s *report.Scrub, now time.Time) task {
	const wholePass = 1000
	t := task{ID: "scrub", Title: "Scrub", Tone: "ok", State: "On time", Text: s.Summary(now)}
	if s.PassPermille < wholePass {
		t.Done, t.Total = uint64(s.PassPermille), wholePass
	}
	switch {
	case s.Problem != "":
		t.Tone, t.State = "bad", "Incomplete"
	case s.Paused:
		t.Tone, t.State, t.WaitsFor = "warn", "Paused", "`ashlar scrub resume`"
	case s.IsLate(now):
		t.Tone, t.State = "warn", "Late"
	}
	return t
}

// listReplications returns a row for each replication, least healthy first. An error is shown as a row instead of
// failing the page, which must still show the servers.
func listReplications(all []replicate.Status, err error) (work []task) {
	if err != nil {
		return []task{{ID: "replications", Title: "Replications", Tone: "bad", State: "Unknown", Text: err.Error()}}
	}
	for _, s := range all {
		work = append(work, describeReplication(s))
	}
	slices.SortStableFunc(work, func(a, b task) int { return compareTones(a.Tone, b.Tone) })
	return work
}

func describeReplication(s replicate.Status) task {
	if s.Missing {
		return task{
			ID: "missing-" + s.Bucket, Title: s.Bucket, Tone: "bad", State: "Missing", Text: "it has not been replicated", WaitsFor: "an operator: " + s.Error,
		}
	}
	t := task{ID: "replica-" + s.Bucket, Title: s.Bucket, URL: web.BucketURL(s.Bucket, ""), Tone: "info", State: capitalize(s.Phase)}
	t.Text = fmt.Sprintf("%s pending, %s", text.Count(s.PendingChanges, "change"), text.Size(s.PendingBytes))
	if s.Comparing {
		t.Text = "the buckets are being compared; about " + t.Text
	}
	if t.SinceText, t.Since = "In sync with the source as of", s.Current; s.Current.IsZero() {
		t.SinceText, t.Since = "The initial sync is not finished. Last report", s.Reported
	}
	switch s.Phase {
	case protocol.PhaseDone:
		t.Tone, t.State = "ok", "Caught up"
	case protocol.PhaseWaiting:
		t.Tone, t.WaitsFor = "warn", "a retry after this error: "+s.Error
	case protocol.PhaseFailed:
		t.Tone, t.WaitsFor = "bad", "an operator: "+s.Error
	case protocol.PhasePromoted:
		t.Tone, t.Text = "", "replication has stopped"
	}
	if leftOut := s.Conflicts + s.Failures; leftOut > 0 && s.Phase != protocol.PhasePromoted {
		t.Tone = slices.MinFunc([]string{t.Tone, "warn"}, compareTones)
		t.Text += fmt.Sprintf("; %s left out (`ashlar replicate status`)", text.Count(leftOut, "change"))
	}
	if len(s.Lacks) > 0 && s.Phase != protocol.PhasePromoted {
		t.Tone = slices.MinFunc([]string{t.Tone, "warn"}, compareTones)
		t.Text += "; incomplete: " + s.Lacks[0]
	}
	t.State = cmp.Or(t.State, "Starting")
	return t
}
