package meta

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// A read at a distant leader takes two round trips: to the leader, and from there to a voter. The voter at the client's
// own site needs only one, to the leader. Times choose the server, and have no part in what it may show.

const (
	// minGain is how much nearer than the leader a voter must be, beside being twice as near. On a LAN, none is.
	minGain = 3 * time.Millisecond
	// measureEvery is how long the measured round trips are used, and measureSoon how long while the nearest metaserver
	// cannot serve reads. Only a request begins a measurement, so an idle client makes none.
	measureEvery = time.Minute
	measureSoon  = 10 * time.Second
	// samples is how many requests measure a round trip.
	samples = 2
	// firstPause and longestPause bound how long reads avoid the nearest voter after a failure.
	firstPause, longestPause = 10 * time.Second, 5 * time.Minute
	// minNearTimeout is the least time that the nearest voter gets, before the read goes to the leader.
	minNearTimeout = time.Second
)

// distances is what a client knows about its nearest voter. Group.mu guards it.
type distances struct {
	measurement
	isMeasuring bool
	avoidUntil  time.Time
	pause       time.Duration
}

type measurement struct {
	// trips has the round-trip time to each endpoint that has responded.
	trips map[string]time.Duration
	// nearest is the nearest voter that knows a leader, or "".
	nearest    string
	validUntil time.Time
}

// readNear tries a read of an S3 request at the nearest voter. If it is not served, ans is empty.
func (g *Group) readNear(ctx context.Context, path string, req, ans rpc.Message) (served bool, err error) {
	isPossible := readproof.CoversRead(path) || isAlwaysStale(path)
	if !isPossible || readproof.Of(ctx) == nil {
		return false, nil
	}
	addr, tripToLeader := g.chooseNearest()
	if addr == "" {
		return false, nil
	}
	defer trace.Begin(ctx, trace.Metaservers).End()
	to := target{addr: addr, path: path, timeout: max(minNearTimeout, roundTripsOfCheck*tripToLeader), isNear: true}
	err = g.callOnce(ctx, to, delegated(ctx, req), ans)
	if isFinal(ans, err) {
		g.noteVersionOf(ans)
		return true, err
	}
	if isFaultOfServer(err) && ctx.Err() == nil {
		g.avoidNearest()
	}
	proto.Reset(ans)
	return false, nil
}

// isFinal reports whether a follower's response says something about the state. Refusals are left to the leader, because
// they can also come from a follower's own disk, clock or key file.
func isFinal(ans rpc.Message, err error) bool {
	switch protocol.KindOf(err) {
	case 0:
		ticket, isTicket := ans.(*pb.KeyTicketAnswer)
		return !isTicket || ticket.GetOutcome() == pb.KeyTicketAnswer_GIVEN
	case protocol.NotFound, protocol.NoSuchBucket, protocol.Changed, protocol.RangeInvalid:
		return true
	}
	return false
}

func isFaultOfServer(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.NotLeader, protocol.Unavailable, protocol.UnknownOutcome, protocol.WrongCluster:
		return true
	}
	return false
}

// chooseNearest returns the nearest voter, if the endpoint that gets the other requests is much further away.
func (g *Group) chooseNearest() (addr string, tripToLeader time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	d := &g.distances
	if len(g.endpoints) > 1 && !d.isMeasuring && time.Now().After(d.validUntil) && g.life.Err() == nil {
		d.isMeasuring = true
		g.background.Go(g.measureDistances)
	}
	tripToLeader = d.trips[g.preferred]
	if d.nearest == "" || time.Now().Before(d.avoidUntil) || !isMuchNearer(d.trips[d.nearest], tripToLeader) {
		return "", 0
	}
	return d.nearest, tripToLeader
}

func isMuchNearer(trip, than time.Duration) bool { return 2*trip+minGain < than }

// avoidNearest sends all reads to the leader for a while. The pause grows while a voter fails soon after each one, as it
// does while it catches up.
func (g *Group) avoidNearest() {
	g.mu.Lock()
	defer g.mu.Unlock()
	d, now := &g.distances, time.Now()
	switch {
	case now.Before(d.avoidUntil):
		return
	case now.Sub(d.avoidUntil) < measureEvery:
		d.pause = min(2*d.pause, longestPause)
	default:
		d.pause = firstPause
	}
	d.avoidUntil = now.Add(d.pause)
}

// measureDistances asks every endpoint for its status.
func (g *Group) measureDistances() {
	var mu sync.Mutex
	var asking sync.WaitGroup
	found, nearestOfAll := measurement{trips: map[string]time.Duration{}}, ""
	for _, addr := range g.Endpoints() {
		asking.Go(func() {
			trip, status := g.measureTrip(addr)
			if status == nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			found.trips[addr] = trip
			if nearestOfAll == "" || trip < found.trips[nearestOfAll] {
				nearestOfAll = addr
			}
			isNearest := found.nearest == "" || trip < found.trips[found.nearest]
			if isNearest && mayServeReads(status) {
				found.nearest = addr
			}
		})
	}
	asking.Wait()
	found.validUntil = time.Now().Add(measureEvery)
	if found.nearest != "" && isMuchNearer(found.trips[nearestOfAll], found.trips[found.nearest]) {
		found.validUntil = time.Now().Add(measureSoon)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.distances.measurement, g.distances.isMeasuring = found, false
}

// measureTrip returns the shortest of a few round trips, and a nil status if addr does not respond. It does not time the
// status itself, which may have to connect, and costs the leader more than the others.
func (g *Group) measureTrip(addr string) (trip time.Duration, status *pb.ClusterStatus) {
	status, err := g.askStatus(g.life, addr, g.cfg.AttemptTimeout)
	to := target{addr: addr, path: protocol.PathKeyTicket, timeout: g.cfg.AttemptTimeout}
	for i := 0; i < samples && err == nil; i++ {
		begun := time.Now()
		err = to.callAlone(g.life, g.cfg.Caller, &pb.KeyTicketRequest{}, &pb.KeyTicketAnswer{})
		if took := time.Since(begun); i == 0 || took < trip {
			trip = took
		}
	}
	if err != nil {
		return 0, nil
	}
	return trip, status
}

func mayServeReads(s *pb.ClusterStatus) bool {
	isVoter := slices.ContainsFunc(s.GetMembers(), func(m *pb.MetaMember) bool { return m.GetId() == s.GetAnsweredBy() && m.GetVoter() })
	return isVoter && s.GetFeatureLevel() >= readproof.FollowerLevel && slices.ContainsFunc(s.GetMembers(), (*pb.MetaMember).GetLeader)
}
