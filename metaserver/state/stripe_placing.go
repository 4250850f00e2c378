package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The shards of a stripe belong on the target (wanted) nodes of its partition, in the placement table of its code. Any
// shard may be on any of them. So a layout change moves only the shards on nodes that are no longer targets.

// StripeNodes returns all nodes of a partition in an erasure code's placement table: first the target nodes, then the
// spares.
func (p *Placing) StripeNodes(code protocol.Code, partition uint32) []uint32 {
	own := ownTable(p.Layout, uint32(code))
	if own == nil || partition >= protocol.Partitions {
		return nil
	}
	size := int(own.Width) * placeSize
	return unpackTable(own.Table[int(partition)*size:][:size], own.Width).Places
}

// WantedForStripe returns the nodes where the shards of a stripe belong. Each node that is away is replaced by a spare
// from the zone with the fewest shards. If the spares are not enough, other nodes follow (layout_fallback.go). There
// are fewer than k+m if those run out too.
func (p *Placing) WantedForStripe(code protocol.Code, partition uint32) (wanted []uint32) {
	nodes := p.StripeNodes(code, partition)
	if len(nodes) == 0 {
		return nil
	}
	var spares []uint32
	for at, node := range nodes {
		switch {
		case slices.Contains(p.Away, node):
		case at < code.Pieces():
			wanted = append(wanted, node)
		default:
			spares = append(spares, node)
		}
	}
	for len(wanted) < code.Pieces() && len(spares) > 0 {
		zones := p.zonesOf(wanted)
		best := slices.MinFunc(spares, func(x, y uint32) int {
			return countEqual(zones, findNode(p.Nodes, x).GetZone()) - countEqual(zones, findNode(p.Nodes, y).GetZone())
		})
		wanted = append(wanted, best)
		spares = slices.DeleteFunc(spares, func(node uint32) bool { return node == best })
	}
	return p.addFallbacks(wanted, partition, code.Pieces())
}

// FreeNodes returns the placement targets of a stripe that store none of its shards yet.
func (p *Placing) FreeNodes(s *record.Stripe) []uint32 {
	taken := pieceNodes(s)
	return slices.DeleteFunc(p.WantedForStripe(protocol.Code(s.Code), s.Partition), func(node uint32) bool { return slices.Contains(taken, node) })
}

// IsWhole reports whether every shard of a stripe is on one of its target nodes, and none is suspected missing.
func (p *Placing) IsWhole(c *record.Cluster, s *record.Stripe) bool {
	wanted := p.WantedForStripe(protocol.Code(s.Code), s.Partition)
	return countPieces(s, func(piece *record.Piece) bool { return IsTrustedPiece(c, piece) && slices.Contains(wanted, piece.Node) }) == len(s.Pieces)
}

// IsSpread reports whether no zone holds more than m shards of a stripe. It is also true if there is only one zone,
// or if an operator has accepted the loss of one. That acceptance holds for the code: buckets share blocks, so a
// stripe has no bucket.
func (p *Placing) IsSpread(c *record.Cluster, s *record.Stripe) bool {
	return !p.isCrowded(protocol.Code(s.Code), pieceNodes(s)) || !p.needsSpread(c, s.Code)
}

func (p *Placing) isCrowded(code protocol.Code, nodes []uint32) bool {
	zones := p.zonesOf(nodes)
	return slices.ContainsFunc(zones, func(zone string) bool { return countEqual(zones, zone) > code.Parity() })
}

func (p *Placing) needsSpread(c *record.Cluster, code uint32) bool {
	at, known := findCode(c, code)
	return !(known && c.Codes[at].AcceptsZoneLoss) && countDistinct(placeableZones(sitesOf(p.Nodes))) > 1
}

// ReadStanding evaluates a block's placement as StandingOf does, and also finds its shards that must move. A shard
// stays in place while no target node is free, because a pending move that cannot run would stall the rebalancing scan.
func (p *Placing) ReadStanding(r Reader, hash []byte, b *record.Block) (Standing, error) {
	standing := p.StandingOf(hash, b)
	for _, l := range b.Stripes {
		code := protocol.Code(l.Code)
		if l.Node == 0 || slices.Contains(p.WantedForStripe(code, l.Partition), l.Node) {
			continue
		}
		s, err := readLinked(r, l)
		if err != nil {
			return standing, err
		}
		if len(p.FreeNodes(s)) == 0 {
			continue
		}
		standing.Misplaced = append(standing.Misplaced, l)
		if !isForming(l) {
			present := countPieces(s, func(piece *record.Piece) bool {
				return !slices.Contains(p.Away, piece.Node) && (p.level < 5 || IsMember(findNode(p.Nodes, piece.Node)))
			})
			standing.Counting = max(standing.Counting, code.Strength(present))
		}
	}
	return standing, nil
}

// CopiesForDrop returns how many non-suspect copies, besides shards, must remain when a surplus copy is deleted. That
// is the block's replication factor, or at least the cluster's while the block relies on a stripe that is not sealed
// and intact (DropNeedsWhole).
func (p *Placing) CopiesForDrop(r Reader, c *record.Cluster, b *record.Block) (uint32, error) {
	copies := p.RedundancyOf(b)
	if _, coded := askedCode(b); len(b.GetStripes()) == 0 || b.Refs > 0 && (coded == 0 || !isSealedIn(b)) {
		return copies, nil
	}
	for _, l := range b.Stripes {
		s, err := readLinked(r, l)
		if err != nil {
			return p.Redundancy, err
		}
		// A stripe that has lost too many shards may never finish being retired (STRIPE_STATE_ENDING). Its nodes can
		// still be drained.
		ending := s.State == pb.StripeState_STRIPE_STATE_ENDING && len(b.Stripes) == 1
		if own := s.Pieces[l.Position]; isSealed(l) && p.isSound(c, s) || ending && IsTrustedPiece(c, own) && p.isUp(own.Node) {
			return copies, nil
		}
	}
	return max(copies, p.Redundancy), nil
}

// isSound reports whether all shards of a stripe are in place, and enough of their nodes are up to allow deleting
// surplus copies.
func (p *Placing) isSound(c *record.Cluster, s *record.Stripe) bool {
	code := protocol.Code(s.Code)
	up := countPieces(s, func(piece *record.Piece) bool { return p.isUp(piece.Node) })
	return code.Strength(up) >= CopiesUpAfterDrop(c.Settings, CopiesLike(code)) && p.IsWhole(c, s)
}

func (p *Placing) isUp(node uint32) bool {
	return findNode(p.Nodes, node).GetState() == pb.NodeState_NODE_STATE_UP
}

// MayDissolve reports whether a stripe may be deleted (DissolveGuard): without it, each referenced block must still
// have the copies that CopiesForDrop requires. A stripe under construction that can no longer be completed
// (IsBrokenForming) may always be deleted.
func (p *Placing) MayDissolve(r Reader, c *record.Cluster, id uint64, s *record.Stripe) (bool, error) {
	if broken, err := IsBrokenForming(r, c, s); broken || err != nil {
		return broken, err
	}
	for _, piece := range s.Pieces {
		b := &record.Block{}
		if _, err := load(r, keyBlock(piece.Hash), b); err != nil {
			return false, err
		}
		if b.Refs == 0 {
			continue
		}
		removeLink(b, id)
		needed, err := p.CopiesForDrop(r, c, b)
		trusted := trustedNodes(c, b)
		if err != nil || len(trusted) < int(needed) {
			return false, err
		}
		if up := slices.DeleteFunc(trusted, func(node uint32) bool { return !p.isUp(node) }); len(up) < CopiesUpAfterDrop(c.Settings, needed) {
			return false, nil
		}
	}
	return true, nil
}

// IsBrokenForming reports whether fewer than k blocks of a stripe under construction have a copy. Such a stripe can
// neither be completed nor reconstruct a lost block, and only prevents its remaining blocks from joining another
// stripe. The result is false below feature level 4.
func IsBrokenForming(r Reader, c *record.Cluster, s *record.Stripe) (bool, error) {
	if s.State != pb.StripeState_STRIPE_STATE_FORMING || c.Settings.GetFeatureLevel() < 4 {
		return false, nil
	}
	lacks := protocol.Code(s.Code).Data()
	isOnMember := func(held *record.Held) bool { return !isRemoved(c, held.Node) }
	for at := 0; at < len(s.Pieces) && lacks > 0; at++ {
		b := &record.Block{}
		if _, err := load(r, keyBlock(s.Pieces[at].Hash), b); err != nil {
			return false, err
		}
		if slices.ContainsFunc(b.Copies, isOnMember) {
			lacks--
		}
	}
	return lacks > 0, nil
}
