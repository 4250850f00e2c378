package state

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func validateSetRedundancy(q *record.SetRedundancy) error {
	switch asked := q.Asked; {
	case asked.GetRedundancy() > 0 && asked.GetAutoRedundancy(), asked.GetQuorum() > 0 && asked.GetAutoQuorum():
		return protocol.Errorf(protocol.InvalidArgument, "the replication factor and the write quorum must each be a number or automatic, not both")
	case max(asked.GetRedundancy(), asked.GetQuorum()) > protocol.MaxRedundancy:
		return protocol.Errorf(protocol.InvalidArgument, "the replication factor and the write quorum must be 1 to %d, not %d",
			protocol.MaxRedundancy, max(asked.GetRedundancy(), asked.GetQuorum()))
	}
	return nil
}

// setRedundancy changes the cluster's replication factor (R) or quorum (Q), or makes them automatic
// (cluster_autoredundancy.go). Commits need the new Q from this entry on. A rebalancing scan (sweep) adds or drops the
// copies of existing blocks.
func (a *applier) setRedundancy(q *record.SetRedundancy) *record.Result {
	if present := VersionFromPB(a.cluster.SettingsVersion); VersionFromPB(q.IfVersion) != present {
		return a.refuse(protocol.Changed, "the settings are at version %s, not %s; try again", present, VersionFromPB(q.IfVersion))
	}
	before := a.cluster.Settings
	after, err := askedSettings(before, sitesOf(a.m.nodes), q)
	if err == nil {
		err = a.guardLockedRedundancy(after)
	}
	if err != nil {
		return a.refuseWith(err)
	}
	a.cluster.Settings, a.cluster.SettingsVersion = after, VersionToPB(a.takeVersion())
	if !sameThresholds(before, after) {
		// Changing only the write quorum moves no blocks. But clients read the quorum from the layout, and a new layout
		// version makes them fetch it again.
		a.recomputeLayout(LayoutRedundancy, 0, before.Redundancy)
		a.startSweep(SweepLayout, 0)
		a.searchAfterChange(before)
		a.startReindex(before)
	}
	a.auditSettings(before, after)
	return a.success()
}

// askedSettings returns the settings that result from the command, or an error if these nodes cannot satisfy them.
func askedSettings(before *record.Settings, sites []site, q *record.SetRedundancy) (*record.Settings, error) {
	asked, nodes := q.Asked, len(placeableZones(sites))
	if most := max(asked.GetRedundancy(), asked.GetQuorum()); int(most) > nodes {
		return nil, protocol.Errorf(protocol.PreconditionFailed,
			"%d is more than the number of nodes that may hold blocks, which is %d (`ashlar node list`); add nodes first, or use auto", most, nodes)
	}
	s := knownSettingsFields(before)
	s.Redundancy, s.Quorum = cmp.Or(asked.GetRedundancy(), s.Redundancy), cmp.Or(asked.GetQuorum(), s.Quorum)
	s.AutoRedundancy = asked.GetAutoRedundancy() || s.AutoRedundancy && asked.GetRedundancy() == 0
	s.AutoQuorum = asked.GetAutoQuorum() || s.AutoQuorum && asked.GetQuorum() == 0
	s.AlwaysByZones = s.AlwaysByZones || q.AlwaysByZones
	copies := s.Redundancy
	if s.AutoRedundancy {
		copies = autoRedundancy(nodes)
	}
	if !s.AutoQuorum && s.Quorum > copies {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"the write quorum (%d) would be above the replication factor (%d); give a quorum of at most %d too, or auto", s.Quorum, copies, copies)
	}
	return settingsFor(s, sites), nil
}

// RedundancySettings returns the settings that SetRedundancy changes.
func RedundancySettings(s *record.Settings) *pb.RedundancySettings {
	return &pb.RedundancySettings{
		Redundancy: s.GetRedundancy(), Quorum: s.GetQuorum(), AutoRedundancy: s.GetAutoRedundancy(),
		AutoQuorum: s.GetAutoQuorum(), QuorumZones: s.GetQuorumZones(),
	}
}
