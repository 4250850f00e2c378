//go:build scenarios

package rebuild

import (
	"math"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/protocol"
)

// sourceAt is a source that has seen this generation.
type sourceAt struct {
	inventory.Source
	generation uint32
}

func (s sourceAt) HighestSeen() protocol.Version {
	return protocol.Version{Generation: s.generation, Counter: 1}
}

// TestNextGeneration: the cluster can start the generation that rebuild names, even if a
// damaged blockserver reports an absurd one.
func TestNextGeneration(t *testing.T) {
	for _, c := range []struct {
		backup uint32
		seen   []uint32
		want   uint32
	}{
		{1, []uint32{1, 3, 2}, 4},
		{5, []uint32{1}, 6},
		{1, []uint32{1, math.MaxUint32}, protocol.MaxMetGeneration + 1},
	} {
		var sources []inventory.Source
		for _, g := range c.seen {
			sources = append(sources, sourceAt{generation: g})
		}
		got := nextGeneration(protocol.Manifest{Version: protocol.Version{Generation: c.backup, Counter: 9}}, sources)
		if got != c.want || protocol.CheckGeneration(got) != nil {
			t.Errorf("%+v: %d", c, got)
		}
	}
}
