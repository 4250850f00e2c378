package protocol

import "strings"

const (
	// NullVersionID is the id of the object version that was stored while its bucket's versioning was
	// off or suspended. A name has at most one such version.
	NullVersionID = "null"
	// MaxVersionID bounds the id of an object version, in bytes. It has room for the ids of other stores.
	MaxVersionID = 128
)

// VersionIDOf returns the id of the object version that was put at log version first, as in "v1.4711".
// Without the letter, XML parsers that guess types would take the id for a number.
func VersionIDOf(first Version) string { return "v" + first.String() }

// ParseVersionID is the reverse of VersionIDOf. ok is false for any other id.
func ParseVersionID(id string) (first Version, ok bool) { return parseAfter("v", id) }

// PositionOf returns a substitute id, as in "p1.4711", for the object version that was written at log version first.
// Imported versions need it: their ids say nothing about their order, and may have been derived from another cluster's
// log.
func PositionOf(first Version) string { return "p" + first.String() }

// ParsePosition is the reverse of PositionOf. ok is false for any other id.
func ParsePosition(id string) (first Version, ok bool) { return parseAfter("p", id) }

// StableIDOf returns an id that always leads to the version that was put at log version first.
func StableIDOf(first Version, imported bool) string {
	if imported {
		return PositionOf(first)
	}
	return VersionIDOf(first)
}

func parseAfter(letter, id string) (first Version, ok bool) {
	text, ok := strings.CutPrefix(id, letter)
	if !ok {
		return Version{}, false
	}
	first, err := ParseVersion(text)
	return first, err == nil
}

// CheckVersionID returns InvalidArgument unless id is empty or could be the id of an object version.
func CheckVersionID(id string) error {
	if len(id) > MaxVersionID || strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return Errorf(InvalidArgument, "version id %s must consist of at most %d visible ASCII characters, as in v1.4711 or null", Quote(id), MaxVersionID)
	}
	return nil
}

const (
	// HidingIDPrefix begins the id of a delete marker that keeps an outdated version of a copy from being current.
	HidingIDPrefix = "hidden-"
	// ProvisionalIDPrefix begins the id of such a marker if the next imported version of its name replaces it.
	ProvisionalIDPrefix = HidingIDPrefix + "until-next-"
)

// IsProvisionalID reports whether id is that of a provisional delete marker.
func IsProvisionalID(id string) bool { return strings.HasPrefix(id, ProvisionalIDPrefix) }
