package store

import (
	"context"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/protocol"
)

// Stat reads a copy's header. Errors: NotFound, Quarantined, Disk, Unsupported.
func (s *Store) Stat(h protocol.Hash) (Info, error) {
	b, err := s.Get(context.Background(), h)
	if err != nil {
		return Info{}, err
	}
	return b.Info, b.Close()
}

// Block is a copy opened for reading. It stays readable after a Delete, a Touch
// or a Quarantine. It is not safe for concurrent use.
type Block struct {
	Info  Info
	store *Store
	disk  *disk
	file  durable.File
	head  blockfile.Header
	ctx   context.Context
}

// Get opens the copy with the highest version for reading. ctx also bounds how long AppendPlain waits. If the only copy
// has a bad header, it is moved to quarantine. The errors are those of Stat, and Canceled. If Get or Stat finds no
// file, it first waits for any move of the block to quarantine to finish.
func (s *Store) Get(ctx context.Context, h protocol.Hash) (*Block, error) {
	b, err := s.openNewestCopy(ctx, h)
	if protocol.KindOf(err) != protocol.Corrupt {
		return b, err
	}
	if _, verdict := s.Verify(ctx, h); verdict != nil {
		return nil, verdict
	}
	return s.openNewestCopy(ctx, h)
}

func (s *Store) openNewestCopy(ctx context.Context, h protocol.Hash) (*Block, error) {
	if err := s.beginOperation(ctx); err != nil {
		return nil, err
	}
	defer s.endOperation()
	defer s.lookups.begin(h[1])()
	var best *Block
	var unknown error
	for _, d := range s.disks {
		file, head, err := d.openBlockWith(h, d.fs.Open, readAhead)
		switch {
		case durable.IsAbsent(err):
			continue
		case err != nil:
			unknown = err
			continue
		}
		c := copyOf{disk: d, head: head}
		b := &Block{Info: c.info(h), store: s, disk: d, file: file, head: head, ctx: ctx}
		if best != nil && !best.Info.Version.Less(b.Info.Version) {
			b, best = best, b
		}
		if best != nil {
			_ = best.Close()
		}
		best = b
	}
	switch {
	case best != nil:
		return best, nil
	case unknown != nil:
		return nil, unknown
	}
	// A read does not hold h's lock, so the file may be moved and not yet noted as quarantined.
	unlock, err := s.moving.lock(ctx, h)
	if err != nil {
		return nil, err
	}
	defer unlock()
	return nil, s.explainAbsence(h)
}

// AppendStored appends the zstd frames to dst as they are in the file. It does not verify
// them; the receiver checks them against the hash, or CheckStored does. Errors: Corrupt, Disk.
func (b *Block) AppendStored(dst []byte) ([]byte, error) {
	b.disk.fresh.noteRead(b.Info.Hash)
	return b.disk.readStored(b.Info.Hash, b.file, b.head, dst)
}

// CheckStored verifies the frames from AppendStored against the block's hash. If they are
// wrong, the error is Corrupt.
func (b *Block) CheckStored(stored []byte) error {
	return b.store.useCodec(b.ctx, func(codec *blockfile.Codec) error { return codec.Check(b.Info.Hash, stored, b.head.PlainSize) })
}

// AppendPlain verifies the block against its hash and appends its uncompressed bytes to dst. A bad copy is moved to
// quarantine, and the error is Quarantined. After a Disk error, the copy's state is unknown.
func (b *Block) AppendPlain(dst []byte) ([]byte, error) {
	out, err := b.decodePlain(dst)
	if protocol.KindOf(err) != protocol.Corrupt {
		return out, err
	}
	if _, verdict := b.store.Verify(b.ctx, b.Info.Hash); verdict != nil {
		return dst, verdict
	}
	return dst, err
}

func (b *Block) decodePlain(dst []byte) ([]byte, error) {
	buf := buffers.Get(int(b.head.StoredSize))
	defer buffers.Put(buf)
	var err error
	if buf.Data, err = b.AppendStored(buf.Data); err != nil {
		return dst, err
	}
	if err := b.store.beginOperation(b.ctx); err != nil {
		return dst, err
	}
	defer b.store.endOperation()
	codec, err := b.store.codecs.get(b.ctx)
	if err != nil {
		return dst, err
	}
	defer b.store.codecs.put(codec)
	return codec.Decode(b.Info.Hash, buf.Data, b.head.PlainSize, dst)
}

// Close releases the file.
func (b *Block) Close() error {
	if err := b.file.Close(); err != nil {
		return b.disk.wrapError("close", err)
	}
	return nil
}
