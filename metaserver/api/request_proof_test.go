package api

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// modelGroup is a Raft group of which only the indexes matter. Package replica tests the proofs themselves.
type modelGroup struct {
	committed uint64
	leader    *modelMember
	level     uint32
	proofs    int
}

type modelMember struct {
	Log
	group   *modelGroup
	applied uint64
}

type modelView struct {
	state.View
	row *record.Cluster
}

func (v modelView) ClusterRow() (*record.Cluster, error) { return v.row, nil }
func (modelView) Close() error                           { return nil }

func (m *modelMember) View(ctx context.Context, level pb.Level, _ protocol.Version) (state.View, error) {
	switch {
	case level == pb.Level_LEVEL_STALE:
		return modelView{row: &record.Cluster{Generation: 1, AppliedIndex: m.applied, Settings: &record.Settings{FeatureLevel: m.group.level}}}, nil
	case m.group.leader != m:
		return nil, protocol.Errorf(protocol.NotLeader, "another member leads")
	}
	return m.prove(ctx)
}

func (m *modelMember) prove(ctx context.Context) (state.View, error) {
	m.group.proofs++
	m.applied = m.group.committed
	return m.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
}

func (m *modelMember) api() *API { return &API{cfg: Config{Log: m, ViewAsFollower: m.prove}} }

// read returns the index that the member shows, or 0.
func (m *modelMember) read(ctx context.Context, path string, call *readproof.Call) uint64 {
	v, err := m.api().openView(limitProof(context.WithValue(ctx, readproof.ReceivedKey{}, call), path), pb.Level_LEVEL_LINEARIZABLE, nil)
	if err != nil {
		return 0
	}
	return v.(modelView).row.GetAppliedIndex()
}

// The parts of the rule for the reads of one S3 request, which runRequests can leave out.
const (
	floorReached    = "a member serves only if it has reached the floor"
	errorsRaise     = "a read that fails raises the floor too"
	writesRaise     = "a write raises the floor"
	otherCallsDrop  = "any other call drops the proof"
	oneRequestsOnly = "a proof belongs to one request"
)

// runRequests makes requests with reads at random members, while others write, members lag or crash, and leaders change.
// It fails if a read shows less than was committed before its request began, or than that request has seen or written.
func runRequests(ctx context.Context, r *rand.Rand, voters int, leftOut string) (proofs, reads int, err error) {
	g, members := &modelGroup{committed: 1, level: readproof.FollowerLevel}, make([]*modelMember, voters)
	for i := range members {
		members[i] = &modelMember{group: g, applied: 1}
	}
	g.leader = members[0]
	proof := &readproof.Proof{}
	for request := range 200 {
		if leftOut != oneRequestsOnly {
			proof = &readproof.Proof{}
		}
		least := g.committed
		for range 8 {
			m := members[r.IntN(voters)]
			floor, drops := proof.Begin()
			switch r.IntN(10) {
			case 0, 1:
				g.committed++
			case 2:
				m.applied = 1 + r.Uint64N(g.committed)
			case 3:
				g.leader = m
			case 4:
				g.committed++
				g.leader.applied, least = g.committed, g.committed
				call, isCovered := &readproof.Call{}, r.IntN(2) == 0
				if isCovered {
					g.leader.api().showApplied(context.WithValue(ctx, readproof.ReceivedKey{}, call))
				}
				if leftOut != map[bool]string{true: writesRaise, false: otherCallsDrop}[isCovered] {
					proof.Learn(call, drops)
				}
			default:
				if leftOut == floorReached {
					floor.Counter = min(floor.Counter, 1)
				}
				call, isNotFound := &readproof.Call{Floor: floor, IsNear: r.IntN(2) == 0}, r.IntN(2) == 0
				shown := m.read(ctx, protocol.PathLookup, call)
				if shown > 0 && shown < least {
					return 0, 0, fmt.Errorf("request %d reads at index %d after %d", request, shown, least)
				}
				if shown > 0 {
					least, reads = shown, reads+1
				}
				if !isNotFound || leftOut != errorsRaise {
					proof.Learn(call, drops)
				}
			}
		}
	}
	return g.proofs, reads, nil
}

func TestReadsOfARequestAreLinearizable(t *testing.T) {
	seed := chance.Seed(t)
	// The clock stands still, so no proof expires.
	synctest.Test(t, func(t *testing.T) {
		for _, voters := range []int{3, 5} {
			proofs, reads, err := runRequests(t.Context(), rand.New(rand.NewPCG(seed, 0)), voters, "")
			if err != nil || proofs >= reads {
				t.Errorf("%d voters: %d proofs for %d reads, %v", voters, proofs, reads, err)
			}
			for _, part := range []string{floorReached, errorsRaise, writesRaise, otherCallsDrop, oneRequestsOnly} {
				var stale error
				for try := uint64(0); stale == nil && try < 100; try++ {
					_, _, stale = runRequests(t.Context(), rand.New(rand.NewPCG(seed, try)), voters, part)
				}
				if stale == nil {
					t.Errorf("%d voters: no read is stale without the part %q", voters, part)
				}
			}
		}
	})
}

func TestOnlyCoveredReadsOfAnUpgradedClusterLeaveTheLeader(t *testing.T) {
	for _, c := range []struct {
		path   string
		level  uint32
		serves bool
	}{
		{protocol.PathLookup, readproof.FollowerLevel, true},
		{protocol.PathLookup, readproof.FollowerLevel - 1, false},
		{protocol.PathKeyExport, readproof.FollowerLevel, false},
	} {
		follower := &modelMember{group: &modelGroup{committed: 7, level: c.level}, applied: 7}
		for _, call := range []*readproof.Call{{IsNear: true}, {Floor: readproof.Position{Generation: 1, Counter: 7}}} {
			if shown := follower.read(t.Context(), c.path, call); (shown > 0) != c.serves || call.Shown().Counter != shown {
				t.Errorf("%s at level %d with %s shows %d, and says %s", c.path, c.level, call.Format(), shown, call.Shown())
			}
		}
	}
}
