package miniofolder

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"hash"
	"io"
	"io/fs"

	"github.com/klauspost/compress/s2"
)

// chunkReader reads the chunks that next returns. A chunk is valid until the next call.
type chunkReader struct {
	next  func() ([]byte, error)
	chunk []byte
	err   error
}

func (r *chunkReader) Read(p []byte) (int, error) {
	for len(r.chunk) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.chunk, r.err = r.next()
	}
	n := copy(p, r.chunk)
	r.chunk = r.chunk[n:]
	return n, nil
}

// etagHash computes the MD5 in an ETag.
type etagHash struct {
	hash.Hash
	parts []byte
}

func (h *etagHash) endPart() {
	h.parts = h.Sum(h.parts)
	h.Reset()
}

func (h *etagHash) matches(s *stored) bool {
	if s.multipart {
		h.Write(h.parts)
	}
	return bytes.Equal(h.Sum(nil), s.digest)
}

type content struct {
	ctx    context.Context
	stored *stored
	// waiting has the parts that are not yet open. offset counts the stored bytes before them.
	waiting []storedPart
	offset  int64

	part  io.Reader
	files io.Closer
	left  int64
	// Releases of 2021 computed the ETag from the compressed bytes, so both forms are hashed.
	plain, packed etagHash
	err           error
}

// Read opens the content of a version that this package has returned. Damage that parity cannot repair is ErrDamaged, and
// is reported before the last byte.
func (s *Store) Read(ctx context.Context, v Version) (io.ReadCloser, error) {
	if v.Err != nil || v.Marker || v.stored == nil {
		return nil, cmp.Or(v.Err, ErrNotFound)
	}
	c := &content{ctx: ctx, stored: v.stored, waiting: v.stored.parts, plain: etagHash{Hash: md5.New()}, packed: etagHash{Hash: md5.New()}}
	if err := c.advance(); err != nil {
		return nil, errors.Join(asFailure(err), c.Close())
	}
	return c, nil
}

func (c *content) Read(p []byte) (int, error) {
	if err := cmp.Or(c.err, c.ctx.Err()); err != nil {
		return 0, err
	}
	if c.left == 0 {
		return 0, io.EOF
	}
	n, err := io.ReadFull(c.part, p[:min(int64(len(p)), c.left)])
	c.left -= int64(n)
	if err == nil {
		err = c.advance()
	}
	if err != nil {
		c.err = asFailure(err)
		return 0, c.err
	}
	return n, nil
}

// advance moves on to a part that has bytes left. After the last part it checks the ETag.
func (c *content) advance() error {
	for c.left == 0 {
		if err := c.endPart(); err != nil {
			return err
		}
		if len(c.waiting) == 0 {
			return c.checkETag()
		}
		if err := c.openPart(c.waiting[0]); err != nil {
			return err
		}
		c.waiting = c.waiting[1:]
	}
	return nil
}

func (c *content) openPart(p storedPart) error {
	s := c.stored
	if s.isFS {
		f, _, err := openFile(s.partPath(s.drives[0], p))
		if err != nil {
			return err
		}
		c.part, c.files = io.NewSectionReader(f, c.offset, p.Size), f
	} else {
		shards := newShardReader(s, p)
		c.part, c.files = shards, shards
	}
	if s.objectKey != nil {
		c.part = decrypt(s.partKey(p), c.part)
	}
	if s.compressed {
		const firstBuffer = 4 << 10
		c.part = s2.NewReader(io.TeeReader(c.part, c.packed), s2.ReaderAllocBlock(firstBuffer))
	}
	if s.digest != nil {
		c.part = io.TeeReader(c.part, c.plain)
	}
	c.offset += p.Size
	c.left = p.ActualSize
	return nil
}

func (c *content) endPart() error {
	if c.files == nil {
		return nil
	}
	_, err := io.ReadFull(c.part, make([]byte, 1))
	if !errors.Is(err, io.EOF) {
		return cmp.Or(err, damaged("its content is longer than its metadata says"))
	}
	if c.stored.multipart {
		c.plain.endPart()
		c.packed.endPart()
	}
	return c.closeFiles()
}

func (c *content) checkETag() error {
	if s := c.stored; s.digest == nil || c.plain.matches(s) || s.compressed && c.packed.matches(s) {
		return nil
	}
	return fail(ErrDamaged, "its content does not match its ETag; restore it from a backup. If MinIO ran with --no-compat, %s", importOnline)
}

func (c *content) closeFiles() error {
	files := c.files
	if files == nil {
		return nil
	}
	c.files = nil
	return files.Close()
}

func (c *content) Close() error {
	c.err = fs.ErrClosed
	return c.closeFiles()
}
