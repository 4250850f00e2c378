package inventory

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ownPiece returns the shard of s that is the block whose record lists s, or nil.
func ownPiece(s *pb.StripeInfo) *pb.PieceInfo {
	if pieces := s.GetPieces(); uint64(s.GetPosition()) < uint64(len(pieces)) {
		return pieces[s.GetPosition()]
	}
	return nil
}

// isSealed reports whether blocks rely on the stripe for redundancy: it is complete (sealed), or was encoded during an
// upload and awaits its parity check.
func isSealed(s *pb.StripeInfo) bool {
	return s.GetState() == pb.StripeState_STRIPE_STATE_SEALED || s.GetState() == pb.StripeState_STRIPE_STATE_BORN
}

func isForming(s *pb.StripeInfo) bool { return s.GetState() == pb.StripeState_STRIPE_STATE_FORMING }

// countOrdinaryCopies returns how many replicas a block should have, not counting copies needed as stripe shards.
func countOrdinaryCopies(b *pb.BlockInfoAnswer) int {
	stripes := b.GetStripes()
	if len(stripes) > 0 && b.GetReferences() == 0 || b.GetCode() != 0 && slices.ContainsFunc(stripes, isSealed) {
		return 0
	}
	return int(b.GetRedundancy())
}

// countPieceCopies counts the copies of a block on which a stripe relies.
func countPieceCopies(b *pb.BlockInfoAnswer) (n int) {
	for _, c := range b.GetCopies() {
		if slices.ContainsFunc(b.GetStripes(), func(s *pb.StripeInfo) bool { return ownPiece(s).GetCopy().GetNode() == c.GetNode() }) {
			n++
		}
	}
	return n
}

func isLackingPiece(b *pb.BlockInfoAnswer) bool {
	return slices.ContainsFunc(b.GetStripes(), func(s *pb.StripeInfo) bool { return !isForming(s) && ownPiece(s).GetCopy() == nil })
}

// formCheck verifies, for one batch of block records, that each data shard's file has the form (checksum of the
// compressed bytes) recorded in its stripe.
type formCheck struct {
	pieces []*formedPiece
	at     map[copyAt][]*formedPiece
}

type formedPiece struct {
	at   copyAt
	info *pb.PieceInfo
	// differs means that the shard's compressed bytes were read, and their checksum does not match the stripe's.
	differs atomic.Bool
}

func newFormCheck(page *pb.BlockListAnswer) *formCheck {
	c := &formCheck{at: map[copyAt][]*formedPiece{}}
	for _, b := range page.GetBlocks() {
		for _, s := range b.GetStripes() {
			if info := ownPiece(s); len(parity.ListedForm(info)) > 0 && info.GetCopy() != nil {
				p := &formedPiece{at: copyAt{protocol.Hash(b.GetHash()), protocol.NodeID(info.GetCopy().GetNode())}, info: info}
				c.pieces, c.at[p.at] = append(c.pieces, p), append(c.at[p.at], p)
			}
		}
	}
	return c
}

// report reports the intact files whose encoding does not match their stripes. It ignores shards that have changed
// meanwhile.
func (c *formCheck) report(now map[protocol.Hash]*pb.BlockInfoAnswer, files map[copyAt]*pb.InventoryItem, found func(Finding)) {
	for _, p := range c.pieces {
		b, file := now[p.at.hash], files[p.at]
		isSame := func(s *pb.StripeInfo) bool {
			was, is := p.info.GetCopy(), ownPiece(s).GetCopy()
			return is.GetNode() == was.GetNode() && pbversion.From(is.GetVersion()) == pbversion.From(was.GetVersion())
		}
		if file.GetState() == "good" && (p.differs.Load() || file.GetStoredSize() != p.info.GetSize()) && slices.ContainsFunc(b.GetStripes(), isSame) {
			found(Finding{What: OtherForm, Hash: p.at.hash, Node: p.at.node, Copies: len(b.GetCopies()), Wanted: int(b.GetRedundancy())})
		}
	}
}

// formReader reads the files of a node for the Verifier, which needs only the error.
type formReader struct {
	Source
	node  protocol.NodeID
	forms *formCheck
}

// ReadBlock reads a shard without decompressing it: if the checksum of the compressed bytes matches the stripe's, the
// content is right too. After a mismatch, an ordinary read distinguishes a corrupt file from an intact one that was
// compressed differently.
func (r formReader) ReadBlock(ctx context.Context, h protocol.Hash) ([]byte, error) {
	if pieces := r.forms.at[copyAt{h, r.node}]; len(pieces) > 0 {
		frames, err := r.ReadFrames(ctx, h)
		if err != nil {
			return nil, err
		}
		fits := false
		for _, p := range pieces {
			same := parity.HasForm(h, frames, parity.ListedForm(p.info))
			p.differs.Store(!same)
			fits = fits || same
		}
		if fits {
			return nil, nil
		}
	}
	return r.Source.ReadBlock(ctx, h)
}
