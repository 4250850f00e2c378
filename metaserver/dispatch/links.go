package dispatch

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/network/prober"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// settleTime is how long a node must have responded before the reports of others about it count. After its restart, they
// need up to mtuprobe.Patience, a pause and one more report to learn that it is back.
const settleTime = 30 * time.Second

// ResolveLinks returns those of the links, reported by address, that lead to a metaserver or to a node which this leader
// reaches, with the id of that server. Any other link has the silence of its peer as its cause.
func (d *Dispatcher) ResolveLinks(reported []*pb.Link) []*pb.Link {
	l := d.leading.Load()
	if l == nil {
		return nil
	}
	l.sight.mu.Lock()
	defer l.sight.mu.Unlock()
	return l.sight.resolveLinks(reported, d.cfg.Now())
}

func (s *sight) noteMembers(members []*pb.MetaMember) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members = map[string]string{}
	for _, m := range members {
		s.members[m.GetClientAddress()] = m.GetId()
	}
}

// resolveLinks needs s.mu.
func (s *sight) resolveLinks(reported []*pb.Link, now time.Time) (resolved []*pb.Link) {
	if len(reported) == 0 {
		return nil
	}
	settled := map[string]protocol.NodeID{}
	for n, at := range s.seen {
		isPinged := now.Sub(at.asked) < settleTime
		if isPinged && !at.link.HasFailed() && now.Sub(at.Since) >= settleTime {
			settled[at.address] = n
		}
	}
	for _, l := range reported[:min(len(reported), prober.MaxLinks)] {
		n, member := settled[l.GetAddress()], s.members[l.GetAddress()]
		if isKnown := n != 0 || member != ""; isKnown && l.GetState() != pb.Link_WORKS {
			resolved = append(resolved, &pb.Link{
				Node: uint32(n), Member: member, Address: l.GetAddress(), State: l.GetState(), Reason: l.GetReason(), SinceUnixMs: l.GetSinceUnixMs(),
			})
		}
	}
	return resolved
}

func (at *seen) hasTimedOut() bool {
	isTimeout := at.link.Reason == pb.Link_TIMEOUT || at.link.Reason == pb.Link_STALLED
	return !at.Reachable && isTimeout
}

// checkLateness finds out whether a node whose pings time out is only slow. It stays unreachable, but gets another reason.
// The check runs beside the next pings, and delays none.
func (l *leading) checkLateness(ctx context.Context, p ping) {
	if l.cfg.Probe == nil || !l.sight.beginTiming(p.node) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, mtuprobe.Patience)
	defer cancel()
	l.sight.endTiming(p.node, l.cfg.Probe(ctx, p.address, "") == nil)
}

func (s *sight) beginTiming(n protocol.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.seen[n]
	if at.isTimed || !at.hasTimedOut() {
		return false
	}
	at.isTimed = true
	return true
}

func (s *sight) endTiming(n protocol.NodeID, hasPassed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.seen[n]
	at.isTimed, at.isLate = false, hasPassed && at.hasTimedOut()
}
