// Package pastfindings turns the findings that a leader sees from time to time into a history of when each began and
// ended. It does no I/O and reads no clock.
//
// Invariants, by name:
//   - Quiet while nothing changes: a finding that lasts changes nothing, even if its text does.
//   - No flood: a change counts when it is seen twice in a row, and a finding that soon returns keeps its entry.
//   - Cheap: the history always fits into one log entry, and findings that keep changing make it wait to be stored.
//   - Says what it lacks: the history has a beginning, which moves when old entries are dropped.
package pastfindings

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// Unobserved is the code of a period without a leader's findings.
	Unobserved = "unobserved"
	// returnsWithin is how long an entry that has ended can be continued.
	returnsWithin = 10 * time.Minute
	// maxPresent bounds the findings of one look, so that they leave room for those that have ended.
	maxPresent = state.MaxPastFindings / 2
	// With these lengths, a full history fits into one log entry.
	maxSubject, maxWhat = 100, 280
	// Each write has the whole history, and the log is trimmed by its number of entries. So writes get bytesPerLook on
	// average, and may be maxDebt ahead of that, or maxDebtOnFullDisk.
	bytesPerLook      = 4 << 10
	maxDebt           = 2 << 20
	maxDebtOnFullDisk = 128 << 10
)

// Recorder continues a history during one leadership.
type Recorder struct {
	History *pb.FindingHistory
	// previous has the findings of the last look, which was at previousAt.
	previous   []*pb.PastFinding
	previousAt int64
	// debt is how many bytes were stored beyond bytesPerLook.
	debt int
}

// MayStore reports whether the history may be written to the log now.
func (r *Recorder) MayStore(isDiskFull bool) bool {
	if isDiskFull {
		return r.debt < maxDebtOnFullDisk
	}
	return r.debt < maxDebt
}

// NoteStored counts one write of the history.
func (r *Recorder) NoteStored() { r.debt += r.History.SizeVT() }

// Observe takes all present findings, the worst first.
func (r *Recorder) Observe(found []*pb.Finding, now time.Time) {
	r.debt = max(r.debt-bytesPerLook, 0)
	var present []*pb.PastFinding
	for _, f := range found {
		if f.GetSeverity() != pb.Finding_NOTE && len(present) < maxPresent {
			present = append(present, &pb.PastFinding{
				Severity: f.Severity, Code: f.Code, Subject: clip(f.Subject, maxSubject), What: clip(f.What, maxWhat),
			})
		}
	}
	if r.previousAt != 0 {
		for _, entry := range r.History.Findings {
			if entry.EndedUnixMs == 0 && findLatest(present, entry) == nil && findLatest(r.previous, entry) == nil {
				entry.EndedUnixMs = r.previousAt
			}
		}
		for _, f := range r.previous {
			if findLatest(present, f) != nil {
				f.BeganUnixMs = r.previousAt
				r.add(f)
			}
		}
	}
	r.previous, r.previousAt = present, now.UnixMilli()
	r.History.SinceUnixMs = cmp.Or(r.History.SinceUnixMs, now.UnixMilli())
}

// NoteGap records that no leader is known to have looked for a while. from is zero if it is unknown.
func (r *Recorder) NoteGap(from, until time.Time) {
	if r.History.SinceUnixMs == 0 {
		return
	}
	gap := &pb.PastFinding{
		Severity: pb.Finding_NOTE, Code: Unobserved, EndedUnixMs: until.UnixMilli(),
		What: "nothing was recorded, because the metaservers were stopped or had no quorum",
	}
	if !from.IsZero() {
		gap.BeganUnixMs = from.UnixMilli()
	}
	r.add(gap)
}

func (r *Recorder) add(f *pb.PastFinding) {
	entry := findLatest(r.History.Findings, f)
	switch {
	case entry == nil, entry.EndedUnixMs != 0 && cmp.Or(f.BeganUnixMs, f.EndedUnixMs)-entry.EndedUnixMs > returnsWithin.Milliseconds():
		r.History.Findings = append(r.History.Findings, f)
		r.trim()
		return
	case entry.EndedUnixMs != 0:
		entry.EndedUnixMs = f.EndedUnixMs
		entry.Returns++
	}
	if f.Severity < entry.Severity {
		entry.Severity, entry.What = f.Severity, f.What
	}
}

// trim drops the entry that has ended first, if there are too many.
func (r *Recorder) trim() {
	h := r.History
	if len(h.Findings) <= state.MaxPastFindings {
		return
	}
	victim := 0
	for i, f := range h.Findings {
		if first := h.Findings[victim].EndedUnixMs; f.EndedUnixMs != 0 && (first == 0 || f.EndedUnixMs < first) {
			victim = i
		}
	}
	h.SinceUnixMs = max(h.SinceUnixMs, h.Findings[victim].EndedUnixMs)
	h.Findings = slices.Delete(h.Findings, victim, victim+1)
}

func findLatest(list []*pb.PastFinding, like *pb.PastFinding) *pb.PastFinding {
	for _, f := range slices.Backward(list) {
		if f.Code == like.Code && f.Subject == like.Subject {
			return f
		}
	}
	return nil
}

func clip(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit] + "…"
	}
	return strings.ToValidUTF8(text, "")
}
