package replica

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// View returns a view of the state at one moment, which the caller closes. level says how
// new it must be:
//
//	linearizable  on the leader: everything that was acknowledged before the call
//	session       on any replica: at least version min
//	stale         on any replica, at once
//
// Errors: NotLeader; Unavailable when ReadTimeout or ctx's deadline passes first; Canceled;
// Busy when MaxReads reads wait already.
func (r *Replica) View(ctx context.Context, level pb.Level, min protocol.Version) (state.View, error) {
	if err := r.checkServing(); err != nil {
		return nil, err
	}
	switch level {
	case pb.Level_LEVEL_STALE:
		return r.states.view()
	case pb.Level_LEVEL_LINEARIZABLE:
		if !r.lead.now.Load().Leader {
			return nil, errNotLeader()
		}
		if err := r.checkNotOvertaken(); err != nil {
			return nil, err
		}
		v, err := r.viewAfter(ctx, r.awaitProofAsLeader)
		if err != nil {
			return nil, err
		}
		if err := r.awaitMirrorOfView(ctx, v); err != nil {
			_ = v.Close() // Callers branch on the kind of err.
			return nil, err
		}
		return v, nil
	case pb.Level_LEVEL_SESSION:
		if _, v := r.progress.read(); !v.Less(min) {
			return r.states.view()
		}
		return r.viewAfter(ctx, func(ctx context.Context) error { return r.progress.awaitVersion(ctx, min) })
	default:
		return nil, protocol.Errorf(protocol.InvalidArgument, "unknown read level %d", level)
	}
}

// ViewAsFollower is a linearizable View on a voter that does not lead. It takes one round trip to the leader and to as
// many other voters as a majority needs. The error is NotLeader if this member lags or knows no leader. The caller must
// have seen feature level 9: an earlier leader may show an older state than its followers.
func (r *Replica) ViewAsFollower(ctx context.Context) (state.View, error) {
	if err := r.checkServing(); err != nil {
		return nil, err
	}
	return r.viewAfter(ctx, r.awaitProofAsFollower)
}

// viewAfter calls wait, within the limits of reads, and returns a view taken after that.
func (r *Replica) viewAfter(ctx context.Context, wait func(context.Context) error) (state.View, error) {
	if r.reads.Add(1) > MaxReads {
		r.reads.Add(-1)
		return nil, protocol.Errorf(protocol.Busy, "%d reads are queued already; try again later", MaxReads)
	}
	defer r.reads.Add(-1)
	ctx, cancel := context.WithTimeoutCause(ctx, r.cfg.ReadTimeout, errReadTimeout)
	defer cancel()
	if err := wait(ctx); err != nil {
		return nil, readError(err)
	}
	if err := r.checkServing(); err != nil {
		return nil, err
	}
	return r.states.view()
}

var errReadTimeout = protocol.Errorf(protocol.Unavailable, "this metaserver could not serve the read in time; try again")

// readError turns the error of a context that is done into a protocol.Error.
func readError(err error) error {
	switch {
	case errors.Is(err, context.Canceled):
		return protocol.Errorf(protocol.Canceled, "read: %w", err)
	case errors.Is(err, context.DeadlineExceeded):
		return protocol.Errorf(protocol.Unavailable, "read: %w", err)
	default:
		return err
	}
}
