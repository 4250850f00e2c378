package state

import "github.com/ashlar/ashlar/metaserver/state/record"

// Release 0.4 stores a standby identity with all its unknown fields, byte for byte, and Identity.limit is one of them.
// To store the same bytes below feature level 5, this release must not decode that field: it may be malformed, or not
// canonical. So the field is wrapped (core_wrapfields.go).

const limitField = 800

// These are the field numbers that lead to a standby identity from a record.StandbyKey, and from a record.Entry.
var (
	identityInStandbyRow = fieldPaths{1: {4: nil}}
	identityInEntry      = fieldPaths{1: {400: {2: identityInStandbyRow}}}
)

// wrapLimits wraps the field limit in the identities to which paths lead.
func wrapLimits(message []byte, paths fieldPaths) []byte {
	return replaceAt(message, paths, func(identity []byte) []byte { return wrapFields(identity, limitField) })
}

// unwrapLimits undoes wrapLimits in a decoded row, which may be nil.
func unwrapLimits(row *record.StandbyKey) {
	if x := row.GetStandby().GetIdentity(); x != nil {
		unwrapFields(x)
	}
}

// decodeStandbyOfLevel4 decodes a row whose field limit may be malformed.
func decodeStandbyOfLevel4(value []byte, row *record.StandbyKey) error {
	row.Reset()
	err := row.UnmarshalVT(wrapLimits(value, identityInStandbyRow))
	if x := row.GetStandby().GetIdentity(); x != nil {
		x.ProtoReflect().SetUnknown(nil) // Clients could not decode the field either.
	}
	return err
}
