package state

import (
	"bytes"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// checkConversions checks that a conversion's cursor is in its bucket. If none runs, the pages of each object ask for
// what the object says.
func checkConversions(w *world) (err error) {
	for _, c := range w.conversions {
		cursor := c.row.Cursor
		if len(cursor) > 0 && (strings.IndexByte(convertedTables, cursor[0]) < 0 || !bytes.HasPrefix(cursor, keyOfName(cursor[0], string(c.key), ""))) {
			return brokenInvariant("conversions", "that of bucket %s is at %q", c.key, cursor)
		}
	}
	eachObject(w, func(o *record.Object) {
		if len(o.Upload) == 0 || len(w.conversions) > 0 {
			return
		}
		for _, p := range rowsWithPrefix(w.pages, o.Upload) {
			if p.row.Redundancy != o.Redundancy {
				err = brokenInvariant("conversions", "page %x asks for %d, and its object for %d", p.key, p.row.Redundancy, o.Redundancy)
			}
		}
	})
	return err
}
