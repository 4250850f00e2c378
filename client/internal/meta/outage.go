package meta

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// minRound leaves a round of attempts the time to pass the endpoints that refuse connections.
const minRound = 500 * time.Millisecond

// unanswered is the cause of an error that has used up the time of callWithRetries.
type unanswered struct{ error }

func (u unanswered) Unwrap() error { return u.error }

// call sends req until a server responds. In the run of a long command it outlasts an outage, in rounds of
// callWithRetries. All rounds repeat the same session and sequence number, so a change still runs at most once.
func (g *Group) call(ctx context.Context, path string, req, ans rpc.Message) (err error, unknown bool) {
	if outage.Limit(ctx) == 0 {
		return g.callWithRetries(ctx, path, req, ans, g.cfg.RetryTimeout, false)
	}
	round := max(minRound, outage.Scale(ctx, g.cfg.RetryTimeout))
	budget := outage.Budget{Side: outage.ClusterSide}
	if g.cfg.Cluster != nil {
		budget.Cluster = g.cfg.Cluster()
	}
	stopped := budget.Do(ctx, func() error {
		err, unknown = g.callWithRetries(ctx, path, req, ans, round, unknown)
		if !errors.As(err, new(unanswered)) {
			return nil
		}
		proto.Reset(ans)
		return outage.Mark(errors.Unwrap(err), outage.Outage)
	})
	switch {
	case errors.Is(stopped, outage.ErrGaveUp) && !unknown:
		return stopped, false
	case stopped != nil && ctx.Err() != nil:
		return contextError(ctx, path, err, unknown), unknown
	}
	return err, unknown
}
