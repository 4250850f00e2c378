package api

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/api/survival"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// firstPingWait bounds how long a health check waits for the leader's first ping of each node. firstPingPoll is the
// polling interval.
const (
	firstPingWait = 1500 * time.Millisecond
	firstPingPoll = 50 * time.Millisecond
)

// awaitFirstPings waits briefly until the leader has pinged every node once, because it learns a node's disks from the
// response.
func (a *API) awaitFirstPings(ctx context.Context) {
	status, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, struct{}{}, readStatus)
	if err != nil || a.cfg.Group().Leader != a.cfg.Self {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstPingWait)
	defer cancel()
	isUnseen := func(n *pb.BlockNode) bool {
		seen := a.cfg.Observed(protocol.NodeID(n.GetNode()))
		return seen.Reachable && !seen.Known
	}
	for slices.ContainsFunc(status.GetNodes(), isUnseen) {
		if !sleep.For(ctx, firstPingPoll) {
			return
		}
	}
}

// readHardware returns the servers as this leader sees them, and where their blocks are.
func (a *API) readHardware(r state.Reader, _ struct{}) (*survival.Cluster, error) {
	status, err := state.Status(r)
	if err != nil {
		return nil, err
	}
	layout, err := state.Layout(r)
	if err != nil {
		return nil, err
	}
	group := a.cfg.Group()
	group.describeMembers(status.GetMembers())
	c := &survival.Cluster{Quorum: int(status.GetQuorum()), QuorumSpansZones: status.GetQuorumZones() > 1, Tables: tablesInUse(layout, status.GetCounters())}
	for i, m := range status.GetMembers() {
		for j, other := range status.GetMembers()[:i] {
			if links.IsBroken(m, other) {
				c.BrokenLinks = append(c.BrokenLinks, [2]int{j, i})
			}
		}
		c.Metaservers = append(c.Metaservers, survival.Metaserver{
			Host: survival.HostOf(m.GetClientAddress()), Machine: m.GetMachine(), Zone: m.GetZone(),
			Disk: a.deviceOf(m.GetId()), Voter: m.GetVoter(), Down: m.GetSilent(),
		})
	}
	if err := sampleBlocks(r, c, status.GetCounters()); err != nil {
		return nil, err
	}
	for _, n := range status.GetNodes() {
		isUnplaced := n.GetState() == pb.NodeState_NODE_STATE_JOINING || n.GetState() == pb.NodeState_NODE_STATE_DRAINED
		if isUnplaced && !c.HasBlocksOn(n.GetNode()) {
			continue
		}
		seen := a.cfg.Observed(protocol.NodeID(n.GetNode()))
		c.Nodes = append(c.Nodes, survival.Node{
			ID: n.GetNode(), Host: survival.HostOf(n.GetAddress()), Machine: n.GetMachine(), Zone: n.GetZone(), Disks: seen.Devices,
			Down: !seen.Reachable, Doubtful: n.GetSuspect(),
		})
	}
	var hosts []string
	for _, n := range c.Nodes {
		hosts = append(hosts, n.Host)
	}
	gateways, err := a.listGatewayFacts(r, group)
	for _, g := range gateways {
		var misses []uint32
		for _, l := range g.BadLinks {
			if l.GetState() == pb.Link_BROKEN {
				misses = append(misses, l.GetNode())
			}
		}
		if len(misses) > 0 {
			c.Gateways = append(c.Gateways, survival.Gateway{Host: gatewayrecord.Host(g.ID, hosts...), Misses: misses})
		}
	}
	return c, err
}

func (a *API) deviceOf(member string) uint64 {
	if member == a.cfg.Self {
		return a.cfg.Device
	}
	device, _ := a.clocks.devices.Load(member)
	known, _ := device.(uint64)
	return known
}

// tablesInUse returns the cluster's placement table, and those of the buckets that have objects with fewer copies.
func tablesInUse(l *pb.Layout, counters *pb.Counters) []survival.Table {
	split := func(copies, width uint32, places []uint32) survival.Table {
		return survival.Table{Copies: int(copies), Rows: slices.Collect(slices.Chunk(places, max(1, int(width))))}
	}
	tables := []survival.Table{split(l.GetRedundancy(), l.GetWidth(), l.GetTable())}
	asked := counters.GetReferencesByRedundancy()
	for _, own := range l.GetOwn() {
		if r := own.GetRedundancy(); r < l.GetRedundancy() && int(r) < len(asked) && asked[r] > 0 {
			tables = append(tables, split(r, own.GetWidth(), own.GetTable()))
		}
	}
	return tables
}

// checkKeepsRunning refuses to stop a node without which the cluster would be unavailable.
func (a *API) checkKeepsRunning(r state.Reader, node uint32) error {
	c, err := a.readHardware(r, struct{}{})
	if err != nil {
		return err
	}
	if why := survival.WhyNotStop(*c, node); why != "" {
		return protocol.Errorf(protocol.PreconditionFailed, "%s", why)
	}
	return nil
}
