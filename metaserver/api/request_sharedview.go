package api

import (
	"context"
	"sync"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// sharedView is one metadata snapshot that serves all linearizable reads in a batch. Sharing is safe because the first
// read opens it only after the whole batch has arrived.
type sharedView struct {
	once sync.Once
	view state.View
	err  error
}

type sharedViewKey struct{}

// shareView lets the linearizable reads of a batch share one view (rpc.BatchPath).
func (a *API) shareView(ctx context.Context) (context.Context, func()) {
	s := &sharedView{}
	return context.WithValue(ctx, sharedViewKey{}, s), func() {
		if s.view != nil {
			_ = s.view.Close()
		}
	}
}

// openView returns a view of the state at a consistency level. The caller closes it.
func (a *API) openView(ctx context.Context, level pb.Level, min *pb.Version) (state.View, error) {
	if level != pb.Level_LEVEL_LINEARIZABLE {
		return a.cfg.Log.View(ctx, level, pbversion.From(min))
	}
	s, _ := ctx.Value(sharedViewKey{}).(*sharedView)
	if s == nil {
		return a.openLinearizable(ctx, pbversion.From(min))
	}
	s.once.Do(func() { s.view, s.err = a.openLinearizable(ctx, pbversion.From(min)) })
	if s.err != nil {
		return nil, s.err
	}
	return lentView{s.view}, nil
}

// lentView is one request's handle on a shared view. Closing it does not affect the other requests.
type lentView struct{ state.View }

// ClusterRow implements state.Moment.
func (v lentView) ClusterRow() (*record.Cluster, error) { return state.ClusterRow(v.View) }

// Close does nothing.
func (lentView) Close() error { return nil }

var _ state.Moment = lentView{}
