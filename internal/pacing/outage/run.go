package outage

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// DefaultLimit is how long a side may be away, unless the user chooses another time.
const DefaultLimit = 15 * time.Minute

// Config describes a run.
type Config struct {
	// Limit is how long a side may be away. Below DefaultLimit, all pauses shrink in proportion. With 0, each step gets
	// only a few attempts, as it does outside a run.
	Limit time.Duration
	// Notef gets one line when a side has gone away, and one when it is back. It may be nil.
	Notef func(format string, args ...any)
}

type run struct {
	Config
	ctx  context.Context
	stop context.CancelCauseFunc

	mu           sync.Mutex
	sides        map[string]*side
	clusterNames map[protocol.ID]string
}

type runKey struct{}

// Run calls work with a context whose steps outlast outages. If a side stays away, that context is canceled, and an
// ErrGaveUp replaces the error of work.
func Run(ctx context.Context, cfg Config, work func(context.Context) error) error {
	if cfg.Limit <= 0 {
		return work(ctx)
	}
	if cfg.Notef == nil {
		cfg.Notef = func(string, ...any) {}
	}
	r := &run{Config: cfg, sides: map[string]*side{}, clusterNames: map[protocol.ID]string{}}
	r.ctx, r.stop = context.WithCancelCause(context.WithValue(ctx, runKey{}, r))
	defer r.stop(nil)
	err := work(r.ctx)
	if cause := context.Cause(r.ctx); err != nil && errors.Is(cause, ErrGaveUp) {
		return cause
	}
	return err
}

func runOf(ctx context.Context) *run {
	r, _ := ctx.Value(runKey{}).(*run)
	return r
}

// Limit returns the limit of the run that ctx belongs to, or 0.
func Limit(ctx context.Context) time.Duration {
	if r := runOf(ctx); r != nil {
		return r.Limit
	}
	return 0
}

// Scale shortens a pause that suits DefaultLimit, so that it suits the run of ctx.
func Scale(ctx context.Context, pause time.Duration) time.Duration {
	if limit := Limit(ctx); limit > 0 && limit < DefaultLimit {
		return max(time.Millisecond, time.Duration(float64(pause)*float64(limit)/float64(DefaultLimit)))
	}
	return pause
}

// NameCluster makes a second cluster a side of its own in the run of ctx.
func NameCluster(ctx context.Context, id protocol.ID, name string) {
	if r := runOf(ctx); r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.clusterNames[id] = name
	}
}

// sideOf returns what the steps of a run share about a side. Outside a run they share nothing.
func sideOf(ctx context.Context, b Budget) *side {
	r := runOf(ctx)
	if r == nil {
		return &side{name: b.Side}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	name := cmp.Or(r.clusterNames[b.Cluster], b.Side)
	if r.sides[name] == nil {
		r.sides[name] = &side{name: name, run: r}
	}
	return r.sides[name]
}
