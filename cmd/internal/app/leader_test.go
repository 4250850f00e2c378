package app

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
)

// listenWithoutAnswer is like the port of a stopped process, whose kernel still accepts connections.
func listenWithoutAnswer(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener.Addr().String()
}

func TestTheSuccessorOfAHungLeaderIsFound(t *testing.T) {
	t.Parallel()
	hung := listenWithoutAnswer(t)
	var isElected atomic.Bool
	successor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hello := admin.Hello{Server: "second", Leader: "first", LeaderAdmin: hung}
		if isElected.Swap(true) {
			hello.Leader, hello.LeaderAdmin = "second", r.Host
		}
		_ = json.NewEncoder(w).Encode(hello)
	}))
	defer successor.Close()
	c := admin.NewClient(protocol.ID{})
	defer c.Close()
	want := successor.Listener.Addr().String()
	if got, err := new(App).awaitLeaderAdmin(t.Context(), c, want); got != want || err != nil {
		t.Errorf("the leader is %q, not %q: %v", got, want, err)
	}
}

func TestANewLeaderIsUsedOnlyWhenItServesReads(t *testing.T) {
	t.Parallel()
	var reads atomic.Int32
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == admin.PathTokenList && reads.Add(1) == 1 {
			w.WriteHeader(protocol.NotLeader.HTTPStatus())
			_ = json.NewEncoder(w).Encode(map[string]string{"kind": protocol.NotLeader.String()})
			return
		}
		_ = json.NewEncoder(w).Encode(admin.Hello{Server: "first", Leader: "first", LeaderAdmin: r.Host})
	}))
	defer leader.Close()
	c := admin.NewClient(protocol.ID{})
	defer c.Close()
	_, err := new(App).awaitLeaderAdmin(t.Context(), c, leader.Listener.Addr().String())
	if err != nil || reads.Load() != 2 {
		t.Errorf("the leader has refused the first of %d reads, and the error is %v", reads.Load(), err)
	}
}

func TestAHungLeaderLeavesNoDoubtOfTheOutcome(t *testing.T) {
	t.Parallel()
	hung := listenWithoutAnswer(t)
	follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(admin.Hello{Server: "second", Leader: "first", LeaderAdmin: hung})
	}))
	defer follower.Close()
	c := admin.NewClient(protocol.ID{})
	defer c.Close()
	_, err := new(App).awaitLeaderAdmin(t.Context(), c, follower.Listener.Addr().String())
	if protocol.KindOf(err) != protocol.Unavailable || !strings.Contains(err.Error(), hung) {
		t.Errorf("the command has sent no change, but the error is %v", err)
	}
}

func TestASignalEndsTheWaitForAnElection(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err := OutlastElection(ctx, []string{listenWithoutAnswer(t)}, func() (string, error) {
		interrupt()
		return "", protocol.Errorf(protocol.Unavailable, "no leader is known")
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the error is %v, so the command would not exit with 130", err)
	}
}
