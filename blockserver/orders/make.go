package orders

import (
	"bytes"
	"context"

	"github.com/ashlar/ashlar/blockserver/internal/pieces"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// computeParity carries out Survey(blocks, sources) of stripes.md: it computes the parity of a stripe. It stores nothing.
func (w *Worker) computeParity(ctx context.Context, o *pb.Order) (*pb.OrderAnswer, error) {
	computed, unreadable, err := w.cfg.Pieces.Survey(ctx, o.GetRecipe())
	switch {
	case protocol.KindOf(err) == protocol.Busy:
		return handedBackResult(o), nil
	case err != nil:
		result := w.failedResult(o, err)
		result.Unreadable = unreadable
		return result, nil
	}
	return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_SURVEYED, Surveyed: computed}, nil
}

// makePiece executes the leader's order to create a shard on this node (Make in stripes.md). It works like copy, but
// the zstd frames must match the encoding checksum (form) in the order, and it reconstructs them if no source has them.
// It never replaces an intact file.
func (w *Worker) makePiece(ctx context.Context, h protocol.Hash, v protocol.Version, o *pb.Order) (*pb.OrderAnswer, error) {
	claim, err := w.cfg.Store.Touch(ctx, h, v)
	var result *pb.OrderAnswer
	if err == nil {
		result, err = w.resultWithForm(ctx, claim, o.GetForm())
	}
	if !isAbsent(err) && !store.MayBeOnMissingDisk(err) {
		return result, err
	}
	if len(o.GetSources()) == 0 && o.GetRecipe() == nil {
		return nil, protocol.Errorf(protocol.NotFound, "this node has no good file of block %s, and the order names no source or stripe descriptor", h)
	}
	put := store.PutRequest{Hash: h, Version: v, Zstd: true, KeepForm: true, Ordered: true, CanWait: o.GetCanWait()}
	if err := w.checkRoom(put, o); err != nil {
		return nil, err
	}
	q := pieces.Request{Hash: h, Form: o.GetForm(), Plain: len(o.GetForm()) == 0, Size: o.GetSize(), Sources: o.GetSources()}
	if o.GetRecipe() != nil {
		q.Recipes = []*pb.Recipe{o.GetRecipe()}
	}
	piece, err := w.cfg.Pieces.Get(ctx, q)
	if protocol.KindOf(err) == protocol.Busy {
		return handedBackResult(o), nil
	}
	if err != nil {
		return nil, err
	}
	defer piece.Release()
	if !piece.Zstd { // Parity of compressed data does not compress.
		piece.Content = blockzstd.AppendRaw(make([]byte, 0, blockzstd.RawSize(len(piece.Content))), piece.Content)
	}
	put.Body, put.PlainSize = piece.Content, piece.PlainSize
	put.WithForm = copy(put.Form[:], o.GetForm()) > 0 // A raw form raises the disk's format.
	claim, err = w.cfg.Store.Put(ctx, put)
	if err != nil {
		return nil, err
	}
	// A client may have stored the block with different compression meanwhile. Put keeps such a file, so check the
	// stored encoding.
	return w.resultWithForm(ctx, claim, o.GetForm())
}

// resultWithForm returns the response about an acknowledged file: Held, or OtherForm if want is set and the file has
// another form (checksum of the stored encoding). Bit rot changes the form too, so such a file is verified first. If it
// is bad, the error is Quarantined.
func (w *Worker) resultWithForm(ctx context.Context, claim protocol.Claim, want []byte) (*pb.OrderAnswer, error) {
	result := resultWithClaim(pb.Outcome_OUTCOME_HELD, claim)
	if len(want) == 0 {
		return result, nil
	}
	form, err := w.cfg.Store.FormLike(ctx, claim.Hash, protocol.Form(want))
	if err != nil || !bytes.Equal(form[:], want) {
		if _, err := w.cfg.Store.Verify(ctx, claim.Hash); err != nil {
			return nil, err
		}
		// The file is good, so the first read may have returned wrong bytes.
		if form, err = w.cfg.Store.FormLike(ctx, claim.Hash, protocol.Form(want)); err != nil {
			return nil, err
		}
	}
	if result.Ack.Form = form[:]; !bytes.Equal(form[:], want) {
		result.Outcome = pb.Outcome_OUTCOME_OTHER_FORM
	}
	return result, nil
}
