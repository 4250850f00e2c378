package state

import (
	"bytes"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Release 0.9 stores the grants of a key with their unknown fields, byte for byte, and a tenant can send it any bytes in
// the fields that Grant has got since. This release would refuse such bytes, or store others. So it decodes those fields
// only in a grant that it would encode in the same way, and else keeps them as unknown ones
// (core_wrapfields.go). Such a grant allows no more without them.

const isPlaceField, isStarredField = 1330, 1331

// These are the field numbers that lead to the grants of keys.
var (
	grantsInKeyRow     = fieldPaths{2: nil}
	grantsInStandbyRow = fieldPaths{1: {1: {3: nil}}}
	grantsInEntry      = fieldPaths{1: {65: {3: nil}, 130: {3: nil}, 400: {2: grantsInStandbyRow}}}
)

func wrapIrregularGrants(message []byte, paths fieldPaths) []byte {
	return replaceAt(message, paths, func(grant []byte) []byte {
		wrapped := wrapFields(grant, isPlaceField, isStarredField)
		if bytes.Equal(wrapped, grant) || isCanonicalGrant(grant) {
			return grant
		}
		return wrapped
	})
}

func isCanonicalGrant(encoded []byte) bool {
	var g pb.Grant
	if g.UnmarshalVT(encoded) != nil || len(g.ProtoReflect().GetUnknown()) > 0 {
		return false
	}
	again, err := g.MarshalVT()
	return err == nil && bytes.Equal(again, encoded)
}

func unwrapGrants(grants []*pb.Grant) {
	for _, g := range grants {
		unwrapFields(g)
	}
}

func unwrapGrantsOfCommand(c *record.Command) {
	unwrapGrants(c.GetPutKey().GetGrants())
	unwrapGrants(c.GetImportKey().GetGrants())
	unwrapGrants(c.GetPutStandbyKey().GetRow().GetStandby().GetKey().GetGrants())
}

func decodeKeyRow(value []byte, row *record.Key) error {
	err := row.UnmarshalVT(wrapIrregularGrants(value, grantsInKeyRow))
	unwrapGrants(row.Grants)
	return err
}

func decodeStandbyRow(value []byte, row *record.StandbyKey) error {
	value = wrapIrregularGrants(value, grantsInStandbyRow)
	err := row.UnmarshalVT(value)
	if err != nil {
		err = decodeStandbyOfLevel4(value, row)
	}
	unwrapGrants(row.GetStandby().GetKey().GetGrants())
	return err
}
