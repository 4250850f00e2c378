package atrest

import (
	"crypto/cipher"
	"encoding/binary"
	"io"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/internal/security/securerandom"
)

// A paged record is encrypted in independent pages, so that it can be read at any offset:
//
//	salt 32 bytes │ pages
//
// A page is AES-256-GCM of 16 KiB; the last one may be shorter. The nonce is the page's number. Nothing marks the last
// page, so the caller must detect truncation.
const (
	// PageSize is the number of plaintext bytes in a page of a paged record.
	PageSize = 16 << 10
	// PageOverhead is the number of bytes that encryption adds to each page.
	PageOverhead = tagSize

	sealedPage = PageSize + PageOverhead
)

// pageBuffer has room for a range of 16 KiB at any offset, so that such a range takes one read.
type pageBuffer [2 * sealedPage]byte

var pageBuffers = sync.Pool{New: func() any { return new(pageBuffer) }}

// PagedSize returns the length of a paged record with this many plaintext bytes.
func PagedSize(plain int) int { return SaltSize + plain + (plain+PageSize-1)/PageSize*PageOverhead }

// SealPages appends a paged record to dst. Its content is head followed by rest. k must not be nil.
func (k *Key) SealPages(dst []byte, purpose string, head, rest, authenticated []byte) []byte {
	salt, size := securerandom.Bytes(SaltSize), len(head)+len(rest)
	dst = append(slices.Grow(dst, PagedSize(size)), salt...)
	gcm, nonce := newGCM(k.derive(salt, "pages "+purpose)), make([]byte, nonceSize)
	for at := 0; at < size; at += PageSize {
		end := min(at+PageSize, size)
		page := rest[max(at-len(head), 0):max(end-len(head), 0)]
		if at < len(head) { // The page is assembled in dst, and encrypted in place.
			page = append(append(dst[len(dst):], head[at:min(end, len(head))]...), page...)
		}
		dst = gcm.Seal(dst, setPageNonce(nonce, at/PageSize), page, authenticated)
	}
	return dst
}

// OpenAllPages decrypts a whole paged record in place. k must not be nil. The error is Corrupt.
func (k *Key) OpenAllPages(purpose string, record, authenticated []byte) ([]byte, error) {
	if len(record) <= Overhead {
		return nil, errDamaged(purpose)
	}
	gcm, nonce := newGCM(k.derive(record[:SaltSize], "pages "+purpose)), make([]byte, nonceSize)
	plain := record[:0]
	for sealed := range slices.Chunk(record[SaltSize:], sealedPage) {
		page, err := gcm.Open(sealed[:0], setPageNonce(nonce, len(plain)/PageSize), sealed, authenticated)
		if err != nil {
			return nil, errDamaged(purpose)
		}
		plain = append(plain, page...)
	}
	return plain, nil
}

func setPageNonce(nonce []byte, page int) []byte {
	binary.BigEndian.PutUint64(nonce[nonceSize-8:], uint64(page))
	return nonce
}

// PageReader decrypts parts of a paged record.
type PageReader struct {
	record        io.ReaderAt
	size          int
	gcm           cipher.AEAD
	purpose       string
	authenticated []byte
}

// OpenPages opens a paged record with size plain bytes. k must not be nil. The errors are those of record.
func (k *Key) OpenPages(record io.ReaderAt, size int, purpose string, authenticated []byte) (*PageReader, error) {
	salt := make([]byte, SaltSize)
	if _, err := record.ReadAt(salt, 0); err != nil {
		return nil, err
	}
	return &PageReader{record, size, newGCM(k.derive(salt, "pages "+purpose)), purpose, authenticated}, nil
}

// ReadAt implements io.ReaderAt. A damaged page is Corrupt.
func (r *PageReader) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset < 0 || offset > int64(r.size) {
		return 0, io.EOF
	}
	spare, nonce := pageBuffers.Get().(*pageBuffer), make([]byte, nonceSize)
	defer pageBuffers.Put(spare)
	from, want := int(offset), min(len(p), r.size-int(offset))
	end := min(SaltSize+(from+want+PageSize-1)/PageSize*sealedPage, PagedSize(r.size))
	for n < want {
		// Most pages are read into p and decrypted there, so a large read needs no second buffer.
		room := p[n:]
		if len(room) < len(spare) {
			room = spare[:]
		}
		begin := SaltSize + (from+n)/PageSize*sealedPage
		room = room[:min(len(room)/sealedPage*sealedPage, end-begin)]
		if _, err := r.record.ReadAt(room, int64(begin)); err != nil {
			return n, err
		}
		for sealed := range slices.Chunk(room, sealedPage) {
			page, err := r.gcm.Open(sealed[:0], setPageNonce(nonce, (from+n)/PageSize), sealed, r.authenticated)
			if err != nil {
				return n, errDamaged(r.purpose)
			}
			n += copy(p[n:], page[(from+n)%PageSize:])
		}
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}
