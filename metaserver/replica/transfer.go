package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/replica/catchup"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
)

// catchUpLimit bounds the wait for a successor that was asked for by name. After a restart of that member, raft may pause
// for ten seconds before it sends the next entries.
const catchUpLimit = 15 * time.Second

// TransferLeadership hands leadership to a voter that has caught up, and returns once this member does not lead any more.
func (r *Replica) TransferLeadership(ctx context.Context) error {
	return r.handOverToAny(ctx, func(string) bool { return false })
}

// TransferLeadershipTo hands leadership to the voter with this id. The error is PreconditionFailed if that voter does not
// respond.
func (r *Replica) TransferLeadershipTo(ctx context.Context, id string) error {
	if id == r.id && r.raftNode().State() == raft.Leader {
		return nil
	}
	began := time.Now()
	return r.handOver(ctx, catchUpLimit, func() ([]raft.Server, error) {
		servers := r.servers()
		at := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == id })
		switch p := r.watcher.peers.copyAll()[id]; {
		case at < 0:
			return nil, protocol.Errorf(protocol.NotFound, "no member %q; `ashlar member list` names them", id)
		case servers[at].Suffrage != raft.Voter:
			return nil, protocol.Errorf(protocol.PreconditionFailed, "member %q has no vote, and cannot lead", id)
		case p.callErr != nil && p.calledAt.After(began):
			return nil, protocol.Errorf(protocol.PreconditionFailed,
				"member %q does not respond, so the leader stays: %v; start it, or choose another member", id, p.callErr)
		}
		return servers[at : at+1], nil
	})
}

// handOverToAny takes a voter that is unfit to lead only if no other takes entries.
func (r *Replica) handOverToAny(ctx context.Context, isLeftOut func(id string) bool) error {
	// An idle leader calls each follower within twice CommitTimeout.
	limit := min(r.cfg.ElectionTimeout, r.cfg.DialTimeout) + 2*r.cfg.CommitTimeout
	return r.handOver(ctx, limit, func() ([]raft.Server, error) {
		var present, fit []raft.Server
		r.visitFollowers(func(s raft.Server, m *catchup.Member) {
			if s.Suffrage == raft.Voter && !m.HasFailed() {
				present = append(present, s)
			}
		})
		present = slices.DeleteFunc(present, func(s raft.Server) bool { return isLeftOut(string(s.ID)) })
		others := r.watcher.peers.copyAll()
		for _, s := range present {
			if p := others[string(s.ID)]; p.callErr == nil && p.Level != link.None && p.Readiness <= link.Resting {
				fit = append(fit, s)
			}
		}
		switch {
		case len(fit) > 0:
			return fit, nil
		case len(present) == 0:
			return nil, protocol.Errorf(protocol.Unavailable, "no other voter takes the leader's entries, so the leader stays; `ashlar doctor` says why")
		}
		return present, nil
	})
}

// handOver is the only caller of raft's transfer. It takes the first of the candidates that confirms, from now on, that it
// has caught up. Until then, writes go on.
//
// Raft refuses all writes while it tries. And an attempt on a follower that hangs leaves a request behind, on which the
// next attempt can block for ever (https://github.com/hashicorp/raft/issues/696).
func (r *Replica) handOver(ctx context.Context, limit time.Duration, listCandidates func() ([]raft.Server, error)) error {
	began := time.Now()
	r.followers.forgetConfirmations()
	for {
		if !r.lead.now.Load().Leader || r.raftNode().State() != raft.Leader {
			return errNotLeader()
		}
		candidates, err := listCandidates()
		if err != nil {
			return err
		}
		var next raft.Server
		r.visitFollowers(func(s raft.Server, m *catchup.Member) {
			if m.CaughtUpAt.After(began) && slices.Contains(candidates, s) {
				next = s
			}
		})
		if next.ID != "" {
			return r.awaitChange(ctx, r.beginTransfer(next))
		}
		if time.Since(began) > limit || !sleep.For(ctx, r.cfg.CommitTimeout/5) || r.checkHealthy() != nil {
			return protocol.Errorf(protocol.Unavailable, "member %q has not caught up with the leader, so the leader stays", candidates[0].ID)
		}
	}
}

func (r *Replica) beginTransfer(next raft.Server) raft.Future {
	term := r.logs.Term()
	f := r.raftNode().LeadershipTransferToServer(next.ID, next.Address)
	if !r.engine.hasLongTimeouts.Load() {
		return f
	}
	return guardedTransfer{f, r, term}
}

// guardedTransfer makes the leader of term step down if its successor hangs. Raft would refuse writes for its whole long
// timeout. Error runs to its end even if the caller of await has left.
type guardedTransfer struct {
	future raft.Future
	r      *Replica
	term   uint64
}

func (t guardedTransfer) Error() error {
	r, ended := t.r, make(chan error, 1)
	go func() { ended <- endWith(t.future, r.ended).Error() }()
	var gaveUp error
	for waited := time.Duration(0); ; waited += r.lead.poll { // A pause of the process counts as one interval.
		select {
		case err := <-ended:
			return cmp.Or(err, gaveUp) // Raft takes any end of its leadership for a success.
		case <-time.After(r.lead.poll):
		}
		if waited >= stepDownFor*r.cfg.ElectionTimeout && r.logs.Term() == t.term {
			gaveUp = errors.New("the successor has not taken over in time, so the voters elect a leader; `ashlar doctor` says why")
			r.stepDown(t.term)
		}
	}
}
