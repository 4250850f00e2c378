package join

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestASilentLeaderIsAskedOnce(t *testing.T) {
	const leader = "leader.test:7430"
	follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(protocol.NotLeader.HTTPStatus())
		_, _ = fmt.Fprintf(w, `{"kind": %q, "leader": %q}`, protocol.NotLeader, leader)
	}))
	defer follower.Close()
	var waits atomic.Int32
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		if addr == leader {
			waits.Add(1)
			return nil, context.DeadlineExceeded
		}
		return connect(follower.Listener.Addr().String())(ctx)
	}
	_, err := ask(t.Context(), []string{"one.test:7430", leader, "two.test:7430"}, PathRevive, nil, Request{}, dial)
	if !errors.Is(err, context.DeadlineExceeded) || waits.Load() != 1 {
		t.Errorf("after %d waits for the leader: %v", waits.Load(), err)
	}
}
