package api

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/internal/cluster/readproof"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// limitProof hides the caller's proof from the handlers that it does not cover.
func limitProof(ctx context.Context, path string) context.Context {
	if readproof.Received(ctx) == nil || readproof.CoversRead(path) || readproof.CoversWrite(path) {
		return ctx
	}
	return context.WithValue(ctx, readproof.ReceivedKey{}, nil)
}

// openLinearizable returns a view that has all that was acknowledged before the caller's S3 request began, and all that
// this request has seen. It tells the caller the view's position, also if the request then fails.
func (a *API) openLinearizable(ctx context.Context, min protocol.Version) (state.View, error) {
	call := readproof.Received(ctx)
	if call == nil {
		return a.cfg.Log.View(ctx, pb.Level_LEVEL_LINEARIZABLE, min)
	}
	v, err := a.openProved(ctx, call, min)
	if err != nil {
		return nil, err
	}
	position, _, err := findPosition(v)
	if err != nil {
		return nil, errors.Join(err, v.Close())
	}
	call.Show(position)
	return v, nil
}

// openProved takes the cheapest way to such a view: the own state if it has reached the caller's floor, else a proof of
// leadership.
func (a *API) openProved(ctx context.Context, call *readproof.Call, min protocol.Version) (state.View, error) {
	if call.Floor.IsZero() && !call.IsNear {
		return a.cfg.Log.View(ctx, pb.Level_LEVEL_LINEARIZABLE, min)
	}
	own, err := a.cfg.Log.View(ctx, pb.Level_LEVEL_STALE, min)
	if err != nil {
		return nil, err
	}
	position, row, err := findPosition(own)
	// Only the leader's proof knows what the second machine of a mirror has stored.
	isAllowed := err == nil && row.GetSettings().GetFeatureLevel() >= readproof.FollowerLevel && state.AwaitedMember(row) == ""
	if isAllowed && !call.Floor.IsZero() && !position.Less(call.Floor) {
		return own, nil
	}
	if err = errors.Join(err, own.Close()); err != nil {
		return nil, err
	}
	v, err := a.cfg.Log.View(ctx, pb.Level_LEVEL_LINEARIZABLE, min)
	if protocol.KindOf(err) == protocol.NotLeader && isAllowed && call.IsNear && a.cfg.ViewAsFollower != nil {
		return a.cfg.ViewAsFollower(ctx)
	}
	return v, err
}

// showApplied makes a command that has just been applied the proof of its request.
func (a *API) showApplied(ctx context.Context) {
	call := readproof.Received(ctx)
	if call == nil {
		return
	}
	v, err := a.cfg.Log.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return
	}
	defer v.Close()
	if position, _, err := findPosition(v); err == nil {
		call.Show(position)
	}
}

func findPosition(r state.Reader) (readproof.Position, *record.Cluster, error) {
	row, err := state.ClusterRow(r)
	return readproof.Position{Generation: row.GetGeneration(), Counter: row.GetAppliedIndex()}, row, err
}
