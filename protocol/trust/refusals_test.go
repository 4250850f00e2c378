package trust_test

import (
	"errors"
	"io"
	"maps"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// TestRefusals: every refusal has a name of its own, and is counted under it.
func TestRefusals(t *testing.T) {
	var c trust.Refusals
	c.Count(nil)
	c.Count(protocol.Errorf(protocol.NotFound, "no block"))
	for why := range protocol.Refusal(protocol.RefusalCount) {
		for range int(why) + 1 {
			c.Count(protocol.Errorf(protocol.Unauthorized, "asked by a batch: %w", why.Errorf("it ended: %w", io.EOF)))
		}
	}
	c.Count(protocol.Errorf(protocol.Unauthorized, "without a reason"))
	seen := maps.Collect(c.All())
	if len(seen) != protocol.RefusalCount || seen[""] != 0 || seen["other"] != 2 || seen["web-page"] != uint64(protocol.RefusedPage)+1 {
		t.Errorf("the counts are %v", seen)
	}
	if err := protocol.RefusedKey.Errorf("it ended: %w", io.EOF); !errors.Is(err, io.EOF) || err.Detail != "it ended: EOF" {
		t.Errorf("the error is %v", err)
	}
	(*trust.Refusals)(nil).Count(protocol.RefusedKey.Errorf("nobody counts"))
}
