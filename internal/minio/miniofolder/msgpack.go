package miniofolder

import (
	"cmp"
	"encoding/binary"
	"time"
)

var errMalformed = damaged("its metadata is truncated or malformed")

// decoder reads MessagePack. After the first error it returns zero values. It allocates only for values that it has read,
// never for a declared length.
type decoder struct {
	rest   []byte
	values int
	err    error
}

type valueKind int

const (
	kindNil valueKind = iota
	kindNumber
	kindBytes
	kindList
	kindMap
	kindExtension
)

func (d *decoder) require(ok bool) {
	if !ok {
		d.err = cmp.Or(d.err, errMalformed)
	}
}

func (d *decoder) take(n int64) []byte {
	d.require(n <= int64(len(d.rest)))
	if d.err != nil {
		return nil
	}
	taken := d.rest[:n]
	d.rest = d.rest[n:]
	return taken
}

func (d *decoder) bigEndian(size int64) (n int64) {
	for _, b := range d.take(size) {
		n = n<<8 | int64(b)
	}
	return n
}

// head reads the start of a value. n is a number's value, and otherwise a length. Strings count as bytes. Booleans and the
// bits of floats count as numbers.
func (d *decoder) head() (kind valueKind, n int64) {
	switch b := d.bigEndian(1); {
	case b < 0x80 || b >= 0xe0:
		return kindNumber, int64(int8(b))
	case b < 0x90:
		return kindMap, b - 0x80
	case b < 0xa0:
		return kindList, b - 0x90
	case b < 0xc0:
		return kindBytes, b - 0xa0
	case b < 0xc2:
		d.require(b == 0xc0)
		return kindNil, 0
	case b < 0xc4:
		return kindNumber, b - 0xc2
	case b < 0xc7:
		return kindBytes, d.bigEndian(1 << (b - 0xc4))
	case b < 0xca:
		return kindExtension, 1 + d.bigEndian(1<<(b-0xc7))
	case b < 0xd0:
		return kindNumber, d.bigEndian(1 << (b & 3))
	case b < 0xd4:
		unused := 64 - 8<<(b&3)
		return kindNumber, d.bigEndian(1<<(b&3)) << unused >> unused
	case b < 0xd9:
		return kindExtension, 1 + 1<<(b-0xd4)
	case b < 0xdc:
		return kindBytes, d.bigEndian(1 << (b - 0xd9))
	case b < 0xde:
		return kindList, d.bigEndian(2 << (b - 0xdc))
	default:
		return kindMap, d.bigEndian(2 << (b - 0xde))
	}
}

func (d *decoder) expect(want valueKind) int64 {
	kind, n := d.head()
	d.require(kind == want)
	if d.err != nil {
		return 0
	}
	return n
}

func (d *decoder) bytes() []byte { return d.take(d.expect(kindBytes)) }

type fields map[string]any

// value returns nil, int64, []byte, time.Time, []any or fields.
func (d *decoder) value(depth int) any {
	d.values++
	if d.values > maxValues && d.err == nil {
		d.err = tooLarge("its metadata", maxValues, "values")
	}
	d.require(depth <= maxNesting)
	switch kind, n := d.head(); kind {
	case kindNumber:
		return n
	case kindBytes:
		return d.take(n)
	case kindList:
		var list []any
		for ; n > 0 && d.err == nil; n-- {
			list = append(list, d.value(depth+1))
		}
		return list
	case kindMap:
		m := fields{}
		for ; n > 0 && d.err == nil; n-- {
			key := string(d.bytes())
			m[key] = d.value(depth + 1)
		}
		return m
	case kindExtension:
		const timeType, timeSize = 5, 13
		b := d.take(n)
		if len(b) == timeSize && b[0] == timeType {
			return time.Unix(int64(binary.BigEndian.Uint64(b[1:])), int64(binary.BigEndian.Uint32(b[9:]))).UTC()
		}
	}
	return nil
}

// as converts a decoded value. nil becomes the zero value, and another type is an error of d.
func as[T any](d *decoder, value any) T {
	converted, ok := value.(T)
	d.require(ok || value == nil)
	return converted
}

func asList[T any](d *decoder, value any) (list []T) {
	for _, element := range as[[]any](d, value) {
		list = append(list, as[T](d, element))
	}
	return list
}

// decodeVersioned decodes the map in pool.bin or .metadata.bin, which follows two 16-bit format numbers.
func decodeVersioned(name string, text []byte) (*decoder, fields) {
	d := &decoder{rest: text}
	format := d.take(4)
	if d.err == nil && string(format) != "\x01\x00\x01\x00" {
		d.err = unknownFormat("format %x of %s", format, name)
	}
	return d, as[fields](d, d.value(0))
}
