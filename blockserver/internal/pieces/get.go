package pieces

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Request names a block to get. If neither Form nor Plain is set, any valid zstd encoding of the block is accepted.
type Request struct {
	Hash protocol.Hash
	// Form, if it is set, is the checksum of the stored encoding that the frames must have. Verifying their hash is
	// then the caller's job.
	Form []byte
	// Plain asks the sources for the uncompressed bytes, as parity needs them.
	Plain bool
	// Range, unless it is empty, is the part that a client needs. The result may still be the whole block.
	Range blockindex.Range
	// Size is that of the shard, if it is known. It only says how much memory to reserve.
	Size    uint32
	Sources []string
	// Recipes are the descriptors of the block's stripes, the best first.
	Recipes []*pb.Recipe
	// Avoid has the addresses of slow nodes. They are asked only if the others are not enough.
	Avoid []string
}

// withoutAvoided returns the sources that are not slow.
func (q Request) withoutAvoided(sources []string) []string {
	return slices.DeleteFunc(slices.Clone(sources), func(source string) bool { return slices.Contains(q.Avoid, source) })
}

// Piece is a block in memory.
type Piece struct {
	// Content has zstd frames if Zstd is set, else the uncompressed bytes.
	Content []byte
	Zstd    bool
	// IsRange means that Content is instead the response to blockindex.HeaderRange, which the client verifies.
	IsRange bool
	// PlainSize is the uncompressed size. It is -1 (unknown) if Request.Form was set, and for a range of a copy.
	PlainSize int
	// Computed means that the block was reconstructed, because no copy could be fetched.
	Computed bool
	// Release gives the memory back. Call it once.
	Release func()
}

// Get fetches a copy of the block, or else computes it. Errors: NotFound, Unavailable, Busy, InvalidArgument for a
// bad stripe descriptor, and Corrupt if shards that look right give a wrong block.
func (f *Fetcher) Get(ctx context.Context, q Request) (*Piece, error) {
	piece, failed := f.getCopy(ctx, q, firstRound)
	if failed == nil || protocol.KindOf(failed) == protocol.Busy {
		return piece, failed
	}
	hasSilentCopy := !provesAbsence(failed)
	for _, descriptor := range q.Recipes {
		piece, err := f.compute(ctx, q, descriptor)
		if err == nil || protocol.KindOf(err) == protocol.Busy {
			return piece, err
		}
		if protocol.KindOf(failed) == protocol.NotFound {
			failed = err
		}
	}
	if hasSilentCopy {
		if piece, err := f.getCopy(ctx, q, secondRound); err == nil || len(q.Recipes) == 0 {
			return piece, err
		}
	}
	return nil, failed
}

func (f *Fetcher) getCopy(ctx context.Context, q Request, r round) (*Piece, error) {
	if len(q.Sources) == 0 {
		return nil, protocol.Errorf(protocol.NotFound, "block %s has no copy", q.Hash)
	}
	if r == firstRound && len(q.withoutAvoided(q.Sources)) == 0 {
		return nil, protocol.Errorf(protocol.Unavailable, "block %s has only copies on slow nodes", q.Hash)
	}
	release, err := f.reserve(ctx, 2, q.Range.ExpectedSize(q.estimateSize()))
	if err != nil {
		return nil, err
	}
	var piece *Piece
	w := &wanted{hash: q.Hash, sources: q.Sources, size: q.estimateSize(), plain: q.Plain, pages: q.Range}
	w.take = func(content []byte) (err error) {
		if w.gotPages {
			piece = &Piece{Content: slices.Clone(content), IsRange: true, PlainSize: -1}
			return nil
		}
		piece, err = f.check(ctx, q, slices.Clone(content), !q.Plain)
		return err
	}
	if f.fetch(ctx, w, r); !w.taken {
		release()
		return nil, w.err
	}
	piece.Release = release
	return piece, nil
}

// estimateSize returns the size of the block's shard, or the maximum size if it is unknown.
func (q Request) estimateSize() int {
	size := q.Size
	for _, descriptor := range q.Recipes {
		if position := findPosition(descriptor, q.Hash); position >= 0 {
			size = descriptor.GetPieces()[position].GetSize()
		}
	}
	return int(min(cmp.Or(size, protocol.MaxCodedSize), protocol.MaxBlockSize))
}

func findPosition(descriptor *pb.Recipe, h protocol.Hash) int {
	return slices.IndexFunc(descriptor.GetPieces(), func(p *pb.RecipePiece) bool { return bytes.Equal(p.GetHash(), h[:]) })
}

// check returns content as a Piece, if it is what q asks for.
func (f *Fetcher) check(ctx context.Context, q Request, content []byte, zstd bool) (*Piece, error) {
	piece := &Piece{Content: content, Zstd: zstd, PlainSize: -1}
	var err error
	switch {
	case !zstd:
		piece.PlainSize, err = len(content), q.Hash.Verify(content)
	case len(q.Form) == 0:
		piece.PlainSize, piece.Content, err = f.cfg.Store.VerifyFrames(ctx, q.Hash, content)
	case !parity.HasForm(q.Hash, content, q.Form):
		err = protocol.Errorf(protocol.HashMismatch, "the frames of block %s do not have the digest %x", q.Hash, q.Form)
	}
	return piece, err
}
