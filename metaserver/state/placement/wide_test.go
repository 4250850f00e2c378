package placement_test

import (
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/metaserver/state/placement"
	"github.com/ashlar/ashlar/protocol"
)

// TestTablesOfCodes computes tables with as many wanted places as a stripe has pieces. The first one begins with
// the table for three copies, as the first table of a code does. The second is that after the loss of a node.
func TestTablesOfCodes(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		draw := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 0)).IntN
		in := placement.Input{Partitions: 1 + draw(64), Redundancy: 3, Spares: 2}
		pieces := 3 + draw(protocol.MaxPieces-2)
		for id := range uint32(pieces + draw(10)) {
			in.Nodes = append(in.Nodes, randomNode(draw, id+1))
		}
		for range 2 {
			in.Previous, in.PreviousRedundancy = placement.Compute(in), in.Redundancy
			if in.Redundancy == pieces {
				in.Nodes = in.Nodes[1:]
			}
			in.Redundancy, in.Spares = pieces, protocol.MaxParityBlocks
			checkTable(rt, in, placement.Compute(in))
		}
	})
}
