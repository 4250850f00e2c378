package machine

import (
	"context"
	"sync/atomic"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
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

// diskRoles is what the machine keeps about the roles of one disk.
type diskRoles struct {
	blockserver, metaserver supervisor
	// hadNode means that a node has run on the disk in this process, or was renewed (rejoin.go).
	hadNode atomic.Bool
	// isKept means that the disk's node was removed, and the machine cannot release the disk now (release.go).
	isKept atomic.Bool
	// awayWhenFull is the id of the disk's metaserver if that is away for lack of space, or was when it left the Raft
	// group. Machine.mu guards it.
	awayWhenFull string
}

func (m *Machine) rolesOf(d *disks.Disk) *diskRoles {
	roles, _ := m.roles.LoadOrStore(d, new(diskRoles))
	return roles.(*diskRoles)
}
