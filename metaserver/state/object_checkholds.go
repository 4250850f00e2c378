package state

import (
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// addHold decodes a hold. If it has references, the invariants take it for a job that has not begun.
func (w *world) addHold(key, value []byte) error {
	if err := addRow(&w.holds, key, value, 16); err != nil {
		return err
	}
	hold := w.holds[len(w.holds)-1].row
	if hold.Content == nil {
		return brokenInvariant("holds", "hold %x has no content", key[1:])
	}
	if hasReferences(hold) {
		w.jobs = append(w.jobs, keyed[*record.Job]{VersionFromPB(hold.Ended).AppendBinary(nil), hold.Content})
	}
	return nil
}

// checkHolds checks that the index lists exactly the holds on objects, and that an object or a
// hold has the references of their content. A job would take them back.
func checkHolds(w *world) error {
	if len(w.holds)+len(w.heldContents) == 0 {
		return nil
	}
	kept := map[string]bool{}
	eachObject(w, func(o *record.Object) { kept[string(keyHeldContent(jobOf(o), nil))] = true })
	for _, h := range w.holds {
		if hasReferences(h.row) {
			kept[string(keyHeldContent(h.row.Content, nil))] = true
		}
	}
	onObjects := 0
	for _, h := range w.holds {
		if h.row.Own {
			continue
		}
		onObjects++
		if _, listed := findRow(w.heldContents, keyHeldContent(h.row.Content, h.key)[1:]); !listed {
			return brokenInvariant("holds", "hold %x is not listed under its content", h.key)
		}
		if !kept[string(keyHeldContent(h.row.Content, nil))] {
			return brokenInvariant("holds", "nothing keeps the blocks of hold %x on %s/%s", h.key, h.row.Bucket, h.row.Name)
		}
	}
	if onObjects != len(w.heldContents) {
		return brokenInvariant("holds", "%d holds on objects, and %d are listed", onObjects, len(w.heldContents))
	}
	return nil
}
