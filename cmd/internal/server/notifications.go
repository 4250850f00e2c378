package server

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// startNotifier returns a function that stops the notifier, and may be called repeatedly.
func (s *runningServer) startNotifier(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.cfg.Notifier.Run(ctx, s.observe)
	}()
	return func() {
		cancel()
		<-done
	}
}

func (s *runningServer) observe(ctx context.Context) notify.Observation {
	found, facts := s.diagnose(ctx)
	rank := notify.Rank(facts.Status.GetMembers(), facts.Name)
	hasMember := slices.ContainsFunc(facts.Disks, func(d diagnosis.Disk) bool { return d.Member != "" })
	// A cluster may have many machines without a metaserver. They report for it only as a last resort.
	if !hasMember && len(facts.Peers) > 0 {
		if rank == 0 {
			rank = notify.Senders - 1
		} else {
			rank = notify.Senders
		}
	}
	return notify.Observation{Machine: facts.Name, Findings: found, IsComplete: facts.IsFromLeader(), Rank: rank}
}

// handleCheckups serves `ashlar doctor`, `ashlar service` and `ashlar notify test`.
func (s *runningServer) handleCheckups() {
	control.Handle(&s.control, monitor.PathFacts, func(ctx context.Context, probe bool) (diagnosis.Machine, error) {
		facts := s.machine.Monitor().Facts(ctx, probe)
		s.completeFacts(&facts)
		return facts, nil
	})
	control.Handle(&s.control, monitor.PathReport, func(ctx context.Context, _ struct{}) (monitor.Report, error) {
		return s.machine.Monitor().Report(ctx), nil
	})
	s.machine.Monitor().HandleStop(&s.control, &s.announcement)
	control.Handle(&s.control, notify.PathTest, func(ctx context.Context, _ struct{}) ([]notify.Result, error) {
		return s.cfg.Notifier.Test(ctx, s.machine.Name()), nil
	})
}

func (s *runningServer) reportExit(ctx context.Context, m diagnosis.Machine, found []*pb.Finding) {
	var working []string
	for _, d := range m.Disks {
		if !d.IsFaulty() && d.ID != "" {
			working = append(working, d.Path)
		}
	}
	s.cfg.Notifier.ReportExit(ctx, m.Name, found, working)
}

// ReportRefusedStart tells the receivers of an error that keeps `ashlar server` from calling Run.
func ReportRefusedStart(ctx context.Context, n *notify.Notifier, folders []string, err error) {
	f := advice.ServerStopped.New("", "`ashlar server` cannot start")
	f.Severity, f.Evidence = pb.Finding_CRITICAL, []string{protocol.AsError(err).Detail}
	// An empty mount point must stay empty.
	lacksStore := func(dir string) bool { return !disks.HasAnyStore([]string{dir}) }
	n.ReportExit(ctx, "", []*pb.Finding{f}, slices.DeleteFunc(slices.Clone(folders), lacksStore))
}

// notifyTestTimeout is longer than the server waits for a receiver.
const notifyTestTimeout = time.Minute

// SendTestMessages makes each server of this machine send a message to its receivers.
func SendTestMessages(ctx context.Context, a *app.App) (results []notify.Result, err error) {
	sockets := monitor.ListRunning(a.RoleMemories()...)
	if logins := a.LocalServers(); len(logins) > 0 {
		sockets[""] = logins[0]
	}
	if len(sockets) == 0 {
		return nil, app.WithHint(protocol.Errorf(protocol.Unavailable, "no server of this user runs on this machine"), "run this on the server's machine, as its user or as root")
	}
	for _, sender := range slices.Sorted(maps.Keys(sockets)) {
		var own []notify.Result
		sending, cancel := context.WithTimeout(ctx, notifyTestTimeout)
		err := control.Call(sending, sockets[sender], notify.PathTest, struct{}{}, &own)
		cancel()
		if err != nil {
			return nil, err
		}
		for _, r := range own {
			if sender != "" {
				r.Receiver += ", from " + sender
			}
			results = append(results, r)
		}
	}
	return results, nil
}
