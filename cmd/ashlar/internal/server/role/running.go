package role

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/installation"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/notify"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// connectTimeout bounds the search for a metaserver, and readTimeout that search with the reading of the cluster.
	connectTimeout, readTimeout = 3 * time.Second, 13 * time.Second
	// diagnoseEvery is the pause between two diagnoses for the log.
	diagnoseEvery = 30 * time.Second
	// peersEvery is the pause between two looks at a metaserver's list of the other members.
	peersEvery = time.Second
)

// server is the running role. One of its pointers is set.
type server struct {
	began   time.Time
	meta    *metaserver.Server
	block   *blockserver.Server
	gateway *client.Client
}

func (s *server) isReady() bool {
	var ready <-chan struct{}
	switch {
	case s == nil:
		return false
	case s.meta != nil:
		ready = s.meta.Ready()
	case s.block != nil:
		ready = s.block.Ready()
	default:
		return true
	}
	select {
	case <-ready:
		return true
	default:
		return false
	}
}

// WatchMetaserver is for metaserver.Config.Beside.
func (p *Process) WatchMetaserver(ctx context.Context, s *metaserver.Server) {
	running := &server{began: time.Now(), meta: s}
	p.server.Store(running)
	defer p.server.CompareAndSwap(running, nil)
	select {
	case <-ctx.Done():
		return
	case <-s.Ready():
	}
	p.markServing(membership{Cluster: s.Cluster(), Member: s.ID()})
	// The record outlasts the disk.
	var checking hung.Guard
	for ok := true; ok; ok = sleep.For(ctx, peersEvery) {
		peers, err := hung.Call(&checking, disks.Timeout, func() (join.Servers, error) { return readPeers(p.cfg.Folders[0]) })
		if err == nil {
			p.rememberPeers(peers.Client)
		}
	}
}

// WatchBlockserver is for blockserver.Config.Beside.
func (p *Process) WatchBlockserver(ctx context.Context, s *blockserver.Server) {
	running := &server{began: time.Now(), block: s}
	p.server.Store(running)
	defer p.server.CompareAndSwap(running, nil)
	select {
	case <-ctx.Done():
		return
	case <-s.Ready():
	}
	var cluster protocol.ID
	copy(cluster[:], s.Status().GetCluster())
	p.markServing(membership{Cluster: cluster, Node: uint32(s.Node())})
	<-ctx.Done()
}

// WatchGateway tells p that the gateway serves with this client.
func (p *Process) WatchGateway(c *client.Client) {
	p.server.Store(&server{began: time.Now(), gateway: c})
	p.markServing(membership{Cluster: c.Cluster(), Peers: c.Metaservers()})
}

func (p *Process) markServing(now membership) {
	now.Mounts = p.listMounts()
	p.update(func(r *record) {
		if r.Cluster == now.Cluster {
			now.Peers = firstOf(now.Peers, r.Peers)
		}
		now.HasServed = true
		r.membership, r.ending = now, ending{}
	})
}

// read asks the metaservers with the server's own certificate.
func (p *Process) read(ctx context.Context) (got reading) {
	s, r := p.server.Load(), p.snapshot()
	switch {
	case s == nil:
		return reading{}
	case s.gateway != nil:
		got = readCluster(ctx, r.Role, s.gateway)
	default:
		got, _ = hung.Call(&p.connecting, readTimeout, func() (reading, error) { return connectAndRead(ctx, r.Role, s.configureClient(r)), nil })
	}
	if got.Err != nil {
		return reading{Err: got.Err}
	}
	p.remember(diagnosis.Facts{Status: got.Status, IsCurrent: got.IsCurrent})
	return got
}

func (s *server) configureClient(r record) client.Config {
	if s.meta != nil {
		return client.Config{Endpoints: append(slices.Clip(r.Peers), s.meta.ClientAddr()), Cluster: s.meta.Cluster(), TLS: s.meta.Trust().Files()}
	}
	return configureClient(r, s.block.Trust().Files())
}

// describe returns the facts about the running server. With probes, it writes to each disk.
func (p *Process) describe(ctx context.Context, probes bool) diagnosis.Machine {
	r, s := p.snapshot(), p.server.Load()
	status := p.readBlockStatus(s)
	how := look{probesAll: probes, guards: &p.folders}
	for _, d := range status.GetDisks() {
		if d.GetFailure() != "" {
			how.suspect = append(how.suspect, installation.MakeAbsolute([]string{d.GetPath()})...)
		}
	}
	m := r.inspect(ctx, how)
	m.IsRunning, m.IsSelfReported, m.IsStarting = true, true, !s.isReady()
	m.Undelivered = p.cfg.Notifier.Failures()
	if m.IsStarting {
		r.findDamage(&m, false)
	}
	addFailures(&m, status)
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.ContainsFunc(m.Disks, func(d diagnosis.Disk) bool { return d.Fault == diagnosis.Hung }) {
		p.lastHang = time.Now()
	}
	// The leader needs time to notice that the server is back. Until then its silence is no sign of a firewall.
	if s != nil {
		m.Uptime = min(time.Since(s.began), time.Since(p.lastHang))
	}
	return m
}

// readBlockStatus returns nil unless a blockserver responds. It may wait for a disk that hangs, which a probe then finds.
func (p *Process) readBlockStatus(s *server) *pb.BlockserverStatus {
	if s == nil || s.block == nil {
		return nil
	}
	status, _ := hung.Call(&p.checking, time.Second, func() (*pb.BlockserverStatus, error) { return s.block.Status(), nil })
	return status
}

// addFailures adds the faults that only the running blockserver knows.
func addFailures(m *diagnosis.Machine, status *pb.BlockserverStatus) {
	// A folder whose disk is gone does not show which one that is.
	hasUnknownDisk := slices.ContainsFunc(m.Disks, func(d diagnosis.Disk) bool { return d.ID == "" && d.IsFaulty() })
	for _, own := range status.GetDisks() {
		var id protocol.ID
		copy(id[:], own.GetDisk())
		at := slices.IndexFunc(m.Disks, func(d diagnosis.Disk) bool { return d.ID == id.String() })
		switch {
		case own.GetFailure() == "":
		case at >= 0 && !m.Disks[at].IsFaulty():
			m.Disks[at].Fault, m.Disks[at].Error = diagnosis.Failing, own.GetFailure()
		case at < 0 && !hasUnknownDisk:
			m.Disks = append(m.Disks, diagnosis.Disk{ID: id.String(), Node: status.GetNode(), IsUnnamed: true, Fault: diagnosis.Missing, Error: own.GetFailure()})
		}
	}
}

// report is for `ashlar doctor`.
func (p *Process) report(ctx context.Context) Report {
	var got reading
	var asking sync.WaitGroup
	asking.Go(func() { got = p.read(ctx) })
	m := p.describe(ctx, true)
	m.SetAside = p.setAside.FindAll(m.ListWorkingFolders())
	asking.Wait()
	noteReadError(&m, got.Err)
	return newReport(m, got)
}

func noteReadError(m *diagnosis.Machine, err error) {
	if err != nil {
		m.ReadError, m.IsRefused = protocol.AsError(err).Detail, protocol.KindOf(err) == protocol.Unauthorized
	}
}

// collectFacts also returns the cluster's findings. While the leader finds this server well, it wakes no disk.
func (p *Process) collectFacts(ctx context.Context) (diagnosis.Facts, []*pb.Finding) {
	got := p.read(ctx)
	facts := diagnosis.Facts{Machine: p.describe(ctx, false), Status: got.Status, IsCurrent: got.IsCurrent, Transfers: got.Transfers}
	member, node := facts.FindOwnServer()
	hasNodeTrouble := node != nil && (!node.GetReachable() || node.GetSlow())
	hasFault := slices.ContainsFunc(facts.Disks, diagnosis.Disk.IsFaulty)
	if !hasFault && (!facts.IsFromLeader() || member.GetSilent() || hasNodeTrouble) {
		facts.Machine = p.describe(ctx, true)
	}
	noteReadError(&facts.Machine, got.Err)
	// The leader does not know a gateway's clock.
	if !facts.IsFromLeader() || facts.Role == diagnosis.Gateway {
		facts.ProbeLinks(ctx)
	}
	return facts, got.Value.GetFindings()
}

// KeepLogging logs the causes of a metaserver's trouble with their steps, until ctx is done. The other roles log their
// own errors, and so many of them would keep the leader busy.
func (p *Process) KeepLogging(ctx context.Context) {
	var logged map[string]time.Time
	for p.cfg.Role == diagnosis.Metaserver && sleep.For(ctx, diagnoseEvery) {
		facts, _ := p.collectFacts(ctx)
		if ctx.Err() == nil {
			logged = monitor.LogCauses(ctx, p.cfg.Logger, diagnosis.Diagnose(facts).Complete(facts.Place).Causes, logged, false)
		}
	}
}

// Observe is for notify.Notifier.Run.
func (p *Process) Observe(ctx context.Context) notify.Observation {
	facts, ofCluster := p.collectFacts(ctx)
	d := diagnosis.Diagnose(facts).Complete(facts.Place)
	// The cluster's findings may be about another role on this machine, so they do not get this one's unit.
	found := d.Merge(append(ofCluster, facts.JudgeOthers()...))
	return notify.Observation{Machine: facts.Name, Findings: found, IsComplete: facts.IsFromLeader(), Rank: p.rank(facts)}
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

// configureClient is for a blockserver, or the folder of a stopped server.
func configureClient(r record, files trust.Files) client.Config {
	return client.Config{Endpoints: slices.Concat(r.Peers, r.Endpoints, readEndpoints(files)), Cluster: r.Cluster, TLS: files}
}
