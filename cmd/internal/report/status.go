// Package report defines the JSON documents that the command prints with -o json, except
// for those that are types of the SDK. Scripts rely on the field names.
//
// This layer has what both the command and the console show. It may import only the layer app.
//
// Invariant: a field keeps its name and unit forever; new fields may be added. Sizes are bytes, versions are
// GENERATION.COUNTER, ids are hexadecimal digits.
package report

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Status is what `ashlar status -o json` prints.
type Status struct {
	Cluster      string   `json:"cluster"`
	Version      string   `json:"version"`
	AppliedIndex uint64   `json:"applied_index"`
	Term         uint64   `json:"term"`
	Watermark    string   `json:"watermark"`
	Redundancy   uint32   `json:"redundancy"`
	Quorum       uint32   `json:"quorum"`
	FeatureLevel uint32   `json:"feature_level"`
	Upgrade      *Upgrade `json:"upgrade,omitempty"`
	// AutoRedundancy and AutoQuorum say that the replication factor, or the write quorum, adapts to the nodes.
	// QuorumZones is how many zones a write quorum must span; 0 means that zones do not count.
	AutoRedundancy bool   `json:"auto_redundancy"`
	AutoQuorum     bool   `json:"auto_quorum"`
	QuorumZones    uint32 `json:"quorum_zones"`
	// Digest is a running hash over all changes that were applied.
	Digest     string `json:"digest"`
	AnsweredBy string `json:"answered_by"`
	// NotServing says why the metaservers refuse to serve the metadata, and what to do.
	NotServing string `json:"not_serving,omitempty"`
	// Paused lists the classes of background work that are paused.
	Paused []string `json:"paused"`
	// AtRiskBlocks is the number of blocks with too few copies on nodes and disks that
	// respond. UnreadableBlocks of them have no such copy. While AtRiskAtMost is true, the
	// leader is still counting, and the true numbers may be lower.
	AtRiskBlocks     uint64 `json:"at_risk_blocks"`
	UnreadableBlocks uint64 `json:"unreadable_blocks"`
	AtRiskAtMost     bool   `json:"at_risk_at_most"`
	// LostBlocks counts those of UnreadableBlocks that no node or disk of the cluster can bring back. It is absent
	// if there are none, and while AtRiskAtMost is true.
	LostBlocks uint64 `json:"lost_blocks,omitempty"`
	// RepairETASeconds estimates how long it takes until AtRiskBlocks are protected again. It is absent if that is unknown.
	RepairETASeconds uint64 `json:"repair_eta_seconds,omitempty"`
	// LastBackupVersion is the log version of the newest metadata backup stored in the cluster itself, and
	// LastBackupUnixMs its time. They are empty and 0 if there is no backup.
	LastBackupVersion string `json:"last_backup_version"`
	LastBackupUnixMs  int64  `json:"last_backup_unix_ms"`
	// BackupStoredBytes is the part of Counters.StoredBytes that all backups take.
	BackupStoredBytes uint64 `json:"backup_stored_bytes"`
	// Exports has one entry for each target of `ashlar export`.
	Exports []LastExport `json:"exports,omitempty"`
	// MinIOMove is absent unless a server of this machine is moving in from MinIO.
	MinIOMove *movestatus.Status `json:"minio_move,omitempty"`
	// Scrub is the combined progress of the blockservers' checksum verification. It is absent if the leader does not
	// know it.
	Scrub *Scrub `json:"scrub,omitempty"`
	// Coding is absent if no bucket has ever had an erasure code.
	Coding *Coding `json:"coding,omitempty"`
	// NewBucketsCode is the erasure code that buckets get when they are created, or auto. It is absent if they get copies.
	NewBucketsCode string `json:"new_buckets_code,omitempty"`
	// CodeWarning explains why the erasure code for new buckets is not in effect, and CopiesWarning why the replication
	// factor is not.
	CodeWarning   string `json:"code_warning,omitempty"`
	CopiesWarning string `json:"copies_warning,omitempty"`
	// Encryption is absent if all servers are unencrypted.
	Encryption *Encryption `json:"encryption,omitempty"`
	// Mirror is absent unless the cluster has two machines.
	Mirror *Mirror `json:"mirror,omitempty"`
	Survivals
	Savings Savings `json:"savings"`
	// FreeSpace is absent unless the leader responds.
	FreeSpace *FreeSpace `json:"free_space,omitempty"`
	// Found lists problems and notes for the operator, the worst first.
	Found        []Finding     `json:"findings"`
	Counters     Counters      `json:"counters"`
	Metaservers  []Metaserver  `json:"metaservers"`
	Blockservers []Blockserver `json:"blockservers"`
	// Gateways are the names of the separate gateways that report to the leader, as HOSTNAME/ADDRESS:PORT.
	Gateways []string `json:"gateways,omitempty"`
	// Jobs are the running jobs. The list is empty without a leader.
	Jobs []Job `json:"jobs"`
}

// Counters counts what the cluster stores.
type Counters struct {
	Objects uint64 `json:"objects"`
	// LogicalBytes is the sum of all objects' sizes.
	LogicalBytes uint64 `json:"logical_bytes"`
	// StoredBytes is the compressed size of all live blocks, counting one copy of each.
	StoredBytes uint64 `json:"stored_bytes"`
	// PlainBytes is the size of the same blocks before compression.
	PlainBytes uint64 `json:"plain_bytes"`
	// InlineBytes is the size of the contents that are stored in metadata.
	InlineBytes             uint64 `json:"inline_bytes"`
	LiveBlocks              uint64 `json:"live_blocks"`
	References              uint64 `json:"references"`
	CountedCopies           uint64 `json:"counted_copies"`
	CopiesStoredBytes       uint64 `json:"copies_stored_bytes"`
	UnreferencedBlocks      uint64 `json:"unreferenced_blocks"`
	UnreferencedStoredBytes uint64 `json:"unreferenced_stored_bytes"`
	CondemnedBlocks         uint64 `json:"condemned_blocks"`
	CondemnedStoredBytes    uint64 `json:"condemned_stored_bytes"`
	UnderReplicatedBlocks   uint64 `json:"under_replicated_blocks"`
	Sessions                uint64 `json:"sessions"`
	Uploads                 uint64 `json:"uploads"`
	UnreferenceJobs         uint64 `json:"unreference_jobs"`
	UnreferenceLeft         uint64 `json:"unreference_left"`
	// TrashObjects counts the deleted and overwritten objects in the trash of buckets.
	// TrashLogicalBytes is the sum of their sizes, and TrashInlineBytes the part that is
	// stored in metadata. Their blocks are live.
	TrashObjects      uint64 `json:"trash_objects"`
	TrashLogicalBytes uint64 `json:"trash_logical_bytes"`
	TrashInlineBytes  uint64 `json:"trash_inline_bytes"`
	// These count the objects that only snapshots keep.
	SnapshotObjects      uint64 `json:"snapshot_objects"`
	SnapshotLogicalBytes uint64 `json:"snapshot_logical_bytes"`
	// These count the noncurrent versions and the delete markers of buckets with versioning.
	NoncurrentObjects      uint64 `json:"noncurrent_objects"`
	NoncurrentLogicalBytes uint64 `json:"noncurrent_logical_bytes"`
	DeleteMarkers          uint64 `json:"delete_markers"`
	// These count the object content stored inline in the metadata: for objects kept only by snapshots, and for
	// noncurrent versions.
	SnapshotInlineBytes   uint64 `json:"snapshot_inline_bytes"`
	NoncurrentInlineBytes uint64 `json:"noncurrent_inline_bytes"`
	// PrefixJobs counts the running jobs that delete, copy or move a prefix.
	PrefixJobs uint64 `json:"prefix_jobs"`
	AuditRows  uint64 `json:"audit_rows"`
	AuditBytes uint64 `json:"audit_bytes"`
	// MovingBlocks counts the blocks that are not yet on the nodes that the layout chose.
	MovingBlocks      uint64 `json:"moving_blocks"`
	MovingStoredBytes uint64 `json:"moving_stored_bytes"`
	// ReferencesByRedundancy[r] counts the references that require r copies, and [0] those that ask for the cluster's
	// default.
	ReferencesByRedundancy []uint64 `json:"references_by_redundancy"`
}

// Metaserver is one member of the Raft group.
type Metaserver struct {
	ID            string `json:"id"`
	ClientAddress string `json:"client_address"`
	RaftAddress   string `json:"raft_address"`
	AdminAddress  string `json:"admin_address"`
	// Machine is the label of its machine, if `ashlar server` runs it.
	Machine string `json:"machine,omitempty"`
	// Role is "leader", "voter", "non-voter" or "joining".
	Role    string `json:"role"`
	Answers bool   `json:"answers"`
	// Encryption is "encrypted" or "declared", and absent for an unencrypted folder.
	Encryption string `json:"encryption,omitempty"`
	// SilentSinceUnixMs is when the server stopped responding. It is 0 if the server
	// responds or the time is not known.
	SilentSinceUnixMs int64 `json:"silent_since_unix_ms"`
}

// StateText returns the role, or says that the server does not respond, and since when.
func (m Metaserver) StateText() string {
	if !m.Answers {
		return "silent" + SinceText(m.SilentSinceUnixMs)
	}
	return m.Role
}

// Blockserver is one node.
type Blockserver struct {
	Node    uint32 `json:"node"`
	Address string `json:"address"`
	Zone    string `json:"zone"`
	// Machine is as in Node.
	Machine string `json:"machine,omitempty"`
	// State is "joining", "up", "down" and so on.
	State string `json:"state"`
	// Reachable: the leader gets responses from the blockserver at this moment.
	Reachable     bool   `json:"reachable"`
	Suspect       bool   `json:"suspect"`
	CapacityBytes uint64 `json:"capacity_bytes"`
	UsedBytes     uint64 `json:"used_bytes"`
	Incarnation   uint64 `json:"incarnation"`
	// CommittedBytes is the size of the copies that the metadata records on the node. The leader observes UsedBytes,
	// FreeBytes and Full.
	CommittedBytes uint64 `json:"committed_bytes"`
	FreeBytes      uint64 `json:"free_bytes"`
	Full           bool   `json:"full"`
	// Away means that the node has been down for so long that its blocks are re-replicated on other nodes.
	Away bool `json:"away"`
	// SilentSinceUnixMs is when the node stopped responding to the leader; 0 if it responds.
	SilentSinceUnixMs int64 `json:"silent_since_unix_ms"`
	// BadDisks counts the node's disks that have failed or are missing.
	BadDisks uint32 `json:"bad_disks"`
	// Encryption is as in Metaserver. It is absent if any folder is unencrypted.
	Encryption string `json:"encryption,omitempty"`
	// WaitsFor says what a node that is joining or leaving the cluster waits for.
	WaitsFor string `json:"waits_for,omitempty"`
}

// CountAtRisk returns the number of under-replicated blocks: the higher of the leader's count, which considers only
// reachable copies, and the count in the metadata.
func (s *Status) CountAtRisk() uint64 { return max(s.AtRiskBlocks, s.Counters.UnderReplicatedBlocks) }

// UnreadableText says how many of the blocks at risk cannot be read, and why.
func (s *Status) UnreadableText() string {
	lost := fmt.Sprintf("%d of them are lost", s.LostBlocks)
	switch rest := s.UnreadableBlocks - s.LostBlocks; {
	case s.LostBlocks == 0:
		return fmt.Sprintf("%d of them have no reachable copy", rest)
	case rest > 0:
		return fmt.Sprintf("%s, and %d more have no reachable copy", lost, rest)
	}
	return lost
}

// IsFromLeader reports whether the leader responded. Only the leader observes the
// blockservers.
func (s *Status) IsFromLeader() bool {
	for _, m := range s.Metaservers {
		if m.Role == "leader" {
			return m.ID == s.AnsweredBy
		}
	}
	return false
}

// AddNodes adds details about nodes to the blockservers in s.
func (s *Status) AddNodes(nodes []Node) {
	for _, n := range nodes {
		for i := range s.Blockservers {
			if b := &s.Blockservers[i]; b.Node == n.Node {
				b.CommittedBytes, b.FreeBytes, b.Full, b.Away, b.WaitsFor = n.CommittedBytes, n.FreeBytes, n.Full, n.Away, n.WaitsFor
			}
		}
	}
}

// StateText returns a blockserver's state, with "away", "full" and the like where they
// apply.
func (b *Blockserver) StateText() string {
	return Node{State: b.State, Away: b.Away, Full: b.Full, Suspect: b.Suspect}.StateText()
}

// StatusOf converts a status from the wire format.
func StatusOf(s *pb.ClusterStatus) Status {
	out := Status{
		Cluster: hex.EncodeToString(s.GetCluster()), Version: versionText(s.GetVersion()), AppliedIndex: s.GetAppliedIndex(),
		Term: s.GetTerm(), Watermark: versionText(s.GetWatermark()), Redundancy: s.GetRedundancy(), Quorum: s.GetQuorum(),
		FeatureLevel: s.GetFeatureLevel(), Digest: hex.EncodeToString(s.GetDigest()), AnsweredBy: s.GetAnsweredBy(), NotServing: s.GetNotServing(),
		Paused:   pausedClasses(s.GetPausedClasses()),
		Counters: countersOf(s.GetCounters()), Savings: savingsOf(s), BackupStoredBytes: s.GetBackupStoredBytes(),

		AutoRedundancy: s.GetAutoRedundancy(), AutoQuorum: s.GetAutoQuorum(), QuorumZones: s.GetQuorumZones(),
		AtRiskBlocks: s.GetAtRiskBlocks(), UnreadableBlocks: s.GetUnreadableBlocks(),
		AtRiskAtMost: s.GetAtRiskAtMost(), LostBlocks: s.GetLostBlocks(),
		RepairETASeconds: s.GetRepairEtaSeconds(),
	}
	if v := s.GetLastBackupVersion(); v != nil {
		out.LastBackupVersion, out.LastBackupUnixMs = versionText(v), s.GetLastBackupUnixMs()
	}
	out.Scrub, out.Coding, out.Encryption = SumScrubs(s.GetNodes()), codingOf(s), encryptionOf(s)
	out.Upgrade = UpgradeOf(s)
	out.NewBucketsCode = NewBucketsCode(s.GetNewBuckets())
	out.CodeWarning, out.CopiesWarning = DescribeUnfitCode(s.GetNewBuckets(), s), describeFewNodes(s, int(s.GetRedundancy()))
	for _, m := range s.GetMembers() {
		out.Metaservers = append(out.Metaservers, Metaserver{
			ID: m.GetId(), ClientAddress: m.GetClientAddress(), RaftAddress: m.GetRaftAddress(),
			AdminAddress: m.GetAdminAddress(), Machine: m.GetMachine(), Role: roleText(m), Encryption: encryptionText(m.GetEncryption()),
			Answers: !m.GetSilent(), SilentSinceUnixMs: m.GetSilentSinceUnixMs(),
		})
	}
	for _, n := range s.GetNodes() {
		out.Blockservers = append(out.Blockservers, Blockserver{
			Node: n.GetNode(), Address: n.GetAddress(), Zone: n.GetZone(), Machine: machineBesideZone(n), State: stateText(n.GetState()),
			Reachable: n.GetReachable(), Suspect: n.GetSuspect(), CapacityBytes: n.GetCapacityBytes(),
			UsedBytes: n.GetUsedBytes(), Incarnation: n.GetIncarnation(), Full: n.GetFull(),
			SilentSinceUnixMs: n.GetSilentSinceUnixMs(), BadDisks: n.GetBadDisks(), Encryption: encryptionText(n.GetEncryption()),
		})
	}
	out.Mirror = mirrorOf(s, out.IsFromLeader())
	return out
}

func countersOf(n *pb.Counters) Counters {
	return Counters{
		Objects: n.GetObjects(), LogicalBytes: n.GetLogicalBytes(), StoredBytes: n.GetLiveStoredBytes(),
		PlainBytes: n.GetLivePlainBytes(), InlineBytes: n.GetInlineBytes(), LiveBlocks: n.GetLiveBlocks(),
		References: n.GetReferences(), CountedCopies: n.GetCountedCopies(), CopiesStoredBytes: n.GetCopiesStoredBytes(),
		UnreferencedBlocks: n.GetUnreferencedBlocks(), UnreferencedStoredBytes: n.GetUnreferencedStoredBytes(),
		CondemnedBlocks: n.GetCondemnedBlocks(), CondemnedStoredBytes: n.GetCondemnedStoredBytes(),
		UnderReplicatedBlocks: n.GetUnderReplicatedBlocks(), Sessions: n.GetSessions(), Uploads: n.GetUploads(),
		TrashObjects: n.GetTrashObjects(), TrashLogicalBytes: n.GetTrashLogicalBytes(), TrashInlineBytes: n.GetTrashInlineBytes(),
		SnapshotObjects: n.GetSnapshotObjects(), SnapshotLogicalBytes: n.GetSnapshotLogicalBytes(),
		NoncurrentObjects: n.GetNoncurrentObjects(), NoncurrentLogicalBytes: n.GetNoncurrentLogicalBytes(), DeleteMarkers: n.GetDeleteMarkers(),
		SnapshotInlineBytes: n.GetSnapshotInlineBytes(), NoncurrentInlineBytes: n.GetNoncurrentInlineBytes(),
		UnreferenceJobs: n.GetUnreferenceJobs(), UnreferenceLeft: n.GetUnreferenceLeft(),
		PrefixJobs: n.GetPrefixJobs(), AuditRows: n.GetAuditRows(), AuditBytes: n.GetAuditBytes(),
		MovingBlocks: n.GetMovingBlocks(), MovingStoredBytes: n.GetMovingStoredBytes(),
		ReferencesByRedundancy: append([]uint64{}, n.GetReferencesByRedundancy()...),
	}
}

func versionText(v *pb.Version) string {
	return pbversion.From(v).String()
}

func roleText(m *pb.MetaMember) string {
	switch {
	case m.GetLeader():
		return "leader"
	case m.GetVoter():
		return "voter"
	case m.GetMachine() != "":
		return "non-voter"
	}
	return "joining"
}

func stateText(s pb.NodeState) string {
	return strings.ToLower(strings.TrimPrefix(s.String(), "NODE_STATE_"))
}
