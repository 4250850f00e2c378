package metaserver

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/dispatch/health"
	"github.com/ashlar/ashlar/metaserver/state"
)

// contactEvery is how often the replica calls the other members, with its default timeouts.
const contactEvery = time.Second

// watchContacts asks whether the cluster has gone on without this server, while a member does not respond.
func (s *Server) watchContacts(ctx context.Context) {
	for sleep.ToTick(ctx, contactEvery) {
		if len(s.replica.FailingContacts()) > 0 {
			s.failIfSuperseded(ctx)
		}
	}
}

// findSilentMembers returns the members that do not respond.
func (s *Server) findSilentMembers() map[string]api.Silence {
	silent := map[string]api.Silence{}
	for id, c := range s.replica.FailingContacts() {
		if c.IsSilent {
			silent[id] = api.Silence{Since: c.Answered, Reason: advice.ReasonOf(c.Err), Why: dispatch.WhySilent(c.Err), Away: s.isAwayAfter(c.FailingFor)}
		}
	}
	return silent
}

func (s *Server) isAwayAfter(silence time.Duration) bool {
	row, err := readStale(s.replica, state.ClusterRow)
	return err == nil && silence >= health.AwayAfter(row.GetSettings())
}
