package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An automatic replication factor (R) or write quorum (Q) is derived from the nodes that may hold blocks. The settings
// always store the effective values: every command that changes these nodes or their zones recomputes them. Nodes that
// are down, even for long, are included. So the values fall only when an operator drains or removes a node.

// zonesForSpreadQuorum is the minimum number of zones at which a write quorum must span two zones. With fewer, the loss
// of one zone would stop all writes.
const zonesForSpreadQuorum = 3

// settingsFor returns s with the replication factor, write quorum and quorum zones derived from these nodes.
func settingsFor(s *record.Settings, sites []site) *record.Settings {
	s = knownSettingsFields(s)
	s.QuorumZones = 0
	if !s.AutoRedundancy && !s.AutoQuorum && !s.AlwaysByZones {
		return s
	}
	zones := placeableZones(sites)
	if s.AutoRedundancy {
		s.Redundancy = autoRedundancy(len(zones))
		if !s.AutoQuorum {
			s.Redundancy = max(s.Redundancy, s.Quorum)
		}
	}
	distinct := countDistinct(zones)
	if s.AutoQuorum {
		nodes := len(zones)
		if distinct < zonesForSpreadQuorum {
			// Limit the write quorum to the nodes of the oldest zone, so that writes do not depend on a second zone.
			nodes = countInFirstZone(sites, zones)
		}
		s.Quorum = min(uint32(max(nodes, 1)), protocol.DefaultQuorum, s.Redundancy)
	}
	s.QuorumZones = 1
	if distinct >= zonesForSpreadQuorum {
		s.QuorumZones = min(2, s.Quorum)
	}
	return s
}

// autoRedundancy returns the automatic replication factor for this many nodes.
func autoRedundancy(nodes int) uint32 {
	return uint32(min(max(nodes, 1), protocol.DefaultRedundancy))
}

// placeableZones returns the zone of each node that may hold blocks.
func placeableZones(sites []site) (zones []string) {
	for i := range sites {
		if sites[i].isPlaceable() {
			zones = append(zones, sites[i].zone)
		}
	}
	return zones
}

func countDistinct(zones []string) (count int) {
	for i, zone := range zones {
		if !slices.Contains(zones[:i], zone) {
			count++
		}
	}
	return count
}

// countInFirstZone counts the entries of zones that equal the cluster's oldest zone. Removed nodes count in choosing
// that zone, so it stays the same when its disks are replaced.
func countInFirstZone(sites []site, zones []string) (count int) {
	for i := 0; i < len(sites) && count == 0; i++ {
		for _, zone := range zones {
			if zone == sites[i].zone {
				count++
			}
		}
	}
	return count
}

// settingsWithout returns the settings that the removal of a node leads to.
func settingsWithout(c *record.Cluster, nodes []*record.Node, id uint32) *record.Settings {
	sites := sitesOf(nodes)
	sites[id-1].state = pb.NodeState_NODE_STATE_REMOVED
	return settingsFor(c.Settings, sites)
}

// withSettings returns a partial copy of the cluster's row, with the fields that block placement reads and with the
// settings s.
func withSettings(c *record.Cluster, s *record.Settings) *record.Cluster {
	return &record.Cluster{Settings: s, Counters: c.Counters, AskedRedundancies: c.AskedRedundancies, Codes: c.Codes}
}

// sameThresholds reports whether two settings have the same redundancy requirements.
func sameThresholds(x, y *record.Settings) bool {
	return x.Redundancy == y.Redundancy && x.Quorum == y.Quorum && x.QuorumZones == y.QuorumZones
}

// followNodes recomputes the automatic replication factor and write quorum after a command has changed nodes. It then
// calls place to build the new layout, passing the replication factor for which the current layout was computed.
func (a *applier) followNodes(place func(previousRedundancy uint32)) {
	before, sites := a.cluster.Settings, sitesOf(a.m.nodes)
	if !a.m.enforces(SilentNodesCount) {
		sites = slices.DeleteFunc(sites, func(s site) bool { return s.state == pb.NodeState_NODE_STATE_DOWN })
	}
	after := settingsFor(before, sites)
	if sameThresholds(before, after) {
		place(before.Redundancy)
		return
	}
	a.cluster.Settings, a.cluster.SettingsVersion = after, VersionToPB(a.version())
	place(before.Redundancy)
	a.searchAfterChange(before)
	a.startReindex(before)
	a.auditSettings(before, after)
}

// IsFoundedByServer reports whether `ashlar server` has begun the cluster. No other founder sets AlwaysByZones, and nothing
// clears it.
func IsFoundedByServer(s *record.Settings) bool { return s.GetAlwaysByZones() }
