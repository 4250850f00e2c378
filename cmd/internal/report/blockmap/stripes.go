package blockmap

import (
	"slices"

	"github.com/ashlar/ashlar/client"
)

// isRelied reports whether the stripe can be used to reconstruct its blocks.
func isRelied(s client.Stripe) bool { return s.State != "forming" }

// IsCoded reports that a stripe protects the block.
func (b Block) IsCoded() bool { return slices.ContainsFunc(b.Stripes, isRelied) }

// MarkOfPiece returns the state of a shard.
func (b Block) MarkOfPiece(p client.Piece) Mark {
	switch {
	case p.Copy.Node == 0:
		return MarkWanted
	case slices.Contains(b.SilentNodes, uint32(p.Copy.Node)):
		return MarkSilent
	case !p.Copy.Trusted:
		return MarkUntrusted
	}
	return MarkCopy
}

// GoodStrength is the number of node failures that would lose the block. Unlike Strength, it does not count unreachable
// nodes.
func (b Block) GoodStrength() uint32 {
	strength := b.GoodCopies()
	for _, s := range b.Stripes {
		good := 0
		for _, p := range s.Pieces {
			if b.MarkOfPiece(p) == MarkCopy {
				good++
			}
		}
		if isRelied(s) {
			strength = max(strength, uint32(s.Code.Strength(good)))
		}
	}
	return strength
}

// WantedStrength is the value of GoodStrength at full redundancy.
func (b Block) WantedStrength() uint32 {
	strength := b.Redundancy
	for _, s := range b.Stripes {
		if s.State == "sealed" || s.State == "born" {
			strength = max(strength, uint32(s.Code.Strength(s.Code.Pieces())))
		}
	}
	return strength
}

// silentHolders returns the unreachable nodes that have a copy of the block or a shard that it relies on.
func (b Block) silentHolders() (nodes []uint32) {
	for _, c := range b.Copies {
		if b.markOf(c) == MarkSilent {
			nodes = append(nodes, c.Node)
		}
	}
	for _, s := range b.Stripes {
		for _, p := range s.Pieces {
			if isRelied(s) && b.MarkOfPiece(p) == MarkSilent {
				nodes = append(nodes, uint32(p.Copy.Node))
			}
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
