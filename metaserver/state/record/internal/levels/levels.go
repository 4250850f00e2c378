// Package levels knows which fields of the log's commands each released feature level has, and removes all others from
// an encoded entry.
//
// The table of a level describes a release, so it never changes: a new field or command does not belong in it. Each is
// written as its difference from the level before, and testdata has them whole.
package levels

import (
	"encoding/binary"
	"maps"

	"github.com/planetscale/vtprotobuf/protohelpers"
	"google.golang.org/protobuf/encoding/protowire"
)

// released has the commands of each level, from level 1 on.
var released = []fields{bodies1, bodies2, bodies3, bodies4, bodies5, bodies6, bodies7, bodies8, bodies9, bodies10}

// entries has the fields of an entry at each level, from level 1 on.
var entries = describeEntries()

// A newer release may be the leader while the cluster is at a lower feature level, and propose commands that this
// level lacks. These are refused, but an even newer field in them must not make the whole entry undecodable. So
// each level also filters the commands of later levels.
func describeEntries() []fields {
	all, bodies := make([]fields, len(released)), fields{}
	for i := len(released) - 1; i >= 0; i-- {
		maps.Copy(bodies, released[i])
		all[i] = fields{1: maps.Clone(bodies)}
	}
	return all
}

// RemoveUnknown returns an encoded entry without the fields that the release of the given level does not know in its
// commands. It does not change entry.
func RemoveUnknown(entry []byte, level uint32) []byte {
	if level > uint32(len(entries)) {
		return entry
	}
	entry, _ = removeFields(entry, entries[max(level, 1)-1], 2)
	return entry
}

// fields maps each field number of a protobuf message to the fields of its nested message, or to nil if the field is
// not a message or is not filtered.
type fields map[int32]fields

// with returns f with more fields, at any depth. A nil in changes ends the filtering of that field.
func (f fields) with(changes fields) fields {
	out := maps.Clone(f)
	for number, inner := range changes {
		if inner != nil && f[number] != nil {
			inner = f[number].with(inner)
		}
		out[number] = inner
	}
	return out
}

// removeFields strips from an encoded message all fields that are not in known, and reports whether it removed any.
// spared is the number of outer nesting levels that keep all their fields. Malformed bytes are left in place, so that
// the decoder rejects them.
//
// It reads as the generated decoder does, which accepts more than protowire: the decoder cuts a field
// number to 32 bits, and a group may end with another number than it began with.
func removeFields(message []byte, known fields, spared int) (out []byte, changed bool) {
	copied := 0 // message[:copied] is dealt with in out
	for at := 0; at < len(message); {
		size, err := protohelpers.Skip(message[at:])
		if err != nil || size > len(message)-at {
			break
		}
		tag, rest := cutVarint(message[at : at+size])
		inner, isKnown := known[int32(tag>>3)]
		switch {
		case !isKnown && spared <= 0:
			out, copied = append(out, message[copied:at]...), at+size
		case inner != nil && protowire.Type(tag&7) == protowire.BytesType:
			_, value := cutVarint(rest)
			if value, changed := removeFields(value, inner, spared-1); changed {
				out, copied = append(out, message[copied:at]...), at+size
				out = protowire.AppendBytes(binary.AppendUvarint(out, tag), value)
			}
		}
		at += size
	}
	if copied == 0 {
		return message, false
	}
	return append(out, message[copied:]...), true
}

// cutVarint reads a varint that Skip has accepted. Like the generated decoder, it drops bits above
// the 64th.
func cutVarint(b []byte) (value uint64, rest []byte) {
	for i := 0; ; i++ {
		value |= uint64(b[i]&0x7f) << (7 * i)
		if b[i] < 0x80 {
			return value, b[i+1:]
		}
	}
}
