//go:build scenarios

package rebuild

import (
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/protocol"
)

type numberedSource struct {
	inventory.Source
	node protocol.NodeID
}

func (s numberedSource) Node() protocol.NodeID { return s.node }

func TestRebuildCountsEachNodeOnce(t *testing.T) {
	sources := []inventory.Source{numberedSource{node: 1}, numberedSource{node: 2}, numberedSource{node: 1}, numberedSource{}, numberedSource{}}
	if got := countDistinctNodes(sources); got != 4 {
		t.Errorf("counted %d nodes, want 4", got)
	}
}
