package metaserver_test

import (
	"sync"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// TestUnusedSessionsStopNobody: even when the maximum of sessions is open and all are
// unused, other clients can still write.
func TestUnusedSessionsStopNobody(t *testing.T) {
	t.Parallel()
	testManySessions(t, false)
}

// TestUsedSessionsStopNobody: the same if one client has them all and uses them.
func TestUsedSessionsStopNobody(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	testManySessions(t, true)
}

// TestSessionOfAnotherClient: a client that knows the id of another client's session cannot close it. Its owner and an
// operator can.
func TestSessionOfAnotherClient(t *testing.T) {
	t.Parallel()
	g, _, kept := startOwnGroup(t, withoutKeys)
	g.client.Close()
	as := func(role trust.Roles) *rpc.Client {
		c := rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: issueAs(t, kept, role), Servers: trust.Meta})
		t.Cleanup(c.Close)
		return c
	}
	owner, other, operator := as(trust.Client), as(trust.Client), as(trust.Admin)
	for _, closer := range []*rpc.Client{owner, operator} {
		g.client = owner
		s := g.openSession()
		g.client = other
		g.wantError(protocol.Unauthorized, protocol.PathSessionClose, &pb.SessionCloseRequest{Session: s.id}, &pb.SessionCloseAnswer{})
		g.client = owner
		g.mustCall(protocol.PathCommit, s.inlineCommit("kept", []byte("a")), &pb.CommitAnswer{})
		g.client = closer
		s.close()
		g.client = owner
		g.wantError(protocol.SessionExpired, protocol.PathCommit, s.inlineCommit("late", []byte("a")), &pb.CommitAnswer{})
	}
}

func testManySessions(t *testing.T, used bool) {
	t.Helper()
	g := startGroup(t, 1, nil)
	before := g.openSession()
	g.mustCall(protocol.PathCommit, before.inlineCommit("before", []byte("a")), &pb.CommitAnswer{})
	leader := g.leader()
	var opening sync.WaitGroup
	const lanes = 1024
	for lane := range lanes {
		opening.Go(func() {
			for i := 0; ; i++ {
				id := protocol.ID{byte(lane >> 8), byte(lane), byte(i >> 8), byte(i), 1}
				switch err := leader.OpenSession(t.Context(), id, used); protocol.KindOf(err) {
				case 0:
				case protocol.LimitExceeded:
					return
				default:
					t.Errorf("lane %d: %v", lane, err)
					return
				}
			}
		})
	}
	opening.Wait()
	other := g.openSession()
	g.mustCall(protocol.PathCommit, other.inlineCommit("other", []byte("b")), &pb.CommitAnswer{})
	g.mustCall(protocol.PathCommit, before.inlineCommit("after", []byte("c")), &pb.CommitAnswer{})
}
