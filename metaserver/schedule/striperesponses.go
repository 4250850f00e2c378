package schedule

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// placePieces records the shards that a node's write acknowledgement creates or confirms, and reports whether there are
// any. The resulting PlacePieces command also records the file as a copy of the block.
func (s *interpreter) placePieces(b *record.Block, o *pb.Order, ack *pb.Ack) (placed bool) {
	v := state.VersionFromPB(ack.GetVersion())
	if len(b.GetStripes()) == 0 || !isValidAck(o, s.node, ack) || v.Less(s.floor(b)) {
		return false
	}
	for _, seat := range s.seatsOf(b.Stripes) {
		piece := seat.piece()
		confirms := piece.Node == s.node && state.PieceVersion(piece).Less(v)
		makes := o.Kind == pb.OrderKind_ORDER_KIND_MAKE && (s.isOpenFor(seat, s.node) || slices.Contains(s.sparesFor(&s.obs, seat), s.node))
		// The layout or the stripe may have changed since the order was planned.
		makes = makes && s.countSafeArrivals(&s.obs, seat, s.node) > 0
		if (confirms || makes) && (len(piece.Form) == 0 || bytes.Equal(piece.Form, ack.Form)) {
			s.pieces, placed = append(s.pieces, &record.PieceClaim{Stripe: seat.id, Ack: ack}), true
		}
	}
	return placed
}

// handleOtherForm handles a node's intact block file that is compressed differently from the shard that the order asked
// for. If the file was recorded as that shard, the shard is lost. If the shard was to be placed on this node, the
// stripe cannot be completed, because nodes never overwrite an intact file. Swapping two shards would be cheaper, but
// one node would temporarily hold both.
func (s *interpreter) handleOtherForm(h protocol.Hash, b *record.Block, o *pb.Order, ack *pb.Ack) error {
	seats := slices.DeleteFunc(s.seatsOf(b.GetStripes()), func(seat seat) bool { return len(o.Form) == 0 || !bytes.Equal(seat.piece().Form, o.Form) })
	if held := copyOn(b, s.node); held != nil && slices.ContainsFunc(seats, func(seat seat) bool { return seat.piece().Node == s.node }) {
		s.lost = append(s.lost, &record.NodeBlock{Hash: o.Hash, Node: s.node, Version: state.VersionToPB(state.HeldVersion(held))})
		return nil
	}
	// Record the file anyway: the block's other stripe may need exactly this encoding, and cannot request the block
	// from this node while this order is in flight.
	if !s.placePieces(b, o, ack) {
		s.countClaim(h, b, ack)
	}
	if seats = slices.DeleteFunc(seats, func(seat seat) bool { return !s.isOpenFor(seat, s.node) }); len(seats) == 0 {
		return nil
	}
	for _, seat := range seats {
		switch {
		case seat.replacesCopies():
			addStripe(&s.ends, seat.id)
		case seat.isForming():
			addStripe(&s.dissolves, seat.id)
		}
	}
	return s.postponeMake(h, b, o, &pb.OrderAnswer{Kind: uint32(protocol.Changed), Detail: "the node has the block in another form"})
}

// addComputedParity handles the result of a parity computation: it creates a stripe, or checks an unverified one. A response
// that does not match the order is a failure.
func (s *interpreter) addComputedParity(o *pb.Order, a *pb.OrderAnswer) error {
	asked, got := o.GetRecipe(), a.GetSurveyed()
	stripe := &record.NewStripe{Recipe: got, Partition: state.PartitionOfStripe(asked.GetStripe()), Surveyor: s.node}
	sameHash := func(x, y *pb.RecipePiece) bool { return bytes.Equal(x.Hash, y.Hash) }
	if state.ValidateNewStripe(stripe) != nil || got.Stripe != asked.GetStripe() || got.Code != asked.GetCode() ||
		!slices.EqualFunc(asked.Pieces, got.Pieces[:protocol.Code(got.Code).Data()], sameHash) {
		return s.postponeParityOrder(o, &pb.OrderAnswer{Kind: uint32(protocol.InvalidArgument), Detail: "the answer does not fit the survey"})
	}
	if isParityCheck(o) {
		s.checked = append(s.checked, got)
	} else {
		s.stripes = append(s.stripes, stripe)
	}
	return nil
}

// postponeParityOrder backs off after a failed parity computation. It postpones the block that the response reports as
// unreadable, or else each block by a different delay. So a bad block does not hold up the same other blocks again.
func (s *interpreter) postponeParityOrder(o *pb.Order, a *pb.OrderAnswer) error {
	if isParityCheck(o) {
		return s.postponeRow(state.StripeWorkHash(o.Recipe.Stripe), state.ClassSeal, state.SealBorn, a)
	}
	hashes := SurveyedBlocks(o)
	if at := slices.IndexFunc(hashes, func(h protocol.Hash) bool { return bytes.Equal(h[:], a.Unreadable) }); at >= 0 {
		hashes = hashes[at : at+1]
	}
	for _, h := range hashes {
		rows, err := state.ListBlockWork(s.r, h)
		if err != nil {
			return err
		}
		// Find the work item to postpone: the block's own erasure coding item (ClassCode), or the item for replacing
		// its current stripe.
		at := slices.IndexFunc(rows, func(w state.DueWork) bool {
			_, counted := state.CodingWaitMs(s.cluster, w.Class, w.Lane)
			return counted
		})
		if at >= 0 {
			s.postponeWork(rows[at], a)
		}
	}
	return nil
}

// postponeMake applies retry backoff after a node failed to create a shard. It postpones the block's replication, its
// move, and the stripes that lack the block in the requested encoding. A stripe that needs another encoding has not
// failed, and can proceed meanwhile.
func (s *interpreter) postponeMake(h protocol.Hash, b *record.Block, o *pb.Order, a *pb.OrderAnswer) error {
	lacking := slices.DeleteFunc(s.seatsOf(b.GetStripes()), func(seat seat) bool { return seat.piece().Node != 0 || !bytes.Equal(seat.piece().Form, o.Form) })
	rows, err := state.ListBlockWork(s.r, h)
	for _, w := range rows {
		lacksIt := (w.Class == state.ClassRebuild || w.Class == state.ClassSeal) &&
			slices.ContainsFunc(lacking, func(seat seat) bool { return seat.id == state.StripeOfWork(w.Hash) })
		// Count the failure against a pending parity check too: wrong parity makes a rebuild fail, and an unverified
		// stripe is given up only after enough failed checks.
		blocksParityOrder := w.Class == state.ClassSeal && w.Lane == state.SealBorn
		if lacksIt || blocksParityOrder || w.Class == state.ClassRedundancy || w.Class == state.ClassMove {
			s.postponeWork(w, a)
		}
	}
	return err
}

// flushStripes turns the collected items about stripes into commands.
func (s *interpreter) flushStripes() {
	for items := range slices.Chunk(s.pieces, state.MaxPieceBatch) {
		s.commands = append(s.commands, &record.Command{Body: &record.Command_PlacePieces{PlacePieces: &record.PlacePieces{Items: items}}})
	}
	for stripes := range slices.Chunk(s.stripes, state.MaxStripeBatch) {
		s.commands = append(s.commands, &record.Command{Body: &record.Command_AddStripes{AddStripes: &record.AddStripes{Stripes: stripes}}})
	}
	for computed := range slices.Chunk(s.checked, state.MaxStripeBatch) {
		s.commands = append(s.commands, &record.Command{Body: &record.Command_CheckStripes{CheckStripes: &record.CheckStripes{Surveyed: computed}}})
	}
	s.commands = append(s.commands, s.takeCommands()...)
	s.pieces, s.stripes, s.checked = nil, nil, nil
}

// SurveyedBlocks returns the blocks of a parity computation, and none for any other order.
func SurveyedBlocks(o *pb.Order) (hashes []protocol.Hash) {
	if o.Kind == pb.OrderKind_ORDER_KIND_SURVEY {
		for _, piece := range o.GetRecipe().GetPieces() {
			hashes = append(hashes, protocol.Hash(piece.Hash))
		}
	}
	return hashes
}
