package atrest

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestPagesOpenAtAnyOffset(t *testing.T) {
	k := NewKey()
	for _, size := range []int{1, PageSize, PageSize + 1, 5 * PageSize, 7*PageSize + 9} {
		plain := counting(size)
		record := k.SealPages(nil, "block", plain[:size/3], plain[size/3:], nil)
		if len(record) != PagedSize(size) {
			t.Errorf("%d bytes are sealed in %d", size, len(record))
		}
		r := must(k.OpenPages(bytes.NewReader(record), size, "block", nil))
		for from := 0; from < size; from += PageSize/2 - 1 {
			for to := size; to > from; to -= PageSize/2 + 1 {
				got := make([]byte, to-from)
				if _, err := r.ReadAt(got, int64(from)); err != nil || !bytes.Equal(got, plain[from:to]) {
					t.Fatalf("bytes %d to %d of %d: %v", from, to, size, err)
				}
			}
		}
	}
}

func TestStoredPages(t *testing.T) {
	k, with := exampleKey(), []byte("authenticated")
	record := must(os.ReadFile("testdata/pages"))
	swapped := slices.Concat(record[:SaltSize], record[SaltSize+sealedPage:], record[SaltSize:][:sealedPage])
	_, err := k.OpenAllPages("example", swapped, with)
	wantKind(t, "swapped pages", err, protocol.Corrupt)
	_, err = k.OpenAllPages("example", slices.Clone(record), nil)
	wantKind(t, "other authenticated bytes", err, protocol.Corrupt)
	if got, err := k.OpenAllPages("example", record, with); err != nil || !bytes.Equal(got, counting(2*PageSize)) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}
