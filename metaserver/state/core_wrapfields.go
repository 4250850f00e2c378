package state

import (
	"bytes"
	"slices"

	"github.com/planetscale/vtprotobuf/protohelpers"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// A field that must keep its bytes, as in a release that does not know it, is wrapped in an unknown field before
// decoding, and unwrapped afterwards.

// wrapperField is reserved by protobuf, so no message will ever define it.
const wrapperField = protowire.FirstReservedNumber

// fieldPaths is a tree of field numbers, whose leaves are nested messages.
type fieldPaths map[protowire.Number]fieldPaths

// replaceAt replaces the messages to which paths lead. It returns message itself if none changes.
func replaceAt(message []byte, paths fieldPaths, replace func([]byte) []byte) []byte {
	if len(paths) == 0 {
		return replace(message)
	}
	return replaceFields(message, func(number protowire.Number, _, value []byte) []byte {
		below, isOnPath := paths[number]
		if !isOnPath {
			return nil
		}
		if next := replaceAt(value, below, replace); !bytes.Equal(next, value) {
			return encodeBytesField(number, next)
		}
		return nil
	})
}

// wrapFields wraps the fields with these numbers, and those that look like a wrapper.
func wrapFields(message []byte, numbers ...protowire.Number) []byte {
	return replaceFields(message, func(number protowire.Number, field, _ []byte) []byte {
		if number == wrapperField || slices.Contains(numbers, number) {
			return encodeBytesField(wrapperField, field)
		}
		return nil
	})
}

// unwrapFields turns the wrapped fields of a decoded message into unknown ones.
func unwrapFields(m proto.Message) {
	m.ProtoReflect().SetUnknown(replaceFields(m.ProtoReflect().GetUnknown(), func(number protowire.Number, _, value []byte) []byte {
		if number == wrapperField {
			return value
		}
		return nil
	}))
}

func encodeBytesField(number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
}

// replaceFields replaces each field of an encoded message for which replace does not return nil. value is nil unless the
// field is length-delimited. It parses as the generated decoder does, which accepts more than protowire, and leaves
// malformed bytes in place.
func replaceFields(message []byte, replace func(number protowire.Number, field, value []byte) []byte) (out []byte) {
	copied := 0
	for at := 0; at < len(message); {
		size, err := protohelpers.Skip(message[at:])
		if err != nil || size > len(message)-at {
			break
		}
		var value []byte
		tag, rest := cutVarint(message[at : at+size])
		if protowire.Type(tag&7) == protowire.BytesType {
			_, value = cutVarint(rest)
		}
		if next := replace(protowire.Number(tag>>3), message[at:at+size], value); next != nil {
			out, copied = append(append(out, message[copied:at]...), next...), at+size
		}
		at += size
	}
	if copied == 0 {
		return message
	}
	return append(out, message[copied:]...)
}

// cutVarint reads a varint that Skip has accepted.
func cutVarint(b []byte) (value uint64, rest []byte) {
	for i := 0; ; i++ {
		value |= uint64(b[i]&0x7f) << (7 * i)
		if b[i] < 0x80 {
			return value, b[i+1:]
		}
	}
}
