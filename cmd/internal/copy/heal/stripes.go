package heal

import (
	"bytes"
	"context"
	"io"
	"os"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// stripe is a stripe with a lost block.
type stripe struct {
	parity.Stripe
	// hashes has the hashes of all shards, by position. An entry is zero for parity that was not found.
	hashes []protocol.Hash
}

// addStripes adds the stripes that the metadata knows for a block.
func (r *round) addStripes(b *block, info *pb.BlockInfoAnswer) {
	for _, known := range info.GetStripes() {
		descriptor, hashes := &pb.Recipe{Stripe: known.GetStripe(), Code: known.GetCode()}, []protocol.Hash(nil)
		for _, p := range known.GetPieces() {
			descriptor.Pieces = append(descriptor.Pieces, &pb.RecipePiece{Hash: p.GetHash(), Form: parity.ListedForm(p), Size: p.GetSize()})
			hashes = append(hashes, protocol.Hash(p.GetHash()))
		}
		if described, err := parity.FromRecipe(descriptor); err == nil {
			r.joinStripe(b, described).hashes = hashes
		}
	}
}

// joinStripe returns the stripe with this descriptor, and adds it to the block's stripes.
func (r *round) joinStripe(b *block, described parity.Stripe) *stripe {
	s := r.stripes[described.ID]
	// Compare the whole stripe descriptor, not only its id, because an ordinary block can contain what looks like a
	// parity header.
	if s == nil || !s.Equal(described) {
		s = &stripe{Stripe: described, hashes: make([]protocol.Hash, described.Code.Pieces())}
		for position, data := range described.Data {
			s.hashes[position] = data.Hash
		}
		if r.stripes[described.ID] == nil {
			r.stripes[described.ID] = s
		}
	}
	if !slices.Contains(b.stripes, s) {
		b.stripes = append(b.stripes, s)
	}
	return s
}

// decodeStripes reconstructs blocks from the shards that the disks and the cluster have together.
func (r *round) decodeStripes(ctx context.Context) error {
	f, err := r.readFleet(ctx)
	if err != nil {
		return err
	}
	if err := r.decodeMissing(ctx, f); err != nil || r.open.Load() == 0 {
		return err
	}
	if found, err := r.findParity(ctx, f); err != nil || !found {
		return err
	}
	return r.decodeMissing(ctx, f)
}

// decodeMissing reconstructs lost blocks from their stripes. It repeats until it makes no progress, because a recovered
// block may also complete a second stripe. It decodes one block at a time, because each needs memory for several
// shards.
func (r *round) decodeMissing(ctx context.Context, f fleet) error {
	for before := int64(-1); before != r.open.Load(); {
		before = r.open.Load()
		failed := map[*stripe]bool{}
		for _, b := range r.missing() {
			for _, s := range b.stripes {
				if b.found.Load() || failed[s] {
					continue
				}
				if err := r.offer(ctx, "stripes", r.stripeReader(f, s, b.hash)); err != nil {
					return err
				}
				failed[s] = !b.found.Load()
			}
		}
	}
	return nil
}

// stripeReader reconstructs a block from its stripe. If the result does not match the hash, it retries without each
// subset of the parity shards, because a gateway may have computed some of them incorrectly.
func (r *round) stripeReader(f fleet, s *stripe, hash protocol.Hash) reader {
	return func(ctx context.Context) content {
		for leftOut := 0; leftOut < 1<<s.Code.Parity(); leftOut++ {
			frames, err := r.computeFrames(ctx, f, s, slices.Index(s.hashes, hash), leftOut<<s.Code.Data())
			if err == nil {
				return r.decode(hash, frames)
			}
			if leftOut == 0 && protocol.KindOf(err) != protocol.Corrupt {
				break
			}
		}
		return content{}
	}
}

// computeFrames reconstructs the shard at position wanted from the first k other shards that it finds. leftOut is a bit
// mask of positions to skip.
func (r *round) computeFrames(ctx context.Context, f fleet, s *stripe, wanted, leftOut int) ([]byte, error) {
	d, err := parity.NewDecoder(s.Stripe)
	if err != nil {
		return nil, err
	}
	for position := 0; position < len(s.hashes) && d.Lacks() > 0; position++ {
		if position != wanted && leftOut>>position&1 == 0 && !s.hashes[position].IsZero() {
			r.addPiece(ctx, f, d, s, position)
		}
	}
	return d.Piece(wanted)
}

// addPiece gives the decoder the shard at position, from the first source whose copy matches the stripe, if any.
func (r *round) addPiece(ctx context.Context, f fleet, d *parity.Decoder, s *stripe, position int) {
	hash := s.hashes[position]
	if r.wants(hash) {
		return
	}
	for _, read := range r.pieceReaders(f, hash) {
		c := read(ctx)
		piece := c.plain
		if position < len(s.Data) {
			piece = r.framesInForm(c, s.Data[position])
		}
		if len(piece) > 0 && d.Add(position, piece) == nil {
			return
		}
	}
}

// pieceReaders returns a reader for each place that may have a shard.
func (r *round) pieceReaders(f fleet, hash protocol.Hash) []reader {
	readers := r.diskReaders(hash)
	if b := r.byHash[hash]; b != nil && b.read != nil && b.source != "stripes" {
		readers = append(readers, b.read) // a dry run has not stored it
	}
	for _, node := range f.responding {
		readers = append(readers, r.nodeReader(hash, node))
	}
	return readers
}

// readPlain returns the verified, uncompressed bytes of a shard, or none.
func (r *round) readPlain(ctx context.Context, f fleet, hash protocol.Hash) []byte {
	for _, read := range r.pieceReaders(f, hash) {
		if plain := read(ctx).plain; len(plain) > 0 {
			return plain
		}
	}
	return nil
}

// findParity looks on the disks for parity of the missing blocks that the metadata does not know, as after a restore.
func (r *round) findParity(ctx context.Context, f fleet) (found bool, err error) {
	stream, err := newDecoder(1)
	if err != nil {
		return false, err
	}
	defer stream.Close()
	for _, d := range r.disks {
		for hash, file := range r.listDisk(d) {
			if err := canceled(ctx); err != nil {
				return false, err
			}
			unverified, _, err := parity.ParseHeader(r.readStart(stream, d, hash, file))
			if err != nil || !slices.ContainsFunc(unverified.Data, func(b parity.Block) bool { return r.wants(b.Hash) }) {
				continue
			}
			// Verify the block first: the stripe descriptor in a corrupt file would keep good parity from being matched
			// to its stripe.
			described, position, err := parity.ParseHeader(r.readPlain(ctx, f, hash))
			if err != nil {
				continue
			}
			for _, data := range described.Data {
				if !r.wants(data.Hash) {
					continue
				}
				if s := r.joinStripe(r.byHash[data.Hash], described); s.hashes[position].IsZero() {
					s.hashes[position], found = hash, true
				}
			}
		}
	}
	return found, nil
}

// readStart returns the first uncompressed bytes of a block file, unverified.
func (h *healer) readStart(stream *zstd.Decoder, d *disk, hash protocol.Hash, s section) []byte {
	file, err := os.Open(s.path)
	if err != nil {
		return nil
	}
	defer file.Close()
	var frames io.Reader = io.NewSectionReader(file, s.offset+blockfile.HeaderSize, s.length-blockfile.HeaderSize)
	if d.key != nil { // Only a whole file can be decrypted.
		frames = bytes.NewReader(h.readFrames(d, hash, s))
	}
	if stream.Reset(frames) != nil {
		return nil
	}
	start := make([]byte, parity.MaxHeaderSize)
	n, _ := io.ReadFull(stream, start)
	return start[:n]
}
