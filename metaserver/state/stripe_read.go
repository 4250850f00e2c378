package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// StripeRow returns the row of a stripe; nil and false if it has none.
func StripeRow(r Reader, id uint64) (*record.Stripe, bool, error) {
	s := &record.Stripe{}
	ok, err := load(r, keyStripe(id), s)
	if err != nil || !ok {
		return nil, false, err
	}
	return s, true, nil
}

// readLinked reads the stripe that a block links to, and fails unless the stripe has a shard at the link's position.
func readLinked(r Reader, l *record.StripeLink) (*record.Stripe, error) {
	s, _, err := StripeRow(r, l.Stripe)
	if err == nil && uint64(l.Position) >= uint64(len(s.GetPieces())) {
		return nil, missingStripeError(l.Stripe)
	}
	return s, err
}

func missingStripeError(id uint64) error {
	return protocol.Errorf(protocol.Corrupt, "a block is in stripe %016x, whose row is missing or damaged", id)
}

// ScanStripes passes up to limit stripes with ids above after to fn, in the order of their ids, until fn returns false.
func ScanStripes(r Reader, after uint64, limit int, fn func(id uint64, s *record.Stripe) bool) error {
	if limit <= 0 {
		return nil
	}
	seen := 0
	return scanRowsBetween(r, append(keyStripe(after), 0), prefixEnd([]byte{tableStripes}), func(key []byte, s *record.Stripe) bool {
		seen++
		return fn(binary.BigEndian.Uint64(key[1:]), s) && seen < limit
	})
}

// PositionOf returns the place of a block among the shards of a stripe, or -1.
func PositionOf(s *record.Stripe, hash []byte) int {
	return slices.IndexFunc(s.GetPieces(), func(piece *record.Piece) bool { return bytes.Equal(piece.Hash, hash) })
}

// listStripeWork lists the rows of the schedule index for the stripes of a block.
func listStripeWork(r Reader, b *record.Block) (out []DueWork, err error) {
	for _, l := range b.Stripes {
		s, err := readLinked(r, l)
		if err != nil {
			return nil, err
		}
		if out, err = appendFoundWork(out, r, StripeWorkHash(l.Stripe), stripeFootprintOf(s).works); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// substitutesOf returns usually m nodes for degraded reads of a block: those with other shards of its most redundant stripe.
// So one of a block's nodes responds while any m are down. There are none if the other shards are too few.
func substitutesOf(r Reader, c *record.Cluster, b *record.Block) (nodes []uint32, err error) {
	best := 0
	for _, l := range b.Stripes {
		s, err := readLinked(r, l)
		if err != nil {
			return nil, err
		}
		// Start with the shard after the block's own, to spread degraded reads across nodes.
		others := slices.Concat(s.Pieces[l.Position+1:], s.Pieces[:l.Position])
		others = slices.DeleteFunc(others, func(piece *record.Piece) bool { return piece.Node == 0 || isRemoved(c, piece.Node) })
		code := protocol.Code(s.Code)
		if strength := code.Strength(len(others)); strength > best {
			best, nodes = strength, chooseSubstitutes(c, b, others, code.Parity())
			if nodes, err = addOtherZone(r, c, b, nodes, others); err != nil {
				return nil, err
			}
		}
	}
	return nodes, nil
}

// addOtherZone adds the node of a shard in a second zone if all nodes are in one. While shards move, their old copies can
// keep a stripe readable without a zone that has more than m of them.
func addOtherZone(r Reader, c *record.Cluster, b *record.Block, nodes []uint32, others []*record.Piece) ([]uint32, error) {
	if c.GetCounters().GetMovingBlocks() == 0 {
		return nodes, nil
	}
	var first string
	for i, id := range chooseSubstitutes(c, b, others, len(others)) {
		n := &record.Node{}
		switch _, err := load(r, keyNode(id), n); {
		case err != nil:
			return nil, err
		case i == 0:
			first = n.Zone
		case n.Zone == first:
		case slices.Contains(nodes, id):
			return nodes, nil
		default:
			return append(nodes, id), nil
		}
	}
	return nodes, nil
}

// chooseSubstitutes picks nodes for a degraded read. It skips nodes with a copy of the block, and puts absent nodes
// last.
func chooseSubstitutes(c *record.Cluster, b *record.Block, others []*record.Piece, count int) []uint32 {
	var present, away []uint32
	for _, piece := range others {
		switch _, holds := findHeld(b.Copies, piece.Node); {
		case holds:
		case slices.Contains(c.Away, piece.Node):
			away = append(away, piece.Node)
		default:
			present = append(present, piece.Node)
		}
	}
	nodes := slices.Concat(present, away)
	return nodes[:min(len(nodes), count)]
}

// fillStripes adds erasure coding details to a block info response. If p is nil, it omits the shards' target nodes.
func fillStripes(ans *pb.BlockInfoAnswer, r Reader, c *record.Cluster, p *Placing, b *record.Block) error {
	ans.Code = uint32(BlockCode(b))
	for _, l := range b.Stripes {
		s, err := readLinked(r, l)
		if err != nil {
			return err
		}
		info := &pb.StripeInfo{
			Stripe: l.Stripe, Code: s.Code, State: s.State, Partition: s.Partition, Position: l.Position, Pieces: pieceInfos(c, s), Unchecked: s.Unchecked,
		}
		if p != nil {
			info.Wanted, info.Whole = p.WantedForStripe(protocol.Code(s.Code), s.Partition), p.IsWhole(c, s)
		}
		if slices.Contains(info.Wanted, l.Node) && !slices.Contains(ans.Wanted, l.Node) {
			ans.Wanted = append(ans.Wanted, l.Node)
		}
		ans.Stripes, ans.Redundancy = append(ans.Stripes, info), max(ans.Redundancy, 1)
	}
	strength, err := Strength(r, c, b)
	if err != nil {
		return err
	}
	ans.Strength = uint32(strength)
	ans.StandIns, err = substitutesOf(r, c, b)
	return err
}

func pieceInfos(c *record.Cluster, s *record.Stripe) []*pb.PieceInfo {
	infos := make([]*pb.PieceInfo, len(s.Pieces))
	for i, piece := range s.Pieces {
		infos[i] = &pb.PieceInfo{Hash: piece.Hash, Form: piece.Form, Size: piece.Size, Use: piece.Use}
		if piece.Node != 0 {
			infos[i].Copy = &pb.BlockCopy{Node: piece.Node, Version: VersionToPB(PieceVersion(piece)), Trusted: IsTrustedPiece(c, piece)}
		}
	}
	return infos
}

// PresentCodes returns those of the cluster's codes that some bucket or stripe still has.
func PresentCodes(r Reader) ([]*pb.CodeUse, error) {
	cluster, err := ClusterRow(r)
	if err != nil || len(cluster.GetCodes()) == 0 {
		return nil, err
	}
	return currentCodes(r, cluster)
}

func currentCodes(r Reader, cluster *record.Cluster) ([]*pb.CodeUse, error) {
	found := map[uint32]bool{}
	err := scanRows(r, []byte{tableBuckets}, func(_ []byte, row *record.Bucket) bool {
		if row.Code != 0 {
			found[row.Code] = true
		}
		return len(found) < len(cluster.Codes)
	})
	return slices.DeleteFunc(slices.Clone(cluster.Codes), func(use *pb.CodeUse) bool { return !found[use.Code] && use.Stripes == 0 }), err
}

// Converting describes a bucket whose existing objects are being converted to its redundancy.
type Converting struct {
	// Bucket is empty for the search for buckets that need a conversion (stripe_convertsearch.go).
	Bucket string
	// Code is the target erasure code, or 0 for a conversion to replication.
	Code protocol.Code
	// Copies is the bucket's replication factor; 0 means the cluster's.
	Copies uint32
	// Converted counts the objects so far, and Objects all that the bucket has, with old versions and the trash.
	Converted, Objects uint64
}

// Conversions returns up to limit running conversions, sorted by bucket.
func Conversions(r Reader, limit int) (list []Converting, err error) {
	err = scanRows(r, []byte{tableConversions}, func(key []byte, c *record.Conversion) bool {
		list = append(list, Converting{Bucket: string(key[1:]), Converted: c.Converted})
		return len(list) < limit
	})
	for i := 0; i < len(list) && err == nil; i++ {
		c := &list[i]
		row, failed := BucketRow(r, c.Bucket)
		used, alsoFailed := readUsage(r, c.Bucket)
		if err = cmp.Or(failed, alsoFailed); err == nil {
			c.Code, c.Copies = protocol.Code(row.Code), row.Redundancy
			c.Objects = used.toPB(c.Bucket, row).GetTotal().GetObjects()
		}
	}
	return list, err
}
