package blockserver

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// catchUpBackoff is the pause between two questions whether the node has caught up.
var catchUpBackoff = sleep.Backoff{First: 100 * time.Millisecond, Max: 5 * time.Second, Jitter: true}

// readyz handles GET /readyz. It succeeds if the node can store blocks, and has caught up once since its start, so that
// the next one may stop. Anybody may ask, so it sends no request itself.
func (s *Server) readyz(ctx *fasthttp.RequestCtx) error {
	return respondToCheck(ctx, s.checkReady())
}

func (s *Server) checkReady() error {
	if _, err := s.requireRegistration(); err != nil {
		return err
	}
	if s.DiskFailure() != nil {
		return protocol.Errorf(protocol.Unavailable, "no disk works; see %s", protocol.PathStatus)
	}
	if !s.hasCaughtUp.Load() {
		// The probes of `ashlar server` take any other kind for a node that they cannot use.
		return protocol.Errorf(protocol.Busy, "the node has not caught up yet; `ashlar node may-stop` for another node says what is missing")
	}
	return nil
}

func (s *Server) awaitCatchUp() {
	select {
	case <-s.ready:
	case <-s.life.Done():
		return
	}
	for attempt := 0; !s.askWhetherCaughtUp(); attempt++ {
		if !catchUpBackoff.Wait(s.life, attempt) {
			return
		}
	}
	s.hasCaughtUp.Store(true)
}

func (s *Server) askWhetherCaughtUp() bool {
	var response pb.NodeStopAnswer
	err := s.askLeader(s.life, protocol.PathNodeCaughtUp, &pb.NodeStopRequest{Node: uint32(s.Node())}, &response)
	return err == nil && response.GetMayStop()
}
