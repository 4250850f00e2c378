package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

func validateMoveSettled(q *record.MoveSettled) error { return validateHashes(q.Hashes, 1) }

// recheckMarks compares marked records with the placement again. A mark says that copies
// are in the wrong place. But the placement may have changed back, so that the copies are
// in the right place again, and then nothing else would remove the mark.
func (a *applier) recheckMarks(q *record.MoveSettled) *record.Result {
	var e effect
	for i := range len(q.Hashes) / protocol.HashSize {
		d := a.openDraft(hashAt(q.Hashes, i))
		e.countItem(d.row.Moving != 0 && a.wantedMark(&d, false) != d.row.Moving && a.tryStoreDraft(&d))
	}
	return a.finishBatch(e, e.applied > 0)
}
