package server

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/control"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/machine"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/notify"
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/metaserver"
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

// handleCheckups serves `ashlar doctor` and `ashlar notify test`.
func (s *runningServer) handleCheckups() {
	control.Handle(&s.control, machine.PathFacts, func(ctx context.Context, probe bool) (diagnosis.Machine, error) {
		facts, err := s.machine.Facts(ctx, probe)
		facts.Undelivered = s.cfg.Notifier.Failures()
		return facts, err
	})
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

// ObserveMetaserver returns the cluster's findings as a separately run metaserver sees them.
func ObserveMetaserver(ctx context.Context, s *metaserver.Server) notify.Observation {
	r := readThrough(ctx, s)
	if r.Err != nil {
		f := advice.NotServing.New("metaserver "+s.ID(), "the metaserver on this machine cannot read the state of the cluster")
		f.Evidence = []string{protocol.AsError(r.Err).Detail}
		r.Value = []*pb.Finding{f}
	}
	facts := diagnosis.Facts{Status: r.Status, IsCurrent: r.IsCurrent}
	return notify.Observation{Findings: r.Value, IsComplete: facts.IsFromLeader(), Rank: notify.Rank(r.Status.GetMembers(), s.ID())}
}

func readThrough(ctx context.Context, s *metaserver.Server) diagnosis.Reading[[]*pb.Finding] {
	opening, cancel := context.WithTimeout(ctx, diagnosis.LeaderWait)
	defer cancel()
	c, err := client.Open(opening, client.Config{Endpoints: []string{s.ClientAddr()}, Cluster: s.Cluster(), TLS: s.Trust().Files()})
	if err != nil {
		return diagnosis.Reading[[]*pb.Finding]{Err: err}
	}
	defer c.Close()
	return diagnosis.ReadCluster(ctx, c, func(ctx context.Context, c *client.Client, stale bool) ([]*pb.Finding, error) {
		answer, err := admin.New(c).Findings(ctx, stale)
		return answer.GetFindings(), err
	})
}

// ReportMetaserverExit tells the receivers of the error that has ended a separately run metaserver, if any.
func ReportMetaserverExit(ctx context.Context, n *notify.Notifier, err error) {
	if err != nil && ctx.Err() == nil {
		f := advice.ServerStopped.New("", "`ashlar metaserver` has ended with an error")
		f.Evidence = []string{protocol.AsError(err).Detail}
		n.ReportExit(ctx, "", []*pb.Finding{f}, nil)
	}
}
