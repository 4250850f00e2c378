package store

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func sampleBatch() batch {
	return batch{
		number: 0x102, offset: 0x2000, highest: protocol.Version{Generation: 5, Counter: 0x608}, acks: 0x304,
		disk: protocol.ID{0xd, 0xe, 0xf},
		entries: []entry{
			{event: stored, hash: protocol.Hash{0xa1}, version: protocol.Version{Generation: 5, Counter: 0x607}, length: 5, head: []byte("hello")},
			{event: deleted, hash: protocol.Hash{0xa2}, version: protocol.Version{Generation: 5, Counter: 0x608}, length: 9},
		},
	}
}

func TestGoldenBatch(t *testing.T) {
	s := sampleBatch()
	want := "4153484a" + "0001" + "0002" + "0000000000000102" + "0000000000002000" + "00000067" +
		"00000005" + "0000000000000608" + "0000000000000304" + "0d0e0f00000000000000000000000000" + "49e90722" +
		"01" + "a100000000000000000000000000000000000000000000000000000000000000" + "00000005" + "0000000000000607" + "00000005" + "68656c6c6f" +
		"03" + "a200000000000000000000000000000000000000000000000000000000000000" + "00000005" + "0000000000000608" + "00000009"
	got := s.encode(nil)
	if content := bytes.TrimRight(got, "\x00"); len(got) != batchAlign || hex.EncodeToString(got[:len(want)/2]) != want || len(content) > len(want)/2 {
		t.Errorf("%d bytes begin with\n%x, want\n%s", len(got), content, want)
	}
	back, good := decodeBatch(append(make([]byte, 0x2000), got...), 0x2000, s.disk)
	if !good || !reflect.DeepEqual(back, s) {
		t.Errorf("decoded %+v, %v", back, good)
	}
}

// TestScanJournal: what was torn, damaged, written for another place or disk, or before the
// first batch that is needed, is not found. What stands after it is.
func TestScanJournal(t *testing.T) {
	disk := protocol.ID{7}
	var content []byte
	for number := range uint64(6) {
		size := 10
		if number == 3 {
			size = 3 * batchAlign
		}
		b := batch{number: 10 + number, offset: int64(len(content)), disk: disk, entries: []entry{{event: stored, length: int64(size), head: make([]byte, size)}}}
		content = append(content, b.encode(nil)...)
	}
	numbers := func(content []byte, disk protocol.ID, from uint64) (found []uint64) {
		for _, b := range scanJournal(content, disk, from) {
			found = append(found, b.number)
		}
		return found
	}
	damaged := bytes.Clone(content)
	damaged[3*batchAlign+batchHeadSize+entryHeadSize+2*batchAlign] ^= 1
	for _, c := range []struct {
		what    string
		content []byte
		disk    protocol.ID
		from    uint64
		want    []uint64
	}{
		{"all", content, disk, 10, []uint64{10, 11, 12, 13, 14, 15}},
		{"needed", content, disk, 13, []uint64{13, 14, 15}},
		{"another disk's", content, protocol.ID{8}, 0, nil},
		{"elsewhere", content[batchAlign:], disk, 0, nil},
		{"torn", content[:5*batchAlign], disk, 10, []uint64{10, 11, 12}},
		{"damaged", damaged, disk, 10, []uint64{10, 11, 12, 14, 15}},
		{"nothing", nil, disk, 0, nil},
	} {
		if got := numbers(c.content, c.disk, c.from); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: found %v, want %v", c.what, got, c.want)
		}
	}
}

func FuzzJournal(f *testing.F) {
	s := sampleBatch()
	s.offset = 0
	f.Add(s.encode(nil))
	f.Add(append(s.encode(nil), s.encode(nil)...))
	f.Fuzz(func(t *testing.T, in []byte) {
		for _, file := range ListJournaled(in) {
			if head := in[file.Offset-entryHeadSize : file.Offset+file.Length]; protocol.Hash(head[1:33]) != file.Hash {
				t.Fatalf("%+v follows the entry of another block", file)
			}
		}
		for _, b := range scanJournal(in, s.disk, 0) {
			again := b.encode(nil)
			if back, good := decodeBatch(append(make([]byte, b.offset), again...), b.offset, s.disk); !good || !reflect.DeepEqual(back, b) {
				t.Fatalf("%+v became %+v", b, back)
			}
		}
	})
}
