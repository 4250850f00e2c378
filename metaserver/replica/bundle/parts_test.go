package bundle

import (
	"bytes"
	"encoding/hex"
	"maps"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

// writeParts returns the head, the tables and the tail of a stream of format 3.
func writeParts(t *testing.T, files map[string]string) (all [][]byte) {
	t.Helper()
	h := header
	h.Level = PartsLevel
	parts, err := Folder{Dir: makeFolder(t, files)}.Split(h)
	var b bytes.Buffer
	take := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, bytes.Clone(b.Bytes()))
		b.Reset()
	}
	if err != nil {
		t.Fatal(err)
	}
	take(parts.WriteHead(&b))
	var sums []protocol.Hash
	for i := range parts.Tables() {
		sum, err := parts.WriteTable(&b, i)
		take(err)
		sums = append(sums, sum)
	}
	take(parts.WriteTail(&b, sums))
	return all
}

var partFiles = map[string]string{"000002.log": "l", "000004.sst": "four", "000005.sst": "five", "MANIFEST-000001": "m"}

func TestPartsThereAndBack(t *testing.T) {
	for _, files := range []map[string]string{partFiles, {"000002.log": "l"}} {
		dir := t.TempDir()
		if _, err := (Folder{Dir: dir}).Unpack(bytes.NewReader(slices.Concat(writeParts(t, files)...)), acceptAny); err != nil {
			t.Fatal(err)
		}
		if got := readFolder(t, dir); !maps.Equal(got, files) {
			t.Errorf("%v, not %v", got, files)
		}
	}
}

// TestPartsBytes builds the stream as formats.md describes it.
func TestPartsBytes(t *testing.T) {
	parts := writeParts(t, map[string]string{"1.log": "l", "2.sst": "t"})
	if got := hex.EncodeToString(parts[0][:8]); got != "41534853"+"0003"+"0007" {
		t.Errorf("the header begins with %s", got)
	}
	table, log := []byte("\x00\x05\x00\x00\x00\x00\x00\x00\x00\x012.sstt"), []byte("\x00\x05\x00\x00\x00\x00\x00\x00\x00\x011.logl")
	ofTable, ofLog := protocol.HashOf(table), protocol.HashOf(log)
	ofAll := protocol.HashOf(slices.Concat(parts[0], ofTable[:], ofLog[:], []byte("ASHE")))
	if want := slices.Concat(table, ofTable[:], log, ofLog[:], []byte("ASHE"), ofAll[:]); !bytes.Equal(slices.Concat(parts[1:]...), want) {
		t.Errorf("%x, not %x", parts[1:], want)
	}
}

func TestDamagedPartsAreRefused(t *testing.T) {
	refuses := func(what string, stream []byte) {
		t.Helper()
		if _, _, _, err := Verify(bytes.NewReader(stream)); protocol.KindOf(err) != protocol.Corrupt {
			t.Errorf("%s: %v", what, err)
		}
	}
	parts := writeParts(t, partFiles)
	for i := range slices.Concat(parts...) {
		stream := slices.Concat(parts...)
		refuses("a cut", stream[:i])
		stream[i] ^= 1
		refuses("a flipped bit", stream)
	}
	other := maps.Clone(partFiles)
	other["000004.sst"] = "FOUR"
	refuses("another table of the same name and size", slices.Concat(parts[0], writeParts(t, other)[1], parts[2], parts[3]))
	refuses("tables out of order", slices.Concat(parts[0], parts[2], parts[1], parts[3]))
}

func TestPartsWaitForTheirLevel(t *testing.T) {
	h := header
	h.Level = PartsLevel - 1
	if _, err := (Folder{Dir: t.TempDir()}).Split(h); protocol.KindOf(err) != protocol.Unsupported {
		t.Error(err)
	}
}
