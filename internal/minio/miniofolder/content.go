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
	"slices"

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
	// digest is the MD5 that the content must have, or nil.
	digest []byte
	// isServing is set by ReadFrom.
	isServing bool
	// Releases of 2021 computed the ETag from the compressed bytes, so both forms are hashed.
	plain, packed etagHash
	err           error
}

// Read opens the content of a version that this package has returned. Damage that parity cannot repair is ErrDamaged, and
// is reported before the last byte.
func (s *Store) Read(ctx context.Context, v Version) (io.ReadCloser, error) {
	return openContent(ctx, v, 0, false)
}

// ReadFrom is Read for serving a client, from an offset within the content. In place of the ETag it relies on the checksum of
// each shard, and on any parity of each part's first block. FS mode has neither, so there a read from the start checks the ETag.
func (s *Store) ReadFrom(ctx context.Context, v Version, offset int64) (io.ReadCloser, error) {
	if v.Err == nil && v.stored != nil && v.stored.hasDoubtfulInline() {
		if err := s.Check(ctx, v); err != nil {
			return nil, err
		}
	}
	return openContent(ctx, v, offset, true)
}

// hasDoubtfulInline reports whether a read may get inline data that the version does not claim. If that is left over from an
// earlier object, its checksums and its parity pass, and only the ETag reveals it.
func (s *stored) hasDoubtfulInline() bool {
	return !s.has("inline-data") && slices.ContainsFunc(s.inlines, s.fitsInline)
}

func (s *stored) fitsInline(inline span) bool {
	return len(s.parts) == 1 && inline.size == s.coding.framedSize(s.parts[0].Size)
}

// Check reads a version as Read does, and discards the content. A delete marker has none.
func (s *Store) Check(ctx context.Context, v Version) error {
	if v.Marker {
		return v.Err
	}
	content, err := s.Read(ctx, v)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.Copy(io.Discard, content)
	return err
}

func openContent(ctx context.Context, v Version, offset int64, isServing bool) (io.ReadCloser, error) {
	if v.Err != nil || v.Marker || v.stored == nil {
		return nil, cmp.Or(v.Err, ErrNotFound)
	}
	c := &content{ctx: ctx, stored: v.stored, waiting: v.stored.parts, plain: etagHash{Hash: md5.New()}, packed: etagHash{Hash: md5.New()}}
	c.isServing = isServing
	if !isServing || v.stored.isFS && offset == 0 {
		c.digest = v.stored.digest
	}
	for offset > 0 && len(c.waiting) > 0 && offset >= c.waiting[0].ActualSize {
		offset -= c.waiting[0].ActualSize
		c.offset += c.waiting[0].Size
		c.waiting = c.waiting[1:]
	}
	if err := c.advance(offset); err != nil {
		return nil, errors.Join(cmp.Or(ctx.Err(), asFailure(err)), c.Close())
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
		err = c.advance(0)
	}
	if err != nil {
		c.err = asFailure(err)
		return 0, c.err
	}
	return n, nil
}

// advance moves on to a part that has bytes left, without its first skip bytes. After the last part it checks the ETag.
func (c *content) advance(skip int64) error {
	for c.left == 0 {
		if err := c.endPart(); err != nil {
			return err
		}
		if len(c.waiting) == 0 {
			return c.checkETag()
		}
		if err := c.openPart(c.waiting[0], skip); err != nil {
			return err
		}
		c.waiting = c.waiting[1:]
	}
	return nil
}

// openPart opens a part at an offset of its content. Blocks and encrypted packages have fixed sizes, and are sought. Compressed
// content is read from its start.
func (c *content) openPart(p storedPart, offset int64) error {
	s := c.stored
	start, packages := offset, offset/packagePayload
	switch {
	case s.compressed:
		start, packages = 0, 0
	case s.objectKey != nil:
		start = packages * (packagePayload + packageOverhead)
	}
	err := c.openStored(p, start)
	if err != nil {
		return err
	}
	if s.objectKey != nil && p.Size > 0 { // Empty content has no package.
		c.part, err = decrypt(s.partKey(p), c.part, uint32(packages))
		if err != nil {
			return err
		}
	}
	switch {
	case s.compressed:
		err = c.decompress(offset)
	case s.objectKey != nil:
		_, err = io.CopyN(io.Discard, c.part, offset%packagePayload)
	}
	if c.digest != nil {
		c.part = io.TeeReader(c.part, c.plain)
	}
	c.offset += p.Size
	c.left = p.ActualSize - offset
	return err
}

// openStored opens the bytes of a part as MinIO has stored them, from start on.
func (c *content) openStored(p storedPart, start int64) error {
	s := c.stored
	if s.isFS {
		f, _, err := openFile(s.partPath(s.drives[0], p))
		if err == nil {
			c.part, c.files = io.NewSectionReader(f, c.offset+start, p.Size-start), f
		}
		return err
	}
	shards := newShardReader(s, p)
	shards.done = start - start%s.coding.blockSize
	shards.checksOrder = c.isServing
	c.part, c.files = shards, shards
	_, err := io.CopyN(io.Discard, shards, start-shards.done)
	return err
}

func (c *content) decompress(offset int64) error {
	const firstBuffer, skipStep = 4 << 10, 16 << 20
	if c.digest != nil {
		c.part = io.TeeReader(c.part, c.packed)
	}
	stream := s2.NewReader(c.part, s2.ReaderAllocBlock(firstBuffer))
	c.part = stream
	for ; offset > 0; offset -= skipStep {
		if err := c.ctx.Err(); err != nil {
			return err
		}
		if err := stream.Skip(min(offset, skipStep)); err != nil {
			return err
		}
	}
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
	if s := c.stored; c.digest == nil || c.plain.matches(s) || s.compressed && c.packed.matches(s) {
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
