package role

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// peersEvery is the pause between two looks at a metaserver's list of the other members.
const peersEvery = time.Second

// running is the role while it runs.
type running struct {
	monitor.State
	// ready is closed once it serves.
	ready <-chan struct{}
	block *blockserver.Server
}

// ReadState implements monitor.Server.
func (p *Process) ReadState() (s monitor.State) {
	if now := p.server.Load(); now != nil {
		s = now.State
		select {
		case <-now.ready:
			s.IsReady = true
		default:
		}
	}
	s.Record = p.snapshot()
	return s
}

// FindGroup implements monitor.Server. A single role learns of its leader from the status alone.
func (p *Process) FindGroup() *replica.Status { return nil }

// watch announces the role until ctx is done, and calls serve once it is ready.
func (p *Process) watch(ctx context.Context, now *running, serve func()) {
	now.Began = time.Now()
	p.server.Store(now)
	defer p.server.CompareAndSwap(now, nil)
	select {
	case <-ctx.Done():
	case <-now.ready:
		serve()
		<-ctx.Done()
	}
}

// WatchMetaserver is for metaserver.Config.Beside.
func (p *Process) WatchMetaserver(ctx context.Context, s *metaserver.Server) {
	login := func() client.Config {
		return client.Config{Endpoints: append(slices.Clip(p.snapshot().Peers), s.ClientAddr()), Cluster: s.Cluster(), TLS: s.Trust().Files()}
	}
	p.watch(ctx, &running{State: monitor.State{Login: login}, ready: s.Ready()}, func() {
		p.markServing(monitor.Membership{Cluster: s.Cluster(), Member: s.ID()})
		// The record outlasts the disk.
		var checking hung.Guard
		for ok := true; ok; ok = sleep.For(ctx, peersEvery) {
			peers, err := hung.Call(&checking, disks.Timeout, func() (join.Servers, error) { return monitor.ReadPeers(p.cfg.Folders[0]) })
			if err == nil {
				p.rememberPeers(peers.Client)
			}
		}
	})
}

// WatchBlockserver is for blockserver.Config.Beside.
func (p *Process) WatchBlockserver(ctx context.Context, s *blockserver.Server) {
	login := func() client.Config { return p.snapshot().ConfigureClient(s.Trust().Files()) }
	p.watch(ctx, &running{State: monitor.State{Login: login, ReadBlockserver: s.Status}, ready: s.Ready(), block: s}, func() {
		var cluster protocol.ID
		copy(cluster[:], s.Status().GetCluster())
		p.markServing(monitor.Membership{Cluster: cluster, Node: uint32(s.Node())})
	})
}

// WatchGateway tells p that the gateway serves with this client.
func (p *Process) WatchGateway(c *client.Client) {
	p.server.Store(&running{State: monitor.State{Client: c, Began: time.Now(), IsReady: true}})
	p.markServing(monitor.Membership{Cluster: c.Cluster(), Peers: c.Metaservers()})
}

func (p *Process) markServing(now monitor.Membership) {
	now.Mounts = p.listMounts()
	p.update(func(r *monitor.Record) {
		if r.Cluster == now.Cluster && len(now.Peers) == 0 {
			now.Peers = r.Peers
		}
		now.HasServed = true
		r.Membership, r.Ending = now, monitor.Ending{}
	})
	if p.cfg.Memory != "" {
		disks.AwaitAtMost(disks.Timeout, func() { p.cfg.ForgetCorrected(p.cfg.Memory) })
	}
}

// report is for `ashlar doctor`.
func (p *Process) report(ctx context.Context, _ struct{}) (monitor.Report, error) {
	report := p.monitor.Report(ctx)
	report.Machine.Undelivered = p.cfg.Notifier.Failures()
	p.remember(report.Facts())
	return report, nil
}

// KeepLogging logs the causes of a metaserver's trouble with their steps, until ctx is done. The other roles log their
// own errors, and so many of them would keep the leader busy.
func (p *Process) KeepLogging(ctx context.Context) {
	if p.cfg.Role == diagnosis.Metaserver {
		p.monitor.KeepLogging(ctx)
	}
}

// Observe is for notify.Notifier.Run.
func (p *Process) Observe(ctx context.Context) notify.Observation {
	facts, ofCluster := p.monitor.Collect(ctx)
	facts.Undelivered = p.cfg.Notifier.Failures()
	p.remember(facts)
	return notify.Observation{Machine: facts.Name, Findings: facts.ListFindings(ofCluster), IsComplete: facts.IsFromLeader(), Rank: p.rank(facts)}
}

// rank says when it is this server's turn to report the findings of the whole cluster.
func (p *Process) rank(facts diagnosis.Facts) int {
	p.mu.Lock()
	last, r := p.lastStatus, p.record
	p.mu.Unlock()
	switch {
	case r.Role == diagnosis.Metaserver:
		return notify.Rank(facts.Status.GetMembers(), r.Member)
	case facts.Status != nil:
		return notify.Senders
	case r.Role == diagnosis.Gateway:
		return 1 // Nobody else may know that its clients are not served.
	case last == nil:
		return notify.Senders
	}
	rank := 1
	for _, n := range last.GetNodes() {
		if n.GetReachable() && n.GetNode() < r.Node {
			rank++
		}
	}
	return rank
}
