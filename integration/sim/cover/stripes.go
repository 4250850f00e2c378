package cover

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// StripeEvent is something that happens only in a world with stripes.
type StripeEvent int

// The events.
const (
	StripeAdded StripeEvent = iota
	StripeSealed
	StripeEnded
	DissolvedForming
	DissolvedSealed
	DissolvedEnding
	PieceEnded
	PieceRebuilt
	PieceMoved
	PieceRaised
	DownToPiece
	InTwoStripes
	CommittedByStripe
	SpentUsedAgain
	LeftOver
	DataComputed
	OtherForm
	Decoded
	stripeEventEnd
)

var stripeEventNames = [stripeEventEnd]string{
	"AddStripes", "Seal", "End", "Dissolve: forming", "Dissolve: sealed", "Dissolve: ending",
	"Piece: lost", "Piece: rebuilt", "Piece: moved", "Piece: version raised", "Drop: only the piece is left", "Block: in two stripes",
	"Commit: on one piece", "Commit: a spent block", "LeaveOver", "order: data computed", "order: other form", "checker: block decoded",
}

// Stripes counts each StripeEvent.
type Stripes [stripeEventEnd]int

// Add adds the counts of another run.
func (c *Stripes) Add(o Stripes) {
	for i := range c {
		c[i] += o[i]
	}
}

// Missing lists the events that never happened.
func (c *Stripes) Missing() (out []string) {
	for i, n := range c {
		if n == 0 {
			out = append(out, stripeEventNames[i])
		}
	}
	return out
}

// String returns a table of all counts.
func (c *Stripes) String() string {
	var b strings.Builder
	for i, n := range c {
		fmt.Fprintf(&b, "  %-32s %9d\n", stripeEventNames[i], n)
	}
	return b.String()
}

func (c *Stripes) count(e StripeEvent, happened bool) {
	if happened {
		c[e]++
	}
}

// CountStripe counts how an entry has changed the row of a stripe. One of the rows may be nil.
func (c *Stripes) CountStripe(before, after *record.Stripe) {
	const forming, sealed, ending = pb.StripeState_STRIPE_STATE_FORMING, pb.StripeState_STRIPE_STATE_SEALED, pb.StripeState_STRIPE_STATE_ENDING
	if before == nil {
		c[StripeAdded]++
		return
	}
	if after == nil {
		c.count(DissolvedForming, before.State == forming)
		c.count(DissolvedSealed, before.State == sealed)
		c.count(DissolvedEnding, before.State == ending)
		return
	}
	c.count(StripeSealed, before.State == forming && after.State == sealed)
	c.count(StripeEnded, before.State == sealed && after.State == ending)
	if before.State == forming {
		return
	}
	for at, was := range before.Pieces {
		is := after.Pieces[at]
		c.count(PieceEnded, was.Node != 0 && is.Node == 0)
		c.count(PieceRebuilt, was.Node == 0 && is.Node != 0)
		c.count(PieceMoved, was.Node != 0 && is.Node != 0 && was.Node != is.Node)
		c.count(PieceRaised, was.Node == is.Node && state.PieceVersion(was).Less(state.PieceVersion(is)))
	}
}

// CountBlock counts how an entry has changed the row of a block.
func (c *Stripes) CountBlock(before, after *record.Block) {
	gained, single := after.GetRefs() > before.GetRefs(), state.IsCoded(after) && len(after.Copies) == 1
	c.count(DownToPiece, single && len(before.GetCopies()) > 1)
	c.count(CommittedByStripe, single && gained)
	c.count(SpentUsedAgain, gained && before.GetRefs() == 0 && len(before.GetStripes()) > 0)
	c.count(InTwoStripes, len(before.GetStripes()) == 1 && len(after.GetStripes()) == 2)
	c.count(LeftOver, !before.GetLeftOver() && after.GetLeftOver() && len(before.GetStripes()) == 0)
}
