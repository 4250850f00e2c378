package blockserver

import (
	"net/http"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

func (n *node) awaitReadyz() {
	n.t.Helper()
	wait.Until(n.t, "/readyz succeeds", func() bool { return n.do(http.MethodGet, "/readyz", nil).StatusCode == http.StatusOK })
}

func TestReadyzWaitsUntilTheNodeHasCaughtUp(t *testing.T) {
	t.Parallel()
	r := newRegistrar(t)
	const refusals = 1 << 40
	r.behind.Store(refusals)
	n := startNode(t, configFor(t, r.addr))
	wait.Until(t, "the node has asked twice", func() bool { return r.behind.Load() <= refusals-2 })
	n.mustPut([]byte("it serves meanwhile"))
	n.wantKind(n.do(http.MethodGet, "/readyz", nil), protocol.Busy)
	r.behind.Store(0)
	n.awaitReadyz()
}
