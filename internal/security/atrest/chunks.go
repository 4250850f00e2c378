package atrest

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
)

// A chunked file is:
//
//	"ASHK" │ format uint16: 1 │ salt 32 bytes │ chunks
//
// A chunk is AES-256-GCM of 64 KiB. The last one is shorter, and may be empty. The nonce is the number of the
// chunk in 11 bytes, and then 1 for the last chunk and 0 for the others. So a file that is cut, extended or
// reordered is refused.
const (
	chunksMagic = "ASHK\x00\x01"
	chunkSize   = 64 << 10
)

// chunks encrypts or decrypts the chunks of one file, in order.
type chunks struct {
	gcm    cipher.AEAD
	number uint64
}

func (k *Key) chunksOf(purpose string, salt []byte) chunks {
	return chunks{gcm: newGCM(k.derive(salt, "chunks "+purpose))}
}

func (c *chunks) nextNonce(last bool) []byte {
	nonce := make([]byte, nonceSize)
	binary.BigEndian.PutUint64(nonce[3:], c.number)
	if last {
		nonce[nonceSize-1] = 1
	}
	c.number++
	return nonce
}

// NewWriter encrypts and authenticates a file of any length. The file is complete only after Close, which does not
// close w. A nil Key writes plaintext.
func (k *Key) NewWriter(w io.Writer, purpose string) io.WriteCloser {
	if k == nil {
		return plainWriter{w}
	}
	salt := securerandom.Bytes(SaltSize)
	return &chunkWriter{chunks: k.chunksOf(purpose, salt), to: w, header: append([]byte(chunksMagic), salt...), chunk: make([]byte, 0, chunkSize+tagSize)}
}

type plainWriter struct{ io.Writer }

func (plainWriter) Close() error { return nil }

type chunkWriter struct {
	chunks
	to io.Writer
	// header is nil once it is written.
	header, chunk []byte
	// err is sticky: nothing is written after an error, so no nonce is used for two different chunks.
	err error
}

func (w *chunkWriter) Write(p []byte) (n int, err error) {
	for n < len(p) && w.err == nil {
		taken := min(len(p)-n, chunkSize-len(w.chunk))
		w.chunk = append(w.chunk, p[n:n+taken]...)
		if n += taken; len(w.chunk) == chunkSize {
			w.err = w.flush(false)
		}
	}
	return n, w.err
}

func (w *chunkWriter) Close() error {
	if w.err != nil {
		return w.err
	}
	if w.err = w.flush(true); w.err != nil {
		return w.err
	}
	w.err = fs.ErrClosed
	return nil
}

func (w *chunkWriter) flush(last bool) error {
	if w.header != nil {
		if _, err := w.to.Write(w.header); err != nil {
			return err
		}
		w.header = nil
	}
	_, err := w.to.Write(w.gcm.Seal(w.chunk[:0], w.nextNonce(last), w.chunk, nil))
	w.chunk = w.chunk[:0]
	return err
}

// NewReader reads what NewWriter wrote. It returns only authenticated bytes, and io.EOF only at the true end.
// Damage is Corrupt. A nil Key returns r.
func (k *Key) NewReader(r io.Reader, purpose string) io.Reader {
	if k == nil {
		return r
	}
	return &chunkReader{key: k, purpose: purpose, from: r, buffer: make([]byte, chunkSize+tagSize)}
}

type chunkReader struct {
	chunks
	key            *Key
	purpose        string
	from           io.Reader
	buffer, unread []byte
	// err is returned after the unread bytes.
	err error
}

func (r *chunkReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 && r.err == nil {
		r.unread, r.err = r.readChunk()
	}
	if len(r.unread) == 0 {
		return 0, r.err
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// readChunk returns io.EOF with the last chunk.
func (r *chunkReader) readChunk() ([]byte, error) {
	if r.gcm == nil {
		header, err := r.fill(r.buffer[:len(chunksMagic)+SaltSize])
		if err != nil {
			return nil, err
		}
		if len(header) < len(chunksMagic)+SaltSize || string(header[:len(chunksMagic)]) != chunksMagic {
			return nil, errDamaged(r.purpose)
		}
		r.chunks = r.key.chunksOf(r.purpose, header[len(chunksMagic):])
	}
	sealed, err := r.fill(r.buffer)
	if err != nil {
		return nil, err
	}
	last := len(sealed) < len(r.buffer)
	plain, err := r.gcm.Open(sealed[:0], r.nextNonce(last), sealed, nil)
	switch {
	case err != nil:
		return nil, protocol.Errorf(protocol.Corrupt, "cannot decrypt the %s after %d bytes: it is truncated or damaged, or was encrypted with another key",
			r.purpose, (r.number-1)*chunkSize)
	case last:
		return plain, io.EOF
	}
	return plain, nil
}

// fill reads until buffer is full or the file ends.
func (r *chunkReader) fill(buffer []byte) ([]byte, error) {
	n, err := io.ReadFull(r.from, buffer)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return buffer[:n], err
}
