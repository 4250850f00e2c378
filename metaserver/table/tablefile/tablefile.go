// Package tablefile encrypts the files of the metadata table. The database reads and writes them, and so does the code
// that sends a snapshot, because a snapshot travels decrypted and each metaserver has its own key.
//
// A file is the header of an [atrest.Stream], and then its content under AES-256-CTR. The salt is in the file, so hard
// links and copies need nothing else. The checksums of the database find damage.
//
// Invariants:
//   - Append only: a [Writer] never stores different bytes at one offset, which would use the key stream twice.
//   - An empty file needs no space: the header is written with the first bytes.
//   - A crash may lose the header: a file whose header is short or all zeros is empty. It was never synced.
package tablefile

import (
	"bytes"
	"errors"
	"io"

	"github.com/ashlar/ashlar/internal/security/atrest"
)

// HeaderSize is by how many bytes an encrypted file is longer than its content.
const HeaderSize = atrest.StreamHeaderSize

const (
	purpose = "table file"
	// maxBuffer bounds the memory of a Writer, in bytes.
	maxBuffer = 256 << 10
)

// ContentSize returns the length of the content of a file with this many bytes. A nil key means an unencrypted file.
func ContentSize(key *atrest.Key, stored int64) int64 {
	if key == nil {
		return stored
	}
	return max(stored-HeaderSize, 0)
}

// Writer writes a new file.
type Writer struct {
	to     io.Writer
	stream *atrest.Stream
	// header is the part of the file header that is not written yet.
	header, buffer []byte
	offset         int64
}

// NewWriter returns a Writer for an empty file. key must not be nil.
func NewWriter(to io.Writer, key *atrest.Key) *Writer {
	w := &Writer{to: to}
	w.stream, w.header = key.NewStream(purpose)
	return w
}

// Write leaves p as it is. After an error, such as a full disk, it can be called again with the rest of p.
func (w *Writer) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		part := p[written:min(len(p), written+maxBuffer)]
		w.buffer = append(append(w.buffer[:0], w.header...), part...)
		content := w.buffer[len(w.header):]
		w.stream.XOR(content, content, w.offset)
		var n int
		n, err = w.to.Write(w.buffer)
		ofHeader := min(n, len(w.header))
		w.header, w.offset, written = w.header[ofHeader:], w.offset+int64(n-ofHeader), written+n-ofHeader
	}
	return written, err
}

// Reader reads the content of a file. It is safe for concurrent use.
type Reader struct {
	from io.ReaderAt
	// stream is nil if the file is empty.
	stream *atrest.Stream
}

// NewReader reads the header of a file. The error is Corrupt if that is damaged, or not for key. key must not be nil.
func NewReader(from io.ReaderAt, key *atrest.Key) (*Reader, error) {
	header := make([]byte, HeaderSize)
	n, err := from.ReadAt(header, 0)
	switch {
	case n < HeaderSize && !errors.Is(err, io.EOF):
		return nil, err
	case n < HeaderSize || bytes.Count(header, []byte{0}) == HeaderSize:
		return &Reader{}, nil
	}
	stream, err := key.OpenStream(purpose, header)
	if err != nil {
		return nil, err
	}
	return &Reader{from, stream}, nil
}

// IsEmpty reports whether the file has no header, and so no content.
func (r *Reader) IsEmpty() bool { return r.stream == nil }

// ReadAt implements io.ReaderAt.
func (r *Reader) ReadAt(p []byte, offset int64) (int, error) {
	if r.IsEmpty() {
		return 0, io.EOF
	}
	n, err := r.from.ReadAt(p, offset+HeaderSize)
	r.stream.XOR(p[:n], p[:n], offset)
	return n, err
}
