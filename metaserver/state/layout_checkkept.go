package state

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// keptLayout is a replaced layout without its table. There are many, and their nodes may be
// gone, so only the length of the table is checked.
type keptLayout struct {
	// row is the layout without its table. table is the length of the removed table, in
	// bytes.
	row   *record.Layout
	table int
}

// addKeptLayout decodes a replaced layout without its table.
func (w *world) addKeptLayout(key, value []byte) error {
	if len(key) != 1+8 {
		return brokenInvariant("rows", "key %x should have %d bytes after its table's letter", key, 8)
	}
	rest, table := cutTable(value)
	row := &record.Layout{}
	w.layouts = append(w.layouts, keyed[keptLayout]{key[1:], keptLayout{row, table}})
	return decodeExactly(key, rest, row)
}

// cutTable removes the table from a layout's row and returns the table's length. The table
// must be there in canonical form: once, in its place among the fields, and not empty.
// Otherwise cutTable returns the row as it is, and the caller finds the fault when it
// decodes the row.
func cutTable(value []byte) (rest []byte, table int) {
	const number = 3
	for at := 0; at < len(value); {
		n, kind, size := protowire.ConsumeField(value[at:])
		switch {
		case size < 0 || n > number || n == number && kind != protowire.BytesType:
			return value, 0
		case n < number:
			at += size
			continue
		}
		_, _, tag := protowire.ConsumeTag(value[at:])
		body, took := protowire.ConsumeBytes(value[at+tag:])
		rest = slices.Concat(value[:at], value[at+size:])
		if next, _, m := protowire.ConsumeTag(value[at+size:]); m > 0 && next <= number || len(body) == 0 || took != protowire.SizeBytes(len(body)) || tag != protowire.SizeTag(number) {
			return value, 0
		}
		return rest, len(body)
	}
	return value, 0
}
