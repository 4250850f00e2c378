package metaserver

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// refusingLimit is how long the client port may refuse all connections before another member should lead.
	refusingLimit = 2 * time.Second
	// refusingEvery is the interval for checking a client port that has begun to refuse connections.
	refusingEvery = refusingLimit / 4
)

// watchClientPort tells the replica whether clients can reach this server, as long as ctx
// lasts.
func (s *Server) watchClientPort(ctx context.Context) {
	for {
		why := ""
		if s.client.RefusingFor() > refusingLimit {
			why = "its client port accepts no connections, perhaps because it has run out of file descriptors (ulimit -n)"
		}
		s.replica.ReportRefusal(why)
		every := refusingEvery
		if s.client.RefusingFor() == 0 {
			every = refusingLimit / 2
		}
		if !sleep.ToTick(ctx, every) {
			return
		}
	}
}
