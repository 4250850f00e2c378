package state

import (
	"bytes"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

func validateSweepStep(q *record.SweepStep) error { return validateStep(q.Cursor, q.Count) }

// sweepStep looks at the next records of the running sweep in hash order. It marks the
// blocks whose copies are not where the placement wants them, and each mark is work for the
// schedule. Each step names its sweep and the cursor where it begins. If either has
// changed, the step was done before and is ignored. In the early partitions (layout_sweepearly.go)
// the cursor stays empty, so a repeated step goes on.
func (a *applier) sweepStep(q *record.SweepStep) *record.Result {
	s := a.m.sweep
	if s == nil || q.Sweep != a.cluster.LastSweep || s.Walked || !bytes.Equal(q.Cursor, s.Cursor) {
		return a.finishBatch(effect{ignored: 1}, false)
	}
	var e effect
	mark := func(d *draft) bool {
		before := d.row.Moving
		if after := a.wantedMark(d, true); after != before {
			d.swept = true
			if e.applied == q.Count || !a.tryStoreDraft(d) {
				return false
			}
			e.applied++
			if before == 0 {
				s.BlocksMarked++
				s.BytesMarked += uint64(d.row.StoredSize)
			}
		}
		return true
	}
	visit := func(d *draft) bool {
		taken := mark(d)
		if taken {
			s.BlocksSeen++
		}
		return taken
	}
	if len(s.EarlyPartitions) > 0 {
		a.walkEarlyPartitions(s, mark)
	} else if last, more := a.walkRecords(s.Cursor, visit); more {
		s.Cursor = last
	} else {
		s.Cursor, s.Walked = nil, true
	}
	a.storeSweep()
	return a.finishBatch(e, true)
}
