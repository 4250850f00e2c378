package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A moved version keeps its age, and a restored one begins anew. An import is one or the other, depending on the source's rules.

// isCalm reports whether all time is counted and all clocks are right. Then nothing may expire late either.
func (w *expiryWorld) isCalm() bool { return w.opt.Imports && w.opt.Seed%2 == 0 }

func (w *expiryWorld) useImports() {
	if !w.opt.Imports {
		return
	}
	switch n := w.intN(100); {
	case w.step == 0 || n < 2:
		w.reportSourceClock()
	case n < 25:
		w.importVersion()
	case n < 50:
		w.checkHeaders()
	}
}

// reportSourceClock may report a time that is long ago. It is ahead only while the leader's clock is not.
func (w *expiryWorld) reportSourceClock() {
	reached := w.now
	switch {
	case w.isCalm():
	case w.skew <= 0 && w.chance(0.3):
		reached += 5 * yearMs
	case w.chance(0.5):
		reached -= w.rng.Int64N(3 * dayMs)
	}
	w.applyNow(&record.Command{Body: &record.Command_Import{Import: &pb.ImportRequest{Bucket: expiryBucket, Import: &pb.Import{
		SourceUnixMs: reached, Cursor: &pb.CursorMove{Name: fmt.Sprint("source ", w.step), Remove: true},
	}}}})
}

func (w *expiryWorld) importVersion() {
	row, err := state.BucketRow(w.table, expiryBucket)
	w.check(err)
	name := []string{"a", "a/b", "c", "a/moved"}[w.intN(4)]
	m := &pb.Import{ModifiedUnixMs: w.now - 1 - w.rng.Int64N(6*dayMs), KeepsAge: w.chance(0.7), Overwrite: true}
	if state.HasVersioning(row) {
		m.VersionId = fmt.Sprint("of-source-", w.step)
	}
	p := expiryProposal{at: w.now}
	if m.KeepsAge {
		p.movedDate = m.ModifiedUnixMs
	}
	if state.HasVersioning(row) && w.chance(0.25) {
		p.cmd = &record.Command{Body: &record.Command_Import{Import: &pb.ImportRequest{
			Bucket: expiryBucket, Name: name, Step: pb.ImportRequest_MARKER, Import: m,
		}}}
	} else {
		p.cmd = &record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
			Bucket: expiryBucket, Name: name, Inline: []byte{1}, Size: 1, Attributes: &pb.Attributes{Tags: w.drawTags()}, Import: m,
		}}}
	}
	w.stamp(p.cmd)
	if w.isCalm() {
		w.apply(p)
	} else {
		w.pending = append(w.pending, p)
	}
}

// checkHeaders checks that the scan finds each current object on the day that x-amz-expiration names, and not before.
func (w *expiryWorld) checkHeaders() {
	rules, err := state.ReadLifecycle(w.table, expiryBucket)
	hasDate := slices.ContainsFunc(w.known.rules.rules, func(r lifecycle.Rule) bool { return !r.Date.IsZero() })
	if w.check(err); rules == nil || hasDate {
		return
	}
	now := w.readInstant()
	isDueAt := func(v *state.Stored, unixMs int64) bool {
		then := state.Instant{ElapsedMs: now.ElapsedMs + unixMs - now.UnixMs, UnixMs: unixMs}
		page, err := rules.FindExpired(w.table, then, nil, state.ExpiryLimits{Examined: expirySteps, Due: expirySteps})
		w.check(err)
		return err == nil && slices.ContainsFunc(page.Due, func(e state.Expiry) bool { return idOfRow(e.Stored) == idOfRow(v) })
	}
	rows := w.readRows()
	for _, v := range rows {
		if v.Bucket != expiryBucket {
			continue
		}
		times, midnight := w.known.rows[idOfRow(v)], (w.now/dayMs+1)*dayMs
		isMovedMarker := times.isMoved && v.DeleteMarker && v.Replaced == nil
		isDatedBySource := times.wasReplacedAtSource || isMovedMarker
		if w.isCalm() && isDatedBySource && w.isDueAt(v, midnight, rows) && !isDueAt(v, midnight) {
			w.fail("expiry", "version %s of %s is due at the source at %d, and not here", idOfRow(v).first, v.Name, midnight)
		}
		if v.Area != state.AreaCurrent {
			continue
		}
		ans, err := state.LookupWithAge(w.table, &pb.LookupRequest{Bucket: expiryBucket, Name: v.Name, StatOnly: true}, now)
		w.check(err)
		expiration := func(since int64) (time.Time, string) {
			return lifecycle.Config{Rules: w.known.rules.rules}.Named().Expiration(v.Name, int64(v.Size), v.Attributes.GetTags().GetTags(), time.UnixMilli(since))
		}
		header, id := expiration(max(v.ModifiedUnixMs, ans.GetObject().GetAgesFromUnixMs()))
		atSource, _ := expiration(v.ModifiedUnixMs)
		switch day := header.UnixMilli(); {
		case id == "":
		case isDueAt(v, day-1) || !isDueAt(v, day+dayMs-1):
			w.fail("expiry", "the header of %s names the day %d, on which the scan does not begin to find it", v.Name, day)
		case w.isCalm() && times.isMoved && !header.Equal(atSource):
			w.fail("expiry", "%s expires on %s, and at the source on %s", v.Name, header, atSource)
		}
	}
}

// isDueAt reports whether a rule with days expires a version of the history at a true time.
func (w *expiryWorld) isDueAt(v *state.Stored, unixMs int64, rows []*state.Stored) bool {
	if slices.ContainsFunc(w.known.rules.rules, func(r lifecycle.Rule) bool { return r.NewerVersions > 0 }) {
		return false // The scan does not count the newer versions that are due themselves.
	}
	present := w.now
	defer func() { w.now = present }()
	w.now = unixMs
	return w.isDue(v, unixMs, 0, hasOlder(rows, v))
}
