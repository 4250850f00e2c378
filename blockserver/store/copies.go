package store

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/protocol"
)

// State is the state of a copy, as the inventory shows it.
type State uint8

// The states of a copy.
const (
	// Good: the header is valid. The block's bytes are not checked for this.
	Good State = 1
	// Quarantined: the copy was found bad and moved to quarantine.
	Quarantined State = 2
	// Unreadable: the file exists, but its header could not be read.
	Unreadable State = 3
	// Listed: the file appears in its folder's listing, and was not opened.
	Listed State = 4
)

// String returns the state's name in inventories.
func (s State) String() string {
	switch s {
	case Good:
		return "good"
	case Quarantined:
		return "quarantined"
	case Listed:
		return "listed"
	default:
		return "unreadable"
	}
}

// Info describes one copy.
type Info struct {
	Hash    protocol.Hash
	Version protocol.Version
	// PlainSize and StoredSize are in bytes. StoredSize does not count the file's header and index.
	PlainSize, StoredSize uint32
	// Disk is the number that the metaservers assigned to the disk when the node registered.
	Disk  uint32
	State State
}

// copyOf is the file that one disk has for a hash, or the error that prevents reading it.
type copyOf struct {
	disk *disk
	head blockfile.Header
	// err is nil for a usable copy. It is Corrupt if the header is bad. If it is Disk or
	// Unsupported, nothing is known about the copy.
	err error
}

func (c *copyOf) info(h protocol.Hash) Info {
	return Info{
		Hash: h, Version: c.head.Version(), PlainSize: c.head.PlainSize, StoredSize: c.head.StoredSize,
		Disk: c.disk.number.Load(), State: Good,
	}
}

// findCopies finds every copy of h, the usable ones with the highest version first, on
// the disks that the node is registered with. A disk where h is absent (ENOENT,
// nothing else) contributes nothing.
func (s *Store) findCopies(h protocol.Hash) []copyOf { return s.findCopiesOnDisks(h, false) }

// findCopiesOnDisks is like findCopies. If retired is set, it also searches the failed disks that the node's
// registration excludes.
func (s *Store) findCopiesOnDisks(h protocol.Hash, retired bool) []copyOf {
	var copies []copyOf
	for _, d := range s.disks {
		if !retired && d.retired.Load() {
			continue
		}
		file, head, err := d.openBlock(h, false)
		if durable.IsAbsent(err) {
			continue
		}
		if err == nil {
			// The file was only read, so an error from Close can be ignored.
			_ = file.Close()
		}
		copies = append(copies, copyOf{disk: d, head: head, err: err})
	}
	if len(copies) > 1 {
		slices.SortStableFunc(copies, func(a, b copyOf) int { return b.rank().Compare(a.rank()) })
	}
	return copies
}

// rank returns the version by which copies are sorted. A copy that cannot be read comes
// last.
func (c *copyOf) rank() protocol.Version {
	if c.err != nil {
		return protocol.Version{}
	}
	return c.head.Version()
}

// openBlock opens h's file and reads its header. If the file does not exist,
// durable.IsAbsent is true for the error. Other errors are Corrupt, Unsupported or Disk.
func (d *disk) openBlock(h protocol.Hash, update bool) (durable.File, blockfile.Header, error) {
	if update {
		return d.openBlockWith(h, d.fs.OpenUpdate, readHeader)
	}
	return d.openBlockWith(h, d.fs.Open, readHeader)
}

// headerReader fills header with the beginning of a file, like ReadAt.
type headerReader func(file durable.File, header []byte) (int, error)

func readHeader(file durable.File, header []byte) (int, error) { return file.ReadAt(header, 0) }

// maxReadAhead is the size of the largest file that readAhead reads whole.
const maxReadAhead = 80 << 10

// readAhead brings all of a small file into the page cache, for a caller that will read the content. Otherwise a hard disk
// may seek to the file twice.
func readAhead(file durable.File, header []byte) (int, error) {
	size, err := file.Size()
	if err != nil || size > maxReadAhead {
		return readHeader(file, header)
	}
	buf := buffers.Get(int(size))
	defer buffers.Put(buf)
	buf.Data = slices.Grow(buf.Data[:0], int(size))
	n, err := file.ReadAt(buf.Data[:size], 0)
	return copy(header, buf.Data[:n]), err
}

func (d *disk) openBlockWith(h protocol.Hash, open func(string) (durable.File, error), read headerReader) (durable.File, blockfile.Header, error) {
	defer d.watcher.EndRead(d.watcher.Begin(), 0)
	file, err := open(d.blockName(h))
	if err != nil {
		if durable.IsAbsent(err) {
			return nil, blockfile.Header{}, err
		}
		return nil, blockfile.Header{}, d.wrapError("open", err)
	}
	var b [blockfile.HeaderSize]byte
	n, err := read(file, b[:])
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, blockfile.Header{}, errors.Join(d.wrapError("read", err), file.Close())
	}
	head, err := d.parseHeader(b[:n])
	if err != nil {
		return nil, blockfile.Header{}, errors.Join(err, file.Close())
	}
	return file, head, nil
}

// parseHeader reads a block file's header, which must name this disk's cluster.
func (d *disk) parseHeader(content []byte) (blockfile.Header, error) {
	head, err := blockfile.ParseHeader(content)
	if err == nil && head.Cluster != d.cluster() {
		err = protocol.Errorf(protocol.Corrupt, "the file belongs to cluster %s", head.Cluster)
	}
	if err == nil && head.Encrypted != (d.key() != nil) {
		err = protocol.Errorf(protocol.Corrupt, "only one of the file and its disk is encrypted")
	}
	return head, err
}

// readStored appends the frames of an open block to dst. A file that is shorter
// than its header says is Corrupt.
func (d *disk) readStored(h protocol.Hash, file durable.File, head blockfile.Header, dst []byte) ([]byte, error) {
	if head.Indexed {
		body, err := blockfile.NewBodyReader(d.key(), h, head, file)
		if err != nil {
			return dst, d.wrapReadError(err)
		}
		return d.appendAt(dst, body, head.IndexSize(), int(head.StoredSize))
	}
	begin, size := len(dst), int(head.FileSize()-blockfile.HeaderSize)
	dst, err := d.appendAt(dst, file, blockfile.HeaderSize, size)
	if err != nil {
		return dst, err
	}
	frames, err := blockfile.OpenFrames(d.key(), h, dst[begin:])
	if len(frames) < size {
		dst = append(dst[:begin], frames...)
	}
	return dst, err
}

func shortFileError() error {
	return protocol.Errorf(protocol.Corrupt, "the file is shorter than its header says")
}

// verifyCopy reads h's file on d and checks everything about it. A bad file is
// Corrupt, an unreadable one Disk. It repairs a damaged index, so the caller holds h's lock.
func (s *Store) verifyCopy(ctx context.Context, d *disk, h protocol.Hash) error {
	file, head, err := d.openBlock(h, false)
	if err != nil {
		return err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return d.wrapError("stat", err)
	}
	if size != head.FileSize() {
		return protocol.Errorf(protocol.Corrupt, "the file has %d bytes; its header says %d", size, head.FileSize())
	}
	buf := buffers.Get(int(size))
	defer buffers.Put(buf)
	if buf.Data, err = d.appendAt(buf.Data, file, 0, int(size)); err != nil {
		return err
	}
	return d.repairIndex(h, s.verifyContent(ctx, d, h, head, buf.Data))
}

// verifyContent verifies the bytes of a whole file, which it may overwrite. If only the index is damaged, the error has
// a damagedIndex.
func (s *Store) verifyContent(ctx context.Context, d *disk, h protocol.Hash, head blockfile.Header, content []byte) error {
	index, frames, err := blockfile.OpenBody(d.key(), h, head, content)
	if err != nil {
		return err
	}
	codec, err := s.codecs.get(ctx)
	if err != nil {
		return err
	}
	defer s.codecs.put(codec)
	repaired, err := codec.RecomputeIndex(h, index, frames, head.PlainSize)
	if repaired != nil {
		return protocol.Errorf(protocol.Corrupt, "%w", &damagedIndex{repaired})
	}
	return err
}
