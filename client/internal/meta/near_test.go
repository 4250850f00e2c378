package meta

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// sites is a Caller for three metaservers at their own distances. "a" leads.
type sites struct {
	trips   map[string]time.Duration
	tickets map[string]pb.KeyTicketAnswer_Outcome

	mu sync.Mutex
	// calls has the address and the header of each call but those for the status.
	calls []string
	// position is what the next response shows, and refusals are the errors by address.
	position uint64
	refusals map[string]protocol.Kind
}

func (s *sites) Call(ctx context.Context, addr, path string, _, ans rpc.Message) error {
	time.Sleep(s.trips[addr])
	if status, ok := ans.(*pb.ClusterStatus); ok {
		if addr == "a" {
			time.Sleep(50 * time.Millisecond) // Only the leader judges the risks.
		}
		status.AnsweredBy, status.FeatureLevel = addr, readproof.FollowerLevel
		status.Members = []*pb.MetaMember{{Id: "a", Voter: true, Leader: true}, {Id: "b", Voter: true}, {Id: "c", Voter: true}}
		return nil
	}
	if ticket, ok := ans.(*pb.KeyTicketAnswer); ok {
		if readproof.ToSend(ctx) == nil {
			return nil
		}
		ticket.Outcome = s.tickets[addr]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	call, header := readproof.ToSend(ctx), "none"
	if call != nil {
		header = call.Format()
	}
	s.calls = append(s.calls, addr+" "+header)
	kind := s.refusals[addr]
	if call != nil && kind != protocol.NotLeader && !isAlwaysStale(path) {
		s.position++
		call.Show(readproof.Position{Generation: 1, Counter: s.position})
	}
	if kind != 0 {
		return protocol.Errorf(kind, "as told")
	}
	return nil
}

// newSites returns a group that has measured the distances.
func newSites(t *testing.T, toLeader time.Duration) (*sites, *Group) {
	s := &sites{trips: map[string]time.Duration{"a": toLeader, "b": time.Millisecond / 10, "c": toLeader}, refusals: map[string]protocol.Kind{}}
	g, err := NewGroup(Config{Caller: s, Endpoints: []string{"a", "b", "c"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close(context.Background()) })
	g.chooseNearest()
	g.background.Wait()
	return s, g
}

// request makes the reads of one S3 request, and returns where they went.
func (s *sites) request(g *Group, paths ...string) []string {
	ctx := readproof.With(context.Background(), &readproof.Proof{})
	s.calls, s.position = nil, 0
	for _, path := range paths {
		_ = g.Read(ctx, path, &pb.LookupRequest{}, &pb.LookupAnswer{})
	}
	return s.calls
}

func expectCalls(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

const lookup = protocol.PathLookup

func TestOnALANOnlyTheFirstReadProvesLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newSites(t, time.Millisecond)
		expectCalls(t, s.request(g, lookup, protocol.PathPrepare, protocol.PathList), "a 0.0", "a 0.0", "a 1.1")
		expectCalls(t, s.request(g, lookup, protocol.PathHold, lookup), "a 0.0", "a none", "a 0.0")
		s.refusals["a"] = protocol.NotFound
		expectCalls(t, s.request(g, lookup, lookup, lookup), "a 0.0", "a 1.1", "a 1.2")
	})
}

func TestReadsGoToTheNearestVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newSites(t, 100*time.Millisecond)
		expectCalls(t, s.request(g, lookup, protocol.PathPrepare, lookup, protocol.PathQuotaCheck), "b 0.0 near", "b 0.0 near", "b 1.1 near", "a none")

		s.refusals["b"] = protocol.NotLeader
		expectCalls(t, s.request(g, lookup, lookup), "b 0.0 near", "a 0.0", "a 1.1")

		time.Sleep(firstPause)
		expectCalls(t, s.request(g, lookup), "b 0.0 near", "a 0.0")
		clear(s.refusals)
		time.Sleep(firstPause)
		expectCalls(t, s.request(g, lookup), "a 0.0")
		time.Sleep(firstPause)
		expectCalls(t, s.request(g, lookup), "b 0.0 near")
	})
}

// A follower may lack the file with which it opens the secrets of keys, or have a wrong clock.
func TestOnlyTheLeaderRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := newSites(t, 100*time.Millisecond)
		s.tickets = map[string]pb.KeyTicketAnswer_Outcome{"a": pb.KeyTicketAnswer_GIVEN, "b": pb.KeyTicketAnswer_NO_KEY}
		ctx := readproof.With(t.Context(), &readproof.Proof{})
		for _, s.refusals["b"] = range []protocol.Kind{0, protocol.PreconditionFailed, protocol.Unauthorized} {
			ans := &pb.KeyTicketAnswer{}
			if err := g.Read(ctx, protocol.PathKeyTicket, &pb.KeyTicketRequest{}, ans); err != nil || ans.GetOutcome() != pb.KeyTicketAnswer_GIVEN {
				t.Errorf("after %v: %v, %v", s.refusals["b"], ans, err)
			}
		}
	})
}

func TestABatchHasAFloorOnlyIfEachReadHas(t *testing.T) {
	at := func(index uint64) *batched {
		return &batched{proof: &readproof.Call{Floor: readproof.Position{Generation: 1, Counter: index}}}
	}
	for want, members := range map[string][]*batched{
		"1.9": {at(9), at(3)},
		"0.0": {at(9), {proof: &readproof.Call{}}},
	} {
		if got := (&batch{members: members}).mergeProofs().Format(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	if got := (&batch{members: []*batched{at(9), {}}}).mergeProofs(); !got.Floor.IsZero() {
		t.Errorf("a read of the SDK would rest on the floor %s", got.Floor)
	}
}
