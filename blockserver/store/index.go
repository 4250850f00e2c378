package store

import (
	"errors"
	"io"
	"slices"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/protocol"
)

// indexLevel is the feature level from which new files get an index. A node can serve a cluster below it only
// before the migration, and then leaves the format of its disks as it is.
const indexLevel = 5

// SetFeatureLevel tells the store the cluster's feature level, which decides the format of new block files.
func (s *Store) SetFeatureLevel(level uint32) { s.writesIndexes.Store(level >= indexLevel) }

// markIndexed raises the format number in the disk's identity file before the disk gets its first block file with a
// range index. An older release then refuses the disk at startup, instead of failing on individual blocks.
func (d *disk) markIndexed() error {
	if d.currentMarker().isIndexed() {
		return nil
	}
	d.marking.Lock()
	defer d.marking.Unlock()
	m := d.currentMarker()
	if m.isIndexed() {
		return nil
	}
	m.Format = chooseMarkerFormat(m.Key != "", true)
	return d.writeMarker(m)
}

// damagedIndex is the error for a file whose frames are intact. It has the index that they should have.
type damagedIndex struct{ repaired []byte }

func (*damagedIndex) Error() string { return "the block index does not match the frames" }

// repairIndex rewrites the index of h's file if found, the result of verifying it, is a damagedIndex. Otherwise it
// returns found. The caller holds h's lock. The write is in place, so it needs no space, and if it is torn, the next
// verification repeats it. An encrypted index shares its authentication tag with frames, so it is never damaged alone.
func (d *disk) repairIndex(h protocol.Hash, found error) error {
	damaged, ok := errors.AsType[*damagedIndex](found)
	if !ok || d.key() != nil {
		return found
	}
	err := d.writeIndex(h, damaged.repaired)
	if err == nil {
		d.log.Warn("the index of a block file was damaged, and is rewritten; the content is intact", "path", d.path, "hash", h.String())
		return nil
	}
	// Readers of a range fall back to the whole block, so the copy is good while its disk works.
	d.log.Warn("the index of a block file is damaged, and cannot be rewritten now; the content is intact", "path", d.path, "hash", h.String(), "err", err)
	return d.checkUsable()
}

func (d *disk) writeIndex(h protocol.Hash, index []byte) error {
	if err := d.checkUsable(); err != nil {
		return err
	}
	file, _, err := d.openBlock(h, true)
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.WriteAt(index, blockfile.HeaderSize); err != nil {
		return d.wrapWriteError("write an index", err)
	}
	if err := file.Datasync(); err != nil {
		return d.markFailed("sync an index", err)
	}
	return nil
}

// HasIndex reports whether ReadRange works for this copy.
func (b *Block) HasIndex() bool { return b.head.Indexed }

// ReadRange returns the index, followed by the part of the frames that holds r. The receiver verifies them
// (blockindex.Decode). allocate returns the memory for the result. Errors: RangeInvalid, Corrupt, Disk, and those of allocate.
func (b *Block) ReadRange(r blockindex.Range, allocate func(size int) ([]byte, error)) ([]byte, error) {
	d, plainSize, indexSize := b.disk, int(b.head.PlainSize), b.head.IndexSize()
	if err := r.Check(plainSize); err != nil {
		return nil, err
	}
	d.fresh.noteRead(b.Info.Hash)
	body, err := blockfile.NewBodyReader(d.key(), b.Info.Hash, b.head, b.file)
	if err != nil {
		return nil, d.wrapReadError(err)
	}
	buf := buffers.Get(indexSize)
	defer buffers.Put(buf)
	if buf.Data, err = d.appendAt(buf.Data, body, 0, indexSize); err != nil {
		return nil, err
	}
	index, err := blockindex.Parse(buf.Data, plainSize)
	if err != nil {
		return nil, err
	}
	from, to := index.Locate(r)
	if to > int(b.head.StoredSize) {
		return nil, protocol.Errorf(protocol.Corrupt, "the block index names offset %d in frames of %d bytes", to, b.head.StoredSize)
	}
	dst, err := allocate(indexSize + to - from)
	if err != nil {
		return nil, err
	}
	return d.appendAt(append(dst[:0], buf.Data...), body, indexSize+from, to-from)
}

// AppendStoredPart appends the bytes [from, to) of the zstd frames to dst, unverified. An encrypted file without an
// index is read whole, because it has a single authentication tag; charge reserves the memory for that.
// Errors: RangeInvalid, Corrupt, Disk, and those of charge.
func (b *Block) AppendStoredPart(dst []byte, from, to int, charge func(n int) (func(), error)) ([]byte, error) {
	d := b.disk
	if from < 0 || to <= from || to > int(b.head.StoredSize) {
		return dst, protocol.Errorf(protocol.RangeInvalid, "bytes %d to %d must lie in frames of %d bytes", from, to, b.head.StoredSize)
	}
	if d.key() != nil && !b.head.Indexed {
		discharge, err := charge(int(b.head.StoredSize))
		if err != nil {
			return dst, err
		}
		defer discharge()
		buf := buffers.Get(int(b.head.StoredSize))
		defer buffers.Put(buf)
		frames, err := b.AppendStored(buf.Data)
		if err != nil {
			return dst, err
		}
		buf.Data = frames
		return append(dst, frames[from:to]...), nil
	}
	d.fresh.noteRead(b.Info.Hash)
	body, err := blockfile.NewBodyReader(d.key(), b.Info.Hash, b.head, b.file)
	if err != nil {
		return dst, d.wrapReadError(err)
	}
	return d.appendAt(dst, body, b.head.IndexSize()+from, to-from)
}

// appendAt appends size bytes of a block file to dst. A file that is too short is Corrupt.
func (d *disk) appendAt(dst []byte, file io.ReaderAt, offset, size int) ([]byte, error) {
	defer d.watcher.EndRead(d.watcher.Begin(), size)
	dst = slices.Grow(dst, size)
	if _, err := file.ReadAt(dst[len(dst):][:size], int64(offset)); err != nil {
		return dst, d.wrapReadError(err)
	}
	return dst[:len(dst)+size], nil
}

func (d *disk) wrapReadError(err error) error {
	switch {
	case errors.Is(err, io.EOF):
		return shortFileError()
	case protocol.KindOf(err) == protocol.Corrupt:
		return err
	}
	return d.wrapError("read", err)
}
