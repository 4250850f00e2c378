package schedule

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// stripe is the row of a stripe, with the records of its blocks once they are needed.
type stripe struct {
	*record.Stripe
	id     uint64
	code   protocol.Code
	blocks []*record.Block
}

// readStripe returns nil if there is no such stripe, or if it cannot be read.
func (p *planningState) readStripe(id uint64) *stripe {
	row, found, err := state.StripeRow(p.r, id)
	if p.noteError(err); !found {
		return nil
	}
	return &stripe{Stripe: row, id: id, code: protocol.Code(row.Code)}
}

// blocksOf returns the records of a stripe's blocks, by position. One that cannot be read is empty.
func (p *planningState) blocksOf(s *stripe) []*record.Block {
	for at := len(s.blocks); at < len(s.Pieces); at++ {
		b, found, err := state.BlockRow(p.r, s.hashAt(at))
		if p.noteError(err); !found {
			b = &record.Block{}
		}
		s.blocks = append(s.blocks, b)
	}
	return s.blocks
}

func (s *stripe) hashAt(at int) protocol.Hash { return protocol.Hash(s.Pieces[at].Hash) }

func (s *stripe) isForming() bool { return s.State == pb.StripeState_STRIPE_STATE_FORMING }

func (s *stripe) isSealed() bool { return s.State == pb.StripeState_STRIPE_STATE_SEALED }

func (s *stripe) isUnverified() bool { return s.State == pb.StripeState_STRIPE_STATE_BORN }

func (s *stripe) replacesCopies() bool { return state.ReplacesCopies(s.State) }

// strengthBy returns a stripe's redundancy as an equivalent number of copies, from the shards for which counts returns
// true.
func (s *stripe) strengthBy(counts func(*record.Piece) bool) int {
	pieces := 0
	for _, piece := range s.Pieces {
		if piece.Node != 0 && counts(piece) {
			pieces++
		}
	}
	return s.code.Strength(pieces)
}

// seat is the position of a block in one of its stripes.
type seat struct {
	*stripe
	at int
}

func (s seat) piece() *record.Piece { return s.Pieces[s.at] }

// seatsOf resolves a block's links to its positions in stripes.
func (p *planningState) seatsOf(links []*record.StripeLink) (seats []seat) {
	for _, l := range links {
		if s := p.readStripe(l.Stripe); s != nil && uint64(l.Position) < uint64(len(s.Pieces)) {
			seats = append(seats, seat{s, int(l.Position)})
		}
	}
	return seats
}

// seatsOn returns the stripe positions of a block whose shard is on the node. They share one file, and so one encoding,
// unless that file was lost and stored again before the loss was recorded.
func (p *planningState) seatsOn(b *record.Block, node uint32) []seat {
	if !state.HasPieceOn(b, node) {
		return nil
	}
	return slices.DeleteFunc(p.seatsOf(b.Stripes), func(s seat) bool { return s.piece().Node != node })
}

// isOpenFor reports whether the shard s is missing or misplaced, and node is a target of its stripe that holds no shard
// yet.
func (p *planningState) isOpenFor(s seat, node uint32) bool {
	return !slices.Contains(p.placing.WantedForStripe(s.code, s.Partition), s.piece().Node) && slices.Contains(p.placing.FreeNodes(s.Stripe), node)
}

// standingOf compares where a block's copies and shards are with where they belong.
func (p *planningState) standingOf(h protocol.Hash, b *record.Block) state.Standing {
	s, err := p.placing.ReadStanding(p.r, h[:], b)
	p.noteError(err)
	return s
}

func (p *planningState) mayDissolve(s *stripe) bool {
	may, err := p.placing.MayDissolve(p.r, p.cluster, s.id, s.Stripe)
	p.noteError(err)
	return may
}

func (p *planningState) isBrokenForming(s *stripe) bool {
	broken, err := state.IsBrokenForming(p.r, p.cluster, s.Stripe)
	p.noteError(err)
	return broken
}

// whyStripeKeepsCopies says why a block's stripes prevent dropping its surplus copies, or returns "" if they do not.
func (p *planningState) whyStripeKeepsCopies(obs *Observation, b *record.Block) (why string) {
	if len(b.GetStripes()) == 0 {
		return ""
	}
	copies, err := p.placing.CopiesForDrop(p.r, p.cluster, b)
	switch p.noteError(err); {
	case copies > p.placing.RedundancyOf(b):
		return "the stripe must be sealed and whole before other copies are dropped"
	case copies >= p.placing.Redundancy:
		return ""
	}
	for _, s := range p.seatsOf(b.Stripes) {
		if !s.isSealed() {
			continue
		}
		reliable := s.strengthBy(func(piece *record.Piece) bool {
			n := obs.node(piece.Node)
			return n != nil && !n.IsUnreliable()
		})
		if reliable >= state.CopiesUpAfterDrop(p.cluster.Settings, state.CopiesLike(s.code)) {
			return ""
		}
		why = "too many shards of the stripe are on nodes that do not respond or lack a disk"
	}
	return why
}

// newMakeOrder returns an order to store a shard on a node, or nil if the shard can be neither fetched nor
// reconstructed. A node that has the file only verifies it and raises its version. The order has a stripe descriptor if
// there is no copy to fetch, or if doubtful says that the recorded copies may be unusable.
func (p *planningState) newMakeOrder(obs *Observation, s seat, b *record.Block, node uint32, doubtful bool) *pb.Order {
	piece := s.piece()
	o := &pb.Order{
		Kind: pb.OrderKind_ORDER_KIND_MAKE, Hash: piece.Hash, Version: state.VersionToPB(p.version), Form: piece.Form, Size: piece.Size,
		Sources: p.sourcesFrom(obs, b, piece.Node, node), CanWait: !p.isLastShard(obs, s) && !p.freesSpace(s.stripe),
	}
	hasCopy := len(o.Sources) > 0 || copyOn(b, node) != nil
	if !hasCopy || doubtful {
		o.Recipe = p.descriptorFor(obs, s)
	}
	if !hasCopy && o.Recipe == nil {
		return nil
	}
	return o
}

// descriptorFor returns the descriptor of a stripe with the sources that respond, or nil if they are too few to compute the shard.
func (p *planningState) descriptorFor(obs *Observation, s seat) *pb.Recipe {
	descriptor, others := &pb.Recipe{Stripe: s.id, Code: s.Code}, 0
	for at, b := range p.blocksOf(s.stripe) {
		piece := s.Pieces[at]
		part := &pb.RecipePiece{Hash: piece.Hash, Form: piece.Form, Size: piece.Size}
		if at != s.at {
			part.Sources = p.sourcesFrom(obs, b, piece.Node, 0)
		}
		if descriptor.Pieces = append(descriptor.Pieces, part); len(part.Sources) > 0 {
			others++
		}
	}
	if others < s.code.Data() {
		return nil
	}
	return descriptor
}

// sourcesFrom lists the addresses to copy a block from, like sourcesOf, but puts the node first at the front, because
// the other copies may be encoded differently.
func (p *planningState) sourcesFrom(obs *Observation, b *record.Block, first, target uint32) []string {
	sources := p.sourcesOf(obs, b, target, 0)
	if n := obs.node(first); n != nil {
		if at := slices.Index(sources, n.Address); at > 0 {
			return slices.Insert(slices.Delete(sources, at, at+1), 0, n.Address)
		}
	}
	return sources
}

// findComputable returns the block's position in a stripe whose other shards can be read now.
func (p *planningState) findComputable(obs *Observation, b *record.Block) (seat, bool) {
	for _, s := range p.seatsOf(b.GetStripes()) {
		if p.descriptorFor(obs, s) != nil {
			return s, true
		}
	}
	return seat{}, false
}
