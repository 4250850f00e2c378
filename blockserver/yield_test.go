package blockserver

import (
	"net/http"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/protocol"
)

// TestOnlyClientsMakeANodeBusy: a repair must not give way to its own reads.
func TestOnlyClientsMakeANodeBusy(t *testing.T) {
	n, plain := startReady(t), []byte("a block")
	n.mustPut(plain)
	for range 3 * yield.BusyRequests {
		if n.do(http.MethodGet, pathOf(plain), nil, protocol.HeaderOwnFile, "1"); n.users.IsBusy() {
			t.Fatal("the reads of other nodes make the node busy")
		}
	}
	wait.Until(t, "the reads of a client make the node busy", func() bool {
		n.do(http.MethodGet, pathOf(plain), nil)
		return n.users.IsBusy()
	})
}
