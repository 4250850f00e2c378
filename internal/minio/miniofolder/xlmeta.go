package miniofolder

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
)

const (
	metaFile       = "xl.meta"
	nullID         = "null"
	internalPrefix = "x-minio-internal-"
)

var errLegacy = unknownFormat("objects that MinIO wrote before mid-2020 (xl.json)")

// record is what one drive says about one version.
type record struct {
	id, dataFolder string
	modified       int64
	marker         bool
	coding         coding
	parts          []storedPart
	// The keys of user and system are in lower case. Those of system lack internalPrefix.
	user, system map[string]string
	inline       span
}

type coding struct {
	data, parity, blockSize int64
	// shards has the shard of each position in the set, counted from 1. The field EcIndex is not used, because it is wrong
	// after an object was copied onto itself.
	shards []int64
}

type storedPart struct {
	Number int64
	// Size counts the stored bytes, and ActualSize those of the content.
	Size, ActualSize int64
}

// span is a range of bytes in a file.
type span struct{ start, size int64 }

// metaParser parses the xl.meta of one object on several drives. They usually have the same metadata, which is decoded once.
type metaParser struct {
	metadata []byte
	records  []record
	// forms counts the metadata that were decoded.
	forms int
}

// isRepeated compares metadata with the last one, except for the value of EcIndex, which differs by drive and is not used.
func (p *metaParser) isRepeated(metadata []byte) bool {
	if len(metadata) != len(p.metadata) || p.forms == 0 {
		return false
	}
	for i, b := range metadata {
		if b == p.metadata[i] {
			continue
		}
		if max(b, p.metadata[i]) > maxSetSize || !bytes.HasSuffix(metadata[:i], []byte("\xa7EcIndex")) {
			return false
		}
	}
	return true
}

// parse returns the versions of an xl.meta. It locates their inline data, but does not read it.
//
//	"XL2 " | major, minor | bytes(metadata) | checksum | 1 | map of id to bytes(inline data)
//
// Format 1.1 has no checksum. Format 1.0 has only the metadata, without a length.
func (p *metaParser) parse(file io.ReaderAt, size int64) ([]record, error) {
	w := window{file: file, size: size}
	w.moveTo(0, usualMeta)
	w.require(string(w.take(4)) == "XL2 ")
	format := w.take(4)
	if w.err != nil {
		return nil, w.err
	}
	minor := slices.Index([]string{"1   ", "\x01\x00\x01\x00", "\x01\x00\x02\x00", "\x01\x00\x03\x00"}, string(format))
	if minor < 0 {
		return nil, unknownFormat("format %d.%d of xl.meta", binary.LittleEndian.Uint16(format), binary.LittleEndian.Uint16(format[2:]))
	}
	length := size - w.offset()
	if minor > 0 {
		length = w.expect(kindBytes)
	}
	if length > maxMetadata && length <= size {
		return nil, tooLarge("its metadata", maxMetadata, "bytes")
	}
	w.require(length <= size)
	w.moveTo(w.offset(), length+headRoom)
	metadata := w.take(length)
	if minor >= 2 && uint32(w.expect(kindNumber)) != uint32(xxhash.Sum64(metadata)) {
		return nil, cmp.Or(w.err, damaged("its metadata does not match its checksum"))
	}
	if w.err != nil {
		return nil, w.err
	}
	parse := parseVersionMap
	if minor == 3 {
		parse = parseVersionList
	}
	if !p.isRepeated(metadata) {
		records, err := parse(&decoder{rest: metadata})
		if err != nil {
			return nil, err
		}
		*p = metaParser{metadata, records, p.forms + 1}
	}
	records := slices.Clone(p.records)
	w.locateInline(records)
	return records, nil
}

// headRoom is enough for all that precedes the metadata, or an entry of inline data.
// usualMeta is enough for the metadata of one version.
const headRoom, usualMeta = 64, 1 << 10

// window decodes a range of a file.
type window struct {
	decoder
	file      io.ReaderAt
	size, end int64
}

func (w *window) offset() int64 { return w.end - int64(len(w.rest)) }

func (w *window) moveTo(start, length int64) {
	w.require(start <= w.size)
	if w.err != nil {
		return
	}
	length = min(length, w.size-start)
	if skip := start - w.offset(); skip >= 0 && start+length <= w.end {
		w.rest = w.rest[skip:]
		return
	}
	buffer := make([]byte, length)
	n, err := w.file.ReadAt(buffer, start)
	if !errors.Is(err, io.EOF) {
		w.err = err
	}
	w.rest, w.end = buffer[:n], start+int64(n)
}

// locateInline stops at damage. The versions that it has not reached then lack this drive's shard.
func (w *window) locateInline(records []record) {
	byID := make(map[string]*record, len(records))
	for i := range records {
		byID[records[i].id] = &records[i]
	}
	w.require(w.bigEndian(1) == 1)
	for left := min(w.expect(kindMap), maxValues); left > 0 && w.err == nil; left-- {
		r := byID[string(w.bytes())]
		size := w.expect(kindBytes)
		if r != nil {
			r.inline = span{w.offset(), size}
		}
		w.moveTo(w.offset()+size, headRoom)
	}
}

func parseVersionMap(d *decoder) (records []record, err error) {
	versions, found := as[fields](d, d.value(0))["Versions"]
	d.require(found)
	for _, body := range asList[fields](d, versions) {
		if d.err == nil {
			records = appendRecord(records, d, body)
		}
	}
	slices.Reverse(records) // Format 1.3 has the newest first.
	return records, d.err
}

func parseVersionList(d *decoder) (records []record, err error) {
	const newestFormat = 3
	headerFormat := d.expect(kindNumber)
	bodyFormat := d.expect(kindNumber)
	if max(headerFormat, bodyFormat) > newestFormat {
		return nil, unknownFormat("versions in format %d/%d", headerFormat, bodyFormat)
	}
	for left := d.expect(kindNumber); left > 0 && d.err == nil; left-- {
		d.bytes() // The header repeats fields of the body.
		body := &decoder{rest: d.bytes()}
		records = appendRecord(records, body, as[fields](body, body.value(0)))
		d.err = cmp.Or(d.err, body.err)
	}
	return records, d.err
}

func appendRecord(records []record, d *decoder, body fields) []record {
	const object, marker, legacy = 1, 2, 3
	r := record{user: map[string]string{}, system: map[string]string{}}
	var f fields
	switch kind := as[int64](d, body["Type"]); kind {
	case object:
		f = as[fields](d, body["V2Obj"])
		r.dataFolder = parseID(d, f["DDir"])
		r.coding = parseCoding(d, f)
		r.parts = parseParts(d, f)
	case marker:
		f = as[fields](d, body["DelObj"])
		r.marker = true
	case legacy:
		d.err = cmp.Or(d.err, errLegacy)
	default:
		d.err = cmp.Or(d.err, unknownFormat("versions of type %d", kind))
	}
	r.id = parseID(d, f["ID"])
	r.modified = as[int64](d, f["MTime"])
	r.setMetadata(parseTexts(d, f["MetaUsr"]))
	for key, value := range parseTexts(d, f["MetaSys"]) {
		r.system[strings.TrimPrefix(strings.ToLower(key), internalPrefix)] = value
	}
	// A free version only reminds MinIO to delete content in a remote tier. Clients never see it.
	if r.marker && r.has("free-version") {
		return records
	}
	return append(records, r)
}

func (r *record) has(systemKey string) bool {
	_, found := r.system[systemKey]
	return found
}

// setMetadata goes in order, so that all drives agree if a key occurs in two spellings. Lower case wins.
func (r *record) setMetadata(metadata map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(metadata)) {
		if name, internal := strings.CutPrefix(strings.ToLower(key), internalPrefix); internal {
			r.system[name] = metadata[key]
		} else {
			r.user[name] = metadata[key]
		}
	}
}

func parseTexts(d *decoder, value any) map[string]string {
	texts := map[string]string{}
	for key, text := range as[fields](d, value) {
		texts[key] = string(as[[]byte](d, text))
	}
	return texts
}

func parseID(d *decoder, value any) string {
	b := as[[]byte](d, value)
	d.require(len(b) == 16)
	if d.err != nil || [16]byte(b) == [16]byte{} {
		return nullID
	}
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func parseCoding(d *decoder, f fields) coding {
	if code, hash := as[int64](d, f["EcAlgo"]), as[int64](d, f["CSumAlgo"]); code != 1 || hash != 1 {
		d.err = cmp.Or(d.err, unknownFormat("erasure code %d with checksum %d", code, hash))
	}
	c := coding{as[int64](d, f["EcM"]), as[int64](d, f["EcN"]), as[int64](d, f["EcBSize"]), asList[int64](d, f["EcDist"])}
	d.require(c.data > 0 && c.parity >= 0 && c.parity <= c.data && c.data+c.parity == int64(len(c.shards)) && len(c.shards) <= maxSetSize)
	d.require(c.blockSize > 0 && c.blockSize <= maxBlock)
	for i, shard := range slices.Sorted(slices.Values(c.shards)) {
		d.require(shard == int64(i+1))
	}
	return c
}

func parseParts(d *decoder, f fields) (parts []storedPart) {
	numbers, sizes, actual := asList[int64](d, f["PartNums"]), asList[int64](d, f["PartSizes"]), asList[int64](d, f["PartASizes"])
	if actual == nil {
		actual = sizes
	}
	d.require(len(sizes) == len(numbers) && len(actual) == len(numbers))
	if d.err != nil {
		return nil
	}
	for i, number := range numbers {
		parts = append(parts, storedPart{number, sizes[i], actual[i]})
	}
	d.require(partsFit(parts, as[int64](d, f["Size"])))
	return parts
}

// partsFit reports whether the parts are within the limits, and add up to size.
func partsFit(parts []storedPart, size int64) bool {
	for _, p := range parts {
		if p.Size < 0 || p.Size > maxPartSize {
			return false
		}
		size -= p.Size
	}
	return size == 0 && len(parts) <= maxParts
}
