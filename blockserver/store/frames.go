package store

import (
	"context"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
)

// FormOf reads the file of block h and returns its form, the checksum of its stored zstd frames. It does not verify the
// file. The errors are those of Stat, and Corrupt.
func (s *Store) FormOf(ctx context.Context, h protocol.Hash) (protocol.Form, error) {
	return s.FormLike(ctx, h, protocol.Form{})
}

// FormLike is like FormOf, but computes the checksum of the stored frames in the same format as want, so that the two
// can be compared.
func (s *Store) FormLike(ctx context.Context, h protocol.Hash, want protocol.Form) (protocol.Form, error) {
	b, err := s.Get(ctx, h)
	if err != nil {
		return protocol.Form{}, err
	}
	defer func() { _ = b.Close() }()
	buf := buffers.Get(int(b.head.StoredSize))
	defer buffers.Put(buf)
	if buf.Data, err = b.AppendStored(buf.Data); err != nil {
		return protocol.Form{}, err
	}
	return parity.FormLike(want, h, buf.Data), nil
}

// readForm returns the checksum of the frames in this disk's file of h. The caller holds h's lock.
func (d *disk) readForm(h protocol.Hash, want protocol.Form) (protocol.Form, error) {
	file, head, err := d.openBlock(h, false)
	if err != nil {
		return protocol.Form{}, d.wrapVanishedError(err)
	}
	defer file.Close()
	buf := buffers.Get(int(head.StoredSize))
	defer buffers.Put(buf)
	if buf.Data, err = d.readStored(h, file, head, buf.Data); err != nil {
		return protocol.Form{}, err
	}
	return parity.FormLike(want, h, buf.Data), nil
}

// VerifyFrames verifies zstd frames against a hash, and stores nothing. It returns the uncompressed size, and frames
// that every client can decode: the same ones, unless their window is too wide. Wrong frames are Corrupt.
func (s *Store) VerifyFrames(ctx context.Context, h protocol.Hash, frames []byte) (plainSize int, portable []byte, err error) {
	err = s.useCodec(ctx, func(codec *blockfile.Codec) (err error) {
		if plainSize, portable, err = codec.Accept(h, frames, -1, nil); err != nil {
			return protocol.Errorf(protocol.Corrupt, "the frames of block %s: %v", h, err)
		}
		return nil
	})
	return plainSize, portable, err
}

// useCodec waits for a free codec and calls use. The store cannot be closed meanwhile.
func (s *Store) useCodec(ctx context.Context, use func(*blockfile.Codec) error) error {
	if err := s.beginOperation(ctx); err != nil {
		return err
	}
	defer s.endOperation()
	codec, err := s.codecs.get(ctx)
	if err != nil {
		return err
	}
	defer s.codecs.put(codec)
	return use(codec)
}
