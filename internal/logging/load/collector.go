package load

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// Window is the time over which rates are averaged. A gateway that is silent for longer counts as missing.
	Window        = windowReports * reportEvery
	windowReports = 5
	// missingMemory is how long a missing gateway stays listed, and silentMemory an idle one that sends no reports.
	missingMemory = 10 * time.Minute
	silentMemory  = time.Minute
	// maxGateways bounds each of three lists: operators' gateways, other gateways, and those that send no reports.
	maxGateways   = 256
	maxReportRows = tableCount * (orderCount*keptRows + 1)
	maxRowSize    = 1200
	// DefaultLimit and MaxLimit are the default and the largest number of rows in a table of a response.
	DefaultLimit = 10
	MaxLimit     = 100
)

// Sender is the authenticated origin of a report.
type Sender struct {
	Key        string
	Address    netip.Addr
	IsOperator bool
}

// gatewayID includes the sender, so that no gateway can replace the reports of another.
type gatewayID struct {
	Sender
	instance uint64
}

type gateway struct {
	name     string
	sequence uint64
	// began and heard are the times of the first and the latest report.
	began, heard time.Time
	// intervals are the latest counts, the oldest first. They are never modified.
	intervals  []interval
	traces     []uint64
	hasStopped bool
	// peersChecksum identifies the list of gateways that it was last sent.
	peersChecksum uint64
}

type interval struct {
	ended time.Time
	us    uint64
	rows  []*pb.LoadRow
}

// Collector holds the recent reports of all gateways in the leader. The zero value is ready, and safe for concurrent use.
type Collector struct {
	mu       sync.Mutex
	term     uint64
	gateways map[gatewayID]*gateway
	// active has when a gateway at each address last served a client.
	active  map[netip.Addr]time.Time
	traces  []*collectedTrace
	denials denials
	// former is indexed by instance.
	former map[uint64]formerPeer
}

// SetTerm forgets the gateways and traces of earlier Raft terms, since another leader may have had their later reports.
func (c *Collector) SetTerm(term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term > c.term {
		c.term, c.gateways, c.former, c.traces = term, nil, nil, nil
	}
}

func checkReport(report *pb.LoadReportRequest) error {
	isBad := func(r *pb.LoadRow) bool { return len(r.Latencies) > latencyBuckets || r.SizeVT() > maxRowSize }
	if len(report.Name) > maxLabel || len(report.Rows) > maxReportRows || len(report.Traces) > maxTraces ||
		slices.ContainsFunc(report.Rows, isBad) {
		return protocol.Errorf(protocol.TooLarge, "a load report must have at most %d rows of %d bytes, %d traces, and a name of %d bytes",
			maxReportRows, maxRowSize, maxTraces, maxLabel)
	}
	return nil
}

// Add records a report, and takes ownership of it.
func (c *Collector) Add(from Sender, report *pb.LoadReportRequest, now time.Time) (*pb.LoadReportAnswer, error) {
	if err := checkReport(report); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire(now)
	g, err := c.findGateway(gatewayID{from, report.Instance}, report.Name, now)
	if err != nil {
		return nil, err
	}
	if report.Sequence != g.sequence+1 { // A response may have been lost.
		g.peersChecksum = 0
	}
	if report.Sequence > g.sequence {
		g.sequence, g.heard, g.hasStopped, g.traces = report.Sequence, now, report.IsLast, nil
		if report.IntervalUs > 0 {
			kept := g.intervals[max(0, len(g.intervals)+1-windowReports):]
			g.intervals = slices.Concat(kept, []interval{{now, report.IntervalUs, c.limitRows(from, report.Rows)}})
		}
		for _, batch := range report.Traces {
			g.traces = append(g.traces, batch.Id)
			c.queueLines(from, g.name, batch)
		}
	}
	// A restarted gateway replaces its earlier run.
	maps.DeleteFunc(c.gateways, func(id gatewayID, old *gateway) bool {
		return id.Sender == from && old.name == g.name && old.heard.Before(g.began) && now.Sub(old.heard) > Window/2
	})
	c.addFormerPeers(from, report.FormerPeers, now)
	resp := &pb.LoadReportAnswer{Peers: c.listChangedPeers(from, g, now)}
	for _, t := range c.traces {
		resp.Traces = append(resp.Traces, &pb.TraceRequest{Id: t.id, Filter: t.filter})
	}
	return resp, nil
}

// findGateway returns the entry of a gateway, which it creates if needed.
func (c *Collector) findGateway(id gatewayID, name string, now time.Time) (*gateway, error) {
	if g := c.gateways[id]; g != nil {
		return g, nil
	}
	if err := c.makeRoom(id.Sender, now); err != nil {
		return nil, err
	}
	if c.gateways == nil {
		c.gateways = map[gatewayID]*gateway{}
	}
	c.gateways[id] = &gateway{name: name, began: now, heard: now}
	return c.gateways[id], nil
}

func (c *Collector) expire(now time.Time) {
	maps.DeleteFunc(c.gateways, func(_ gatewayID, g *gateway) bool {
		for len(g.intervals) > 0 && now.Sub(g.intervals[0].ended) > Window {
			g.intervals = slices.Clone(g.intervals[1:])
		}
		return now.Sub(g.heard) > missingMemory
	})
	maps.DeleteFunc(c.former, func(_ uint64, p formerPeer) bool { return now.Sub(p.heard) > missingMemory })
	maps.DeleteFunc(c.active, func(_ netip.Addr, served time.Time) bool { return now.Sub(served) > silentMemory })
	c.traces = slices.DeleteFunc(c.traces, func(t *collectedTrace) bool { return now.Sub(t.fetched) > traceTimeout })
	if len(c.traces) == 0 {
		c.denials = denials{}
	}
}

// NoteActive records that a gateway at an address serves a client. It is listed as silent if no reports come from there.
func (c *Collector) NoteActive(at netip.Addr, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, isKnown := c.active[at]; !isKnown && len(c.active) >= maxGateways {
		return
	}
	if c.active == nil {
		c.active = map[netip.Addr]time.Time{}
	}
	c.active[at] = now
}

// listGateways returns the state of each gateway. trace is the id of the trace that they should run, or 0.
func (c *Collector) listGateways(trace uint64, now time.Time) *pb.LoadSources {
	all := c.listFormerPeers(now)
	reports := map[netip.Addr]bool{}
	for id, g := range c.gateways {
		if reports[id.Address] = true; g.hasStopped {
			continue
		}
		silent := max(0, now.Sub(g.heard))
		entry := &pb.GatewayLoad{Name: g.name, Address: id.Address.String(), Key: id.Key, SilentMs: uint64(silent.Milliseconds())}
		switch {
		case silent > Window:
			entry.State = pb.GatewayLoad_MISSING
		case trace != 0 && !slices.Contains(g.traces, trace):
			entry.State = pb.GatewayLoad_STARTING
		}
		entry.Instance, entry.Requests = id.instance, countRequests(g.intervals)
		all = append(all, entry)
	}
	for at := range c.active {
		if !reports[at] {
			all = append(all, &pb.GatewayLoad{State: pb.GatewayLoad_TOO_OLD, Address: at.String()})
		}
	}
	slices.SortFunc(all, func(a, b *pb.GatewayLoad) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Address, b.Address))
	})
	return &pb.LoadSources{Gateways: all}
}
