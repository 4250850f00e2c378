package s3

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"testing"
)

func TestPartTableFormat(t *testing.T) {
	const golden = "01" + "05" + "4352433332" + "02" + "80808005" + "01020304" + "04" + "01" + "05060708"
	table := &partTable{checksumOf(checksumHeader + "CRC32"), []tablePart{{1, 5 << 20, []byte{1, 2, 3, 4}}, {3, 5<<20 - 1, []byte{5, 6, 7, 8}}}}
	encoded := table.encode()
	if got := hex.EncodeToString(encoded); got != golden || !reflect.DeepEqual(decodePartTable(encoded), table) {
		t.Errorf("%s, read as %+v", got, decodePartTable(encoded))
	}
	for n := range encoded {
		if got := decodePartTable(encoded[:n]); got != nil && !reflect.DeepEqual(got.parts, table.parts[:1]) {
			t.Errorf("the first %d bytes are read as %+v", n, got)
		}
	}
	for _, wrong := range []string{"\x02\x00\x02\x02", "\x01\x01X\x02\x02", "\x01\x00\x02\x01"} {
		if got := decodePartTable([]byte(wrong)); got != nil {
			t.Errorf("%q is read as %+v", wrong, got)
		}
	}
}

func TestLargestPartTable(t *testing.T) {
	table := &partTable{algorithm: checksumOf(checksumHeader + "SHA512")}
	for i := range int64(maxParts) {
		table.parts = append(table.parts, tablePart{i + 1, i % 2 * maxPartSize, bytes.Repeat([]byte{byte(i)}, 64)})
	}
	if encoded := table.encode(); len(encoded) > maxPartTable || !reflect.DeepEqual(decodePartTable(encoded), table) {
		t.Errorf("a table of %d bytes is not read back", len(encoded))
	}
}
