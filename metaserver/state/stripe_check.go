package state

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// checkCodes checks that the cluster's list of erasure codes has no duplicates and includes every bucket's code. A
// block reference may still name a code that was removed from the list.
func checkCodes(w *world) error {
	last := uint32(0)
	for _, use := range w.cluster.Codes {
		code := protocol.Code(use.Code)
		if code.Check() != nil || use.Code <= last || w.cluster.AskedRedundancies>>CopiesLike(code)&1 == 0 {
			return brokenInvariant("codes", "the cluster has the code %s after %s, or no table for its left-over blocks", code, protocol.Code(last))
		}
		last = use.Code
	}
	for b := range w.buckets.all {
		if _, known := findCode(w.cluster, b.row.Code); !known && b.row.Code != 0 {
			return brokenInvariant("codes", "bucket %s asks for the code %s, of which nothing is known", b.key, protocol.Code(b.row.Code))
		}
	}
	for b := range w.blocks.all {
		for _, l := range b.row.Levels {
			if _, code := SplitRedundancy(l.Redundancy); code != 0 && w.cluster.AskedRedundancies>>CopiesLike(code)&1 == 0 {
				return brokenInvariant("codes", "block %x asks for the code %s, whose left-over blocks have no table", b.key, code)
			}
		}
		if code, _ := askedCode(b.row); b.row.LeftOver && code == 0 && !IsBornIn(b.row) {
			return brokenInvariant("codes", "block %x is left over, and nothing asks for a code", b.key)
		}
	}
	return checkStripesOfCodes(w)
}

// checkStripes checks that the rows of stripes and the links in block records match exactly.
func checkStripes(w *world) error {
	links := 0
	for b := range w.blocks.all {
		if links += len(b.row.Stripes); len(b.row.Stripes) > maxLinks || (IsParity(b.row) || IsBornIn(b.row)) && len(b.row.Stripes) > 1 {
			return brokenInvariant("stripes", "block %x is in %d stripes", b.key, len(b.row.Stripes))
		}
	}
	for s := range w.stripes.all {
		id := binary.BigEndian.Uint64(s.key)
		if err := checkStripe(w, id, s.row); err != nil {
			return brokenInvariant("stripes", "stripe %016x %v", id, err)
		}
		links -= len(s.row.Pieces)
	}
	if links != 0 {
		return brokenInvariant("stripes", "%d links of blocks lead to no shard", links)
	}
	return nil
}

func checkStripe(w *world, id uint64, s *record.Stripe) error {
	_, known := findCode(w.cluster, s.Code)
	_, named := pb.StripeState_name[int32(s.State)]
	nodes := pieceNodes(s)
	slices.Sort(nodes)
	switch {
	case !known || !named || len(s.Pieces) != protocol.Code(s.Code).Pieces() || s.Partition >= protocol.Partitions:
		return fmt.Errorf("has the code %s, %d blocks, state %d and partition %d", protocol.Code(s.Code), len(s.Pieces), s.State, s.Partition)
	case (s.Surveyor != 0) != (s.State == pb.StripeState_STRIPE_STATE_FORMING):
		return fmt.Errorf("is in state %s with node %d recorded for its parity computation", s.State, s.Surveyor)
	case s.Unchecked && s.State != pb.StripeState_STRIPE_STATE_ENDING:
		return fmt.Errorf("is unchecked in state %s", s.State)
	case !isAscending(nodes):
		return fmt.Errorf("has two shards on one of the nodes %v", nodes)
	}
	for at, piece := range s.Pieces {
		b, _ := w.blocks.find(piece.Hash)
		if err := checkPiece(id, s, at, b); err != nil {
			return fmt.Errorf("has block %x, %w", piece.Hash, err)
		}
	}
	return nil
}

// checkPiece checks that a shard is a recorded copy of a live block, at a version that the copy has had.
func checkPiece(id uint64, s *record.Stripe, at int, b *record.Block) error {
	i := slices.IndexFunc(b.GetStripes(), func(l *record.StripeLink) bool { return l.Stripe == id })
	if i < 0 || b.Phase != record.Block_LIVE {
		return fmt.Errorf("which is %s, or not linked to it", phaseName(b.GetPhase()))
	}
	l, piece := b.Stripes[i], s.Pieces[at]
	held, counted := findHeld(b.Copies, piece.Node)
	switch {
	case l.Code != s.Code || l.State != s.State || l.Partition != s.Partition || l.Position != uint32(at) || l.Node != piece.Node:
		return fmt.Errorf("whose link says %v", l)
	case piece.Use != useOf(b, i) || (len(piece.Form) == 0) != isParityLink(l):
		return fmt.Errorf("with the form %x and the use %s, where its record says %s", piece.Form, piece.Use, useOf(b, i))
	case piece.Node != 0 && (!counted || HeldVersion(b.Copies[held]).Less(PieceVersion(piece))):
		return fmt.Errorf("whose shard on node %d at %s is no counted copy", piece.Node, PieceVersion(piece))
	}
	return nil
}

// checkStripeCounts checks that each node's counts of stripes equal a recount.
func checkStripeCounts(w *world) error {
	counts := make([]record.Node, len(w.nodes))
	for s := range w.stripes.all {
		if f := stripeFootprintOf(s.row); f.protects() {
			for _, node := range f.nodes {
				f.countOn(&counts[node-1], 1)
			}
		}
	}
	for i, n := range w.nodes {
		if !slices.Equal(n.row.StripesByStrength, counts[i].StripesByStrength) {
			return brokenInvariant("critical", "node %d counts %d stripes by strength, recounted %d", i+1, n.row.StripesByStrength, counts[i].StripesByStrength)
		}
	}
	return nil
}

// checkConversions checks that the cursor of each conversion lies within its bucket. If no conversion is running,
// every page of an object's block list must have the object's replication factor or code.
func checkConversions(w *world) (err error) {
	for c := range w.conversions.all {
		if string(c.key) == allBuckets {
			continue
		}
		cursor := c.row.Cursor
		if len(cursor) > 0 && (strings.IndexByte(convertedTables, cursor[0]) < 0 || !bytes.HasPrefix(cursor, keyOfName(cursor[0], string(c.key), ""))) {
			return brokenInvariant("conversions", "that of bucket %s is at %q", c.key, cursor)
		}
	}
	eachObject(w, func(o *record.Object) {
		if len(o.Upload) == 0 || w.conversions.count > 0 {
			return
		}
		for p := range w.pages.withPrefix(o.Upload) {
			if p.row.Redundancy != o.Redundancy {
				err = brokenInvariant("conversions", "page %x asks for %d, and its object for %d", p.key, p.row.Redundancy, o.Redundancy)
			}
		}
	})
	return err
}
