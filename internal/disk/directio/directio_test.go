package directio

import (
	"bytes"
	"testing"
)

func TestPlace(t *testing.T) {
	all := make([]byte, 4*PageSize)
	for _, begin := range []int{0, 1, PageSize - 1} {
		for _, offset := range []int{0, 76, PageSize, 2*PageSize + 220} {
			buf := all[begin:][: 0 : 3*PageSize]
			placed := Place(buf, offset)
			nextPage := PageSize - offset%PageSize
			if len(placed) != 0 || cap(placed) != 2*PageSize || !IsAligned(placed[nextPage:nextPage+1]) {
				t.Errorf("from %d, for offset %d: length %d, capacity %d, address %p", begin, offset, len(placed), cap(placed), placed)
			}
		}
	}
}

func TestClone(t *testing.T) {
	for _, size := range []int{1, PageSize, 100_000, 120_000} {
		content := bytes.Repeat([]byte{byte(size / 7)}, size)
		aligned, release := Clone(content)
		if !IsAligned(aligned) || !bytes.Equal(aligned, content) {
			t.Errorf("the copy of %d bytes has %d, at %p", size, len(aligned), aligned)
		}
		release()
	}
}
