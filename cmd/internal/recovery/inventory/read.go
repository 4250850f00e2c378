package inventory

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ReadBlock returns the verified bytes of the block with this record, without any metaserver. If no source has a good
// file, it computes them from the stripes in the record. It returns DataLost if that fails too.
func ReadBlock(ctx context.Context, sources []Source, b *pb.BlockInfoAnswer) ([]byte, error) {
	h, err := protocol.HashFromBytes(b.GetHash())
	if err != nil {
		return nil, err
	}
	for _, c := range listCandidates(sources, b.GetCopies()...) {
		if plain, err := sources[c.source].ReadBlock(ctx, h); !isBadFile(err) {
			return plain, nameSource(sources[c.source], err)
		}
	}
	files := map[protocol.Hash][]file{}
	for _, info := range b.GetStripes() {
		for _, p := range info.GetPieces() {
			if piece, err := protocol.HashFromBytes(p.GetHash()); err == nil && piece != h {
				files[piece] = listCandidates(sources, p.GetCopy())
			}
		}
	}
	pieces := pieceReader{sources, func(piece protocol.Hash) []file { return files[piece] }}
	plain, err := pieces.computeBlock(ctx, Gap{Hash: h, Size: b.GetPlainSize()}, listKnownStripes(b))
	if plain == nil && err == nil {
		err = protocol.Errorf(protocol.DataLost, "no blockserver has a good copy of block %s, or enough shards to reconstruct it", h)
	}
	return plain, err
}

// listCandidates returns the sources to try for a block: first those where the metadata records a copy, then all
// others, because the file may have moved.
func listCandidates(sources []Source, counted ...*pb.BlockCopy) []file {
	var first, rest []file
	for i, s := range sources {
		if slices.ContainsFunc(counted, func(c *pb.BlockCopy) bool { return protocol.NodeID(c.GetNode()) == s.Node() }) {
			first = append(first, file{source: i})
		} else {
			rest = append(rest, file{source: i})
		}
	}
	return append(first, rest...)
}

// pieceReader reconstructs blocks from the shards of their stripes.
type pieceReader struct {
	sources []Source
	filesOf func(piece protocol.Hash) []file
}

// computeBlock returns the uncompressed bytes of a block, or nil if no stripe can reconstruct it.
func (r pieceReader) computeBlock(ctx context.Context, gap Gap, stripes []*stripe) ([]byte, error) {
	for _, s := range stripes {
		frames, err := r.computeFrames(ctx, s, slices.Index(s.hashes, gap.Hash))
		if err != nil {
			return nil, err
		}
		if frames == nil {
			continue
		}
		codec, err := blockfile.NewCodec()
		if err != nil {
			return nil, err
		}
		plain, err := codec.Decode(gap.Hash, frames, gap.Size, nil)
		codec.Close()
		if err == nil {
			return plain, nil
		}
	}
	return nil, nil
}

// computeFrames reconstructs the compressed bytes of the shard at position wanted. It returns nil if the stripe has too
// few shards, or wrong parity.
func (r pieceReader) computeFrames(ctx context.Context, s *stripe, wanted int) ([]byte, error) {
	d, err := parity.NewDecoder(s.Stripe)
	if err != nil {
		return nil, err
	}
	for position := 0; position < len(s.hashes) && d.Lacks() > 0; position++ {
		if err := r.addPiece(ctx, d, s, position); err != nil {
			return nil, err
		}
	}
	if frames, err := d.Piece(wanted); err == nil {
		return frames, nil
	}
	return nil, nil
}

// addPiece adds the first file that matches the shard, if there is one.
func (r pieceReader) addPiece(ctx context.Context, d *parity.Decoder, s *stripe, position int) error {
	h := s.hashes[position]
	for _, c := range r.filesOf(h) {
		source := r.sources[c.source]
		read := source.ReadFrames
		if position >= len(s.Data) {
			read = source.ReadBlock
		}
		piece, err := read(ctx, h)
		if err == nil {
			err = d.Add(position, piece)
		}
		if !isBadFile(err) {
			return nameSource(source, err)
		}
	}
	return nil
}

// isBadFile reports whether an error affects only one file, so that another copy is worth trying.
func isBadFile(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.NotFound, protocol.Quarantined, protocol.Corrupt, protocol.HashMismatch, protocol.Disk:
		return true
	}
	return false
}

func nameSource(s Source, err error) error {
	if err == nil {
		return nil
	}
	return protocol.Errorf(protocol.KindOf(err), "%s: %w", s.Name(), err)
}
