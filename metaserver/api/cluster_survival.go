package api

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/metaserver/api/survival"
	"github.com/ashlar/ashlar/metaserver/mirror"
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

// firstReportWait is how long a running gateway may need to report to a new leader.
const firstReportWait = 15 * time.Second

// awaitFirstPings waits briefly until the leader has pinged every node once, because it learns a node's disks from the
// response.
func (a *API) awaitFirstPings(ctx context.Context) {
	status, err := readAnyway(ctx, a, pb.Level_LEVEL_STALE, nil, struct{}{}, readStatus)
	if err != nil || a.cfg.Group().Leader != a.cfg.Self {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, firstPingWait)
	defer cancel()
	for slices.ContainsFunc(status.GetNodes(), a.isFirstPingDue) {
		if !sleep.For(ctx, firstPingPoll) {
			return
		}
	}
}

func (a *API) isFirstPingDue(n *pb.BlockNode) bool {
	if n.GetState() == pb.NodeState_NODE_STATE_REMOVED {
		return false // It gets none.
	}
	seen := a.cfg.Observed(protocol.NodeID(n.GetNode()))
	if seen.Reachable {
		return !seen.Known
	}
	return seen.IsRecalled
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
	second := mirror.Describe(status)
	c.IsMirrorBehind = second.GetState() != pb.MirrorState_MIRROR_STATE_IN_SYNC
	for i, m := range status.GetMembers() {
		for j, other := range status.GetMembers()[:i] {
			if links.IsBroken(m, other) {
				c.BrokenLinks = append(c.BrokenLinks, [2]int{j, i})
			}
		}
		c.Metaservers = append(c.Metaservers, survival.Metaserver{
			Host: survival.HostOf(m.GetClientAddress()), Machine: m.GetMachine(), Zone: m.GetZone(),
			Disk: a.deviceOf(m.GetId()), Voter: m.GetVoter(), Down: m.GetSilent(), IsMirror: m.GetId() == second.GetMember(),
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
		if _, misses := listMissed(seen.BadLinks, status.GetMembers()); len(misses) > 0 {
			c.Dependents = append(c.Dependents, survival.Dependent{Node: n.GetNode(), Misses: misses})
		}
	}
	return c, a.addGateways(r, c, group, status.GetMembers())
}

func (a *API) addGateways(r state.Reader, c *survival.Cluster, group Group, members []*pb.MetaMember) error {
	var hosts []string
	for _, n := range c.Nodes {
		hosts = append(hosts, n.Host)
	}
	for _, m := range c.Metaservers {
		hosts = append(hosts, m.Host)
	}
	gateways, err := a.listGatewayFacts(r, group)
	for _, g := range gateways {
		host := gatewayrecord.Host(g.ID, hosts...)
		nodes, metaservers := listMissed(g.BadLinks, members)
		if len(nodes) > 0 {
			c.Gateways = append(c.Gateways, survival.Gateway{Host: host, Misses: nodes})
		}
		if len(metaservers) > 0 {
			c.Dependents = append(c.Dependents, survival.Dependent{Host: host, Misses: metaservers})
		}
	}
	if isNewLeader := group.Led > 0 && group.Led < firstReportWait; err != nil || !isNewLeader {
		return err
	}
	records, err := listGatewayRecords(r)
	for _, id := range records {
		if !slices.ContainsFunc(gateways, func(g findings.Gateway) bool { return g.ID == id }) {
			c.UnheardGateway = id
		}
	}
	return err
}

// listMissed returns the peers of the links that are broken: the ids of nodes, and indexes into members.
func listMissed(reported []*pb.Link, members []*pb.MetaMember) (nodes []uint32, metaservers []int) {
	for _, l := range reported {
		at := slices.IndexFunc(members, func(m *pb.MetaMember) bool { return m.GetId() == l.GetMember() })
		switch {
		case l.GetState() != pb.Link_BROKEN:
		case l.GetNode() != 0:
			nodes = append(nodes, l.GetNode())
		case at >= 0:
			metaservers = append(metaservers, at)
		}
	}
	return nodes, metaservers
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
