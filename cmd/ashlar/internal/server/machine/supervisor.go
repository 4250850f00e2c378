package machine

import (
	"context"
	"sync/atomic"
)

// supervisor is the goroutine that keeps one role of one disk running. It can be stopped apart from its crew, and
// started again once it has ended.
type supervisor struct{ last atomic.Pointer[supervision] }

type supervision struct {
	cancel context.CancelFunc
	ended  chan struct{}
}

func (s *supervisor) start(c *crew, work func(context.Context)) {
	ctx, cancel := context.WithCancel(c.life)
	run := &supervision{cancel, make(chan struct{})}
	s.last.Store(run)
	c.running.Go(func() {
		defer close(run.ended)
		defer cancel()
		work(ctx)
	})
}

// stop returns when the role has stopped, which it cannot while its disk hangs.
func (s *supervisor) stop() {
	if run := s.last.Load(); run != nil {
		run.cancel()
		<-run.ended
	}
}

func (s *supervisor) isActive() bool {
	run := s.last.Load()
	return run != nil && !isClosed(run.ended)
}
