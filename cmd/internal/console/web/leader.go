package web

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// PreferLeader reads from the leading metaserver. If that fails, it retries as a stale read, so that the web page also
// works without a quorum.
func PreferLeader[T any](r *Request, read func(ctx context.Context, stale bool) (T, error)) (T, error) {
	waiting, cancel := context.WithTimeout(r.Context(), r.Timeout())
	defer cancel()
	if response, err := read(waiting, false); err == nil {
		return response, nil
	}
	return read(r.Context(), true)
}

var errNoLeader error = protocol.Errorf(protocol.Unavailable, "this page needs a quorum of the metaservers, and they have no leader")

// runWhileLed runs the handler of a page, and ends its wait for the cluster if the metaservers have no leader. Operators
// then get the overview, which has the cause and the next step.
func (s *Server) runWhileLed(r *Request, handle func() error) error {
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	go func() { cancel(s.awaitNoLeader(ctx)) }()
	r.Request = r.WithContext(ctx)
	err := handle()
	if err == nil || !errors.Is(context.Cause(ctx), errNoLeader) {
		return err
	}
	if r.Who.Operator && r.wantsPage() && !r.IsResponding() {
		r.Alert("the page " + r.URL.Path + " needs a quorum of the metaservers. The overview says what helps")
		return r.Done("/", "")
	}
	return errNoLeader
}

// awaitNoLeader returns errNoLeader as soon as a metaserver reports that, or nil when ctx is done.
func (s *Server) awaitNoLeader(ctx context.Context) error {
	ticker := time.NewTicker(s.cfg.CheckTimeout)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		resp, _ := admin.New(s.cfg.Client).Findings(ctx, true) // If this fails, the page reports its own error.
		if slices.ContainsFunc(resp.GetFindings(), func(f *pb.Finding) bool { return advice.IsAny(f, advice.NoLeader) }) {
			return errNoLeader
		}
	}
}
