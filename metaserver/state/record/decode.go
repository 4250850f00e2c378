package record

import (
	"encoding/binary"
	"maps"

	"github.com/planetscale/vtprotobuf/protohelpers"
	"google.golang.org/protobuf/encoding/protowire"
)

// UnmarshalAtLevel decodes a log entry as the release that introduced the given feature level would: in that release's
// commands, it ignores every field that the release does not know.
//
// An older release copies unknown fields from a request into the log unchecked. Their field numbers may have been
// assigned since, so UnmarshalVT would use them, or fail on them. The fields of Command itself, and commands that no
// earlier release has, are kept: only a leader that knows them writes them.
func (e *Entry) UnmarshalAtLevel(data []byte, level uint32) error {
	switch {
	case level <= 1:
		data, _ = removeFields(data, entry1, 2)
	case level == 2:
		data, _ = removeFields(data, entry2, 2)
	case level == 3:
		data, _ = removeFields(data, entry3, 2)
	case level == 4:
		data, _ = removeFields(data, entry4, 2)
	case level == 5:
		data, _ = removeFields(data, entry5, 2)
	case level == 6:
		data, _ = removeFields(data, entry6, 2)
	}
	return e.UnmarshalVT(data)
}

var (
	// A newer release may be the leader while the cluster is at a lower feature level, and propose commands that this
	// level lacks. These are refused, but an even newer field in them must not make the whole entry undecodable. So
	// each level also filters the commands of later levels.
	entry1 = fields{1: overlay(entry2[1], bodies1)}
	entry2 = fields{1: overlay(entry3[1], bodies2)}
	entry3 = fields{1: overlay(entry4[1], bodies3)}
	entry4 = fields{1: overlay(entry5[1], bodies4)}
	entry5 = fields{1: overlay(entry6[1], bodies5)}
	entry6 = fields{1: bodies6}
)

// overlay merges two field sets. If both have the same field number, top wins.
func overlay(bottom, top fields) fields {
	out := maps.Clone(bottom)
	maps.Copy(out, top)
	return out
}

// fields maps each field number of a protobuf message to the fields of its nested message, or to nil if the field is
// not a message.
type fields map[int32]fields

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
