package monitor

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// PathStop is the command of package control that announces a stop, and returns the leader's StopAnswer. The announcement
// lasts while the caller holds the command.
const PathStop = "/announce-stop"

// StopTimeout bounds a question to the leader, which may wait for copies in flight.
const StopTimeout = 10 * time.Second

// StopAnswer is the leader's response to the question whether all roles of a server may stop.
type StopAnswer struct {
	// Why is "" if they may. IsAlwaysNeeded means that waiting does not change a no.
	Why            string
	IsAlwaysNeeded bool
}

// MustWait reports whether a restart should be put off.
func (a StopAnswer) MustWait() bool { return a.Why != "" && !a.IsAlwaysNeeded }

// Announcement tells the leader, through the status of each role, that this process is about to stop. Its zero value is
// ready, and it is safe for concurrent use.
type Announcement struct{ holders atomic.Int32 }

// IsMade is for the field IsStopping in the Config of a role.
func (a *Announcement) IsMade() bool { return a.holders.Load() > 0 }

// HandleStop adds PathStop to a control socket.
func (m *Monitor) HandleStop(s *control.Server, a *Announcement) {
	control.Handle(s, PathStop, func(ctx context.Context, _ struct{}) (StopAnswer, error) {
		a.holders.Add(1)
		context.AfterFunc(ctx, func() { a.holders.Add(-1) })
		return m.AskToStop(ctx)
	})
}

// AskToStop asks the leader whether all roles of the server may stop now.
func (m *Monitor) AskToStop(ctx context.Context) (StopAnswer, error) {
	s := m.server.ReadState()
	q := s.listRoles()
	if len(q.Nodes)+len(q.Members) == 0 {
		return StopAnswer{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, StopTimeout)
	defer cancel()
	if s.Client == nil {
		c, err := s.connect(ctx)
		if err != nil {
			return StopAnswer{}, err
		}
		defer c.Close()
		s.Client = c
	}
	var answer pb.NodeStopAnswer
	err := s.Client.Ask(ctx, protocol.PathNodeStop, q, &answer)
	return StopAnswer{Why: answer.GetWhy(), IsAlwaysNeeded: answer.GetAlwaysNeeded()}, err
}

func (s State) connect(ctx context.Context) (*client.Client, error) {
	if s.Login == nil {
		return nil, protocol.Errorf(protocol.Unavailable, "this server has no connection to its cluster yet")
	}
	return hung.Call(new(hung.Guard), StopTimeout, func() (*client.Client, error) { return openClient(ctx, s.Login()) })
}

func (s State) listRoles() *pb.NodeStopRequest {
	q := &pb.NodeStopRequest{}
	add := func(node uint32, member string) {
		if node != 0 {
			q.Nodes = append(q.Nodes, node)
		}
		if member != "" {
			q.Members = append(q.Members, member)
		}
	}
	add(s.Record.Node, s.Record.Member)
	if s.Disks != nil {
		for _, e := range s.Disks.Record().Disks {
			add(e.Node, e.Meta.ID)
		}
	}
	return q
}
