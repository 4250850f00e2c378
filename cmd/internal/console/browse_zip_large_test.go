//go:build scenarios

package console_test

import (
	"archive/zip"
	"bufio"
	"io"
	"net/http"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
)

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// TestZipAbove4GiB needs ZIP64 for the size of one entry, and for the offset of the next.
func TestZipAbove4GiB(t *testing.T) {
	tier.Need(t, tier.Release)
	const size = 1<<32 + 1
	s := openSite(t, "docs", client.BucketChange{})
	_, err := s.Client.Put(t.Context(), "docs", "a", io.LimitReader(zeros{}, size))
	must(t, err)
	s.put("b", "last")
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL+s.url("/zip", "item", "folder:"), nil)
	must(t, err)
	r.Header = s.Header.Clone()
	resp, err := s.HTTP.Do(r)
	must(t, err)
	defer resp.Body.Close()
	file := &sparseFile{pages: map[int64][sparsePage]byte{}}
	must(t, file.fill(bufio.NewReaderSize(resp.Body, 1<<20)))
	archive, err := zip.NewReader(file, file.size)
	must(t, err)
	for name, want := range map[string]int64{"a": size, "b": 4} {
		entry, err := archive.Open(name)
		must(t, err)
		if n, err := io.Copy(io.Discard, entry); n != want || err != nil { // The reader verifies the checksum.
			t.Errorf("%s has %d bytes, not %d: %v", name, n, want, err)
		}
	}
}

const sparsePage = 512

// sparseFile stores only the pages that are not all zero.
type sparseFile struct {
	pages map[int64][sparsePage]byte
	size  int64
}

func (f *sparseFile) fill(r *bufio.Reader) error {
	for {
		var page [sparsePage]byte
		next, err := r.Peek(sparsePage)
		if copy(page[:], next); page != [sparsePage]byte{} {
			f.pages[f.size/sparsePage] = page
		}
		n, _ := r.Discard(len(next))
		if f.size += int64(n); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (f *sparseFile) ReadAt(p []byte, at int64) (n int, _ error) {
	for n < len(p) {
		page := f.pages[(at+int64(n))/sparsePage]
		n += copy(p[n:], page[(at+int64(n))%sparsePage:])
	}
	return n, nil
}
