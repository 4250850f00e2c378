package state

import (
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Status returns the part of the cluster's status that the replicated metadata holds. That excludes the Raft leader,
// the voters, and which servers are currently reachable.
func Status(r Reader) (*pb.ClusterStatus, error) {
	c, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	nodes, err := readNodes(r)
	if err != nil {
		return nil, err
	}
	members, err := MetaMembers(r)
	if err != nil {
		return nil, err
	}
	status := &pb.ClusterStatus{
		Cluster: c.Cluster, Version: VersionToPB(PresentVersion(c)), AppliedIndex: c.AppliedIndex, Term: c.AppliedTerm,
		Watermark: VersionToPB(VersionFromPB(c.Watermark)), FirstOfGeneration: VersionToPB(VersionFromPB(c.First)),
		Redundancy: c.Settings.GetRedundancy(), Quorum: c.Settings.GetQuorum(), FeatureLevel: c.Settings.GetFeatureLevel(),
		Counters: c.Counters, Nodes: memberInfos(nodes), Digest: c.Digest, PausedClasses: c.Settings.GetPausedClasses(),
		ElapsedMs: c.ElapsedMs, AutoRedundancy: c.Settings.GetAutoRedundancy(),
		AutoQuorum: c.Settings.GetAutoQuorum(), QuorumZones: c.Settings.GetQuorumZones(),
	}
	status.Mirror = mirrorStatus(c, nodes)
	status.Locks, status.Codes = lockStatus(c), c.Codes
	status.DefaultBlockSize = c.Settings.GetDefaultBlockSize()
	status.BlockSizesUsed, status.NewBuckets, status.WrongParity = c.BlockSizesUsed, c.NewBuckets, c.WrongParity
	recovery, err := RecoveryKey(r)
	if err != nil {
		return nil, err
	}
	status.EncryptionRequired, status.RecoveryKey, status.RecoveryPublicKey = c.EncryptionRequired, recovery.Name, recovery.PublicKey
	authorities, err := Authorities(r)
	if err != nil {
		return nil, err
	}
	if len(authorities.Certificates) > 1 {
		status.AuthorityChange = &pb.AuthorityChange{KeepOld: authorities.KeepOld}
	}
	if c.Met != nil {
		status.NotServing = protocol.AsError(rolledBackError(c)).Detail
	}
	for _, m := range members {
		status.Members = append(status.Members, &pb.MetaMember{
			Id: m.Id, ClientAddress: m.ClientAddress, RaftAddress: m.RaftAddress, AdminAddress: m.AdminAddress,
			Machine: m.Machine, Zone: m.Zone, Encryption: m.Encryption,
		})
	}
	return status, nil
}
