package api

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/metaserver/api/survival"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// survivalSample bounds the block records that are read to see where copies are. They come in the order of their
	// hashes, so the first ones are a random sample.
	survivalSample = 20_000
	// stripedSample bounds the sampled blocks whose stripes are read too. Each stripe costs a random read.
	stripedSample = 4_000
	// weakSample bounds the stripes under repair that are added to the sample. A random sample may miss them, and the
	// loss of a zone can be fatal for a stripe that lacks only one shard.
	weakSample = 128
)

// sampleBlocks adds to c the locations of a sample of blocks, and the planned stripe placement for their erasure codes.
// It takes the codes from the sample, because a code stays in the cluster's list long after its last use.
func sampleBlocks(r state.Reader, c *survival.Cluster, counters *pb.Counters) error {
	seen, codes, count := map[string]bool{}, map[protocol.Code]bool{}, 0
	var failed error
	err := state.ScanBlocks(r, protocol.Hash{}, survivalSample, func(_ protocol.Hash, b *record.Block) bool {
		if count++; b.GetRefs() == 0 { // garbage, parity, or kept only by its stripe
			return true
		}
		if code := state.BlockCode(b); code != 0 {
			codes[code] = true
		}
		if len(b.GetStripes()) == 0 {
			copies := nodesOfCopies(b)
			if key := fmt.Sprint(copies); !seen[key] {
				seen[key], c.Stored = true, append(c.Stored, copies)
			}
		} else if len(c.Striped) < stripedSample {
			failed = addStriped(r, c, b)
		}
		return failed == nil
	})
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	if count == survivalSample || len(c.Striped) == stripedSample {
		c.FewestCopies = lowestStrength(counters)
	}
	if len(counters.GetStripesByStrength()) > 0 {
		if err := cmp.Or(sampleWeakStripes(r, c), sampleCrowdedStripe(r, c)); err != nil {
			return err
		}
	}
	c.Planned, err = listPlannedStripes(r, codes)
	return err
}

func sampleWeakStripes(r state.Reader, c *survival.Cluster) error {
	weak, err := state.ListWeakBlocks(r, weakSample)
	for i := 0; err == nil && i < len(weak); i++ {
		err = addStriped(r, c, weak[i])
	}
	return err
}

// sampleCrowdedStripe keeps the fault tolerance in agreement with the finding stripes-crowded.
func sampleCrowdedStripe(r state.Reader, c *survival.Cluster) error {
	s, err := state.FindCrowdedStripe(r)
	for i := 0; err == nil && i < len(s.GetPieces()); i++ {
		var b *record.Block
		if b, _, err = state.BlockRow(r, protocol.Hash(s.Pieces[i].Hash)); err == nil && b.GetRefs() > 0 {
			err = addStriped(r, c, b)
		}
	}
	return err
}

func nodesOfCopies(b *record.Block) (nodes []uint32) {
	for _, held := range b.GetCopies() {
		nodes = append(nodes, held.GetNode())
	}
	return nodes
}

func addStriped(r state.Reader, c *survival.Cluster, b *record.Block) error {
	striped := survival.Striped{Copies: nodesOfCopies(b)}
	for _, link := range b.GetStripes() {
		row, _, err := state.StripeRow(r, link.GetStripe())
		if err != nil {
			return err
		}
		s := survival.Stripe{Needed: protocol.Code(link.GetCode()).Data()}
		for _, piece := range row.GetPieces() {
			if piece.GetNode() != 0 {
				s.Nodes = append(s.Nodes, piece.GetNode())
			}
		}
		striped.Stripes = append(striped.Stripes, s)
	}
	c.Striped = append(c.Striped, striped)
	return nil
}

// lowestStrength returns the lowest redundancy of any block or stripe, as an equivalent number of copies; 0 if there
// are none.
func lowestStrength(c *pb.Counters) int {
	isUsed := func(n uint64) bool { return n > 0 }
	blocks, stripes := slices.IndexFunc(c.GetReferencedByCopies(), isUsed), slices.IndexFunc(c.GetStripesByStrength(), isUsed)
	if blocks < 0 || stripes < 0 {
		return max(blocks, stripes, 0)
	}
	return min(blocks, stripes)
}

// listPlannedStripes returns the target nodes of each partition for these erasure codes.
func listPlannedStripes(r state.Reader, codes map[protocol.Code]bool) (planned []survival.Stripe, err error) {
	if len(codes) == 0 {
		return nil, nil
	}
	p, err := state.ReadPlacing(r)
	if err != nil {
		return nil, err
	}
	for code := range codes {
		for partition := range uint32(protocol.Partitions) {
			if nodes := p.StripeNodes(code, partition); len(nodes) >= code.Pieces() {
				planned = append(planned, survival.Stripe{Nodes: nodes[:code.Pieces()], Needed: code.Data()})
			}
		}
	}
	return planned, nil
}
