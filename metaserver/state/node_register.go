package state

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxPastStarts is how many ids of a node's earlier process starts are stored, to recognize delayed duplicates of old
// registration requests.
const maxPastStarts = 8

func validateRegister(q *pb.RegisterRequest) error {
	if err := validateID("a node", q.Identity); err != nil {
		return err
	}
	if err := validateID("a node's start", q.Start); err != nil {
		return err
	}
	if err := protocol.CheckGeneration(q.HighestSeen.GetGeneration()); err != nil {
		return err
	}
	if err := validateAddress(q.Address); err != nil {
		return err
	}
	if err := validateZone(q.Zone); err != nil {
		return err
	}
	if err := ValidateMachine(q.Machine); err != nil {
		return err
	}
	if err := validateEncryptionState(q.Encryption); err != nil {
		return err
	}
	if len(q.Disks) == 0 || len(q.Disks) > protocol.MaxDisks {
		return protocol.Errorf(protocol.InvalidArgument, "a node must have 1 to %d disks, not %d", protocol.MaxDisks, len(q.Disks))
	}
	for i, d := range q.Disks {
		if err := validateID("a disk", d.Disk); err != nil {
			return err
		}
		if slices.ContainsFunc(q.Disks[:i], func(other *pb.DiskInfo) bool { return bytes.Equal(other.Disk, d.Disk) }) {
			return protocol.Errorf(protocol.InvalidArgument, "disk %x is listed twice", d.Disk)
		}
	}
	return nil
}

func validateZone(zone string) error {
	if len(zone) > protocol.MaxZoneLength || !utf8.ValidString(zone) {
		return protocol.Errorf(protocol.InvalidArgument, "a zone's name must be at most %d bytes of UTF-8, not %.64q (%d bytes)",
			protocol.MaxZoneLength, zone, len(zone))
	}
	return nil
}

// registerNode begins a new incarnation of a node that has started. Write acknowledgements from before the restart are
// then refused, even if they arrive later. It also compares each disk's counter of acknowledged writes with the one in
// the log, to detect disks that were rolled back (reclamation.md, Register). A retry from the same process gets the
// same response. An unknown identity becomes a new node.
func (a *applier) registerNode(q *pb.RegisterRequest) *record.Result {
	if seen := VersionFromPB(q.HighestSeen); a.version().Less(seen) {
		return a.recordRollback(seen)
	}
	if a.cluster.Met != nil {
		return a.refuseRolledBack()
	}
	if err := CheckEncryption(a.cluster, "the blockserver at "+q.Address, q.Encryption); err != nil {
		return a.refuseWith(err)
	}
	id, known := a.nodeByIdentity(q.Identity)
	if a.err != nil {
		return a.success()
	}
	if !known {
		if countMembers(a.m.nodes) >= protocol.MaxNodes {
			return a.refuse(protocol.LimitExceeded, "there are %d blockservers, which is the limit", protocol.MaxNodes)
		}
		id = a.admitNode(q.Identity)
	}
	n := a.node(id)
	switch {
	case !IsMember(n):
		return a.refuse(protocol.Removed, "node %d was removed; its machine may join as a new node, with a new identity", id)
	case bytes.Equal(n.Start, q.Start):
		return a.registerResult(id)
	case slices.ContainsFunc(n.PastStarts, func(s []byte) bool { return bytes.Equal(s, q.Start) }):
		return a.refuse(protocol.StaleRequest, "node %d has started again since this request was made", id)
	}
	a.pauseIfRecoveryLost(VersionFromPB(q.HighestSeen))
	a.learnFirstLock(q.FirstLock)
	a.noteCertificate(id, certificateID(a.asked.certificate))
	a.beginIncarnation(id, n, q)
	if !known && a.level() >= 2 {
		a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_NODE_ADDED, Nodes: []uint32{id}, Address: q.Address})
	}
	return a.registerResult(id)
}

// noteCertificate records a node's current certificate key. Its earlier keys may remain on discarded disks, and must
// expire with their certificates.
func (a *applier) noteCertificate(id uint32, certificate []byte) {
	if a.level() >= 3 && certificate != nil {
		a.node(id).Certificate = certificate
		a.markNodeDirty(id)
	}
}

func countMembers(nodes []*record.Node) (count int) {
	for _, n := range nodes {
		if IsMember(n) {
			count++
		}
	}
	return count
}

func (a *applier) nodeByIdentity(identity []byte) (id uint32, known bool) {
	value, ok, _ := a.Get(keyIdentity(identity))
	if !ok {
		return 0, false
	}
	if len(value) != 4 {
		a.noteError(protocol.Errorf(protocol.Corrupt, "the row of identity %x is damaged", identity))
		return 0, false
	}
	return binary.BigEndian.Uint32(value), true
}

// admitNode adds a new node and returns its number.
func (a *applier) admitNode(identity []byte) uint32 {
	a.cluster.LastNode++
	id := a.cluster.LastNode
	a.m.nodes = append(a.m.nodes, &record.Node{Identity: identity, State: pb.NodeState_NODE_STATE_JOINING, StateSinceUnixMs: a.nowUnixMs})
	a.put(keyIdentity(identity), binary.BigEndian.AppendUint32(nil, id))
	return id
}

func (a *applier) beginIncarnation(id uint32, n *record.Node, q *pb.RegisterRequest) {
	version := a.takeVersion()
	isSuspect := hasRolledBackDisk(n.Disks, q.Disks) && a.m.enforces(RegisterCounts) || a.level() >= 5 && hasMissedStart(n, q)
	if isSuspect && a.level() >= 5 {
		n.OnlyLostDisks = (n.InventoryDue == nil || n.OnlyLostDisks) && hasOnlyLostDisks(n, q)
	}
	if n.Incarnation > 0 {
		n.PastStarts = append(n.PastStarts, n.Start)
		n.PastStarts = n.PastStarts[max(0, len(n.PastStarts)-maxPastStarts):]
	}
	moved := a.takeRegisteredZone(id, n, q.Zone)
	n.Incarnation = max(n.Incarnation, incarnationBase(a.cluster.Generation)) + 1
	n.Start, n.Address, n.Machine, n.Encryption = q.Start, q.Address, q.Machine, q.Encryption
	if isSuspect {
		n.InventoryDue = VersionToPB(version)
		a.cluster.Suspects = suspects(a.m.nodes)
	}
	n.Disks = diskRows(q.Disks)
	a.markNodeDirty(id)
	a.updatePlacement(id, n, moved)
}

// updatePlacement updates the placement after a node has started. If the cluster has no blocks, a new node or a changed
// zone takes effect at once. Otherwise it waits for the next layout change, except that a zone-aware cluster
// (layout_zones.go) always applies a changed zone at once. A node that was down becomes up. If it was down long enough
// for its blocks to be re-replicated, a rebalancing scan removes the extra copies.
func (a *applier) updatePlacement(id uint32, n *record.Node, moved bool) {
	joins := n.State == pb.NodeState_NODE_STATE_JOINING
	switch away := n.Away; {
	case n.State == pb.NodeState_NODE_STATE_DOWN:
		a.storeNodeState(id, pb.NodeState_NODE_STATE_UP, false)
		if away {
			a.startSweep(SweepBack, id)
		}
	case joins && countRecords(a.cluster.Counters) == 0:
		a.storeNodeState(id, pb.NodeState_NODE_STATE_UP, false)
	}
	switch {
	case (joins || moved) && countRecords(a.cluster.Counters) == 0:
		a.followNodes(func(previous uint32) { a.recomputeLayout(LayoutJoined, id, previous) })
	case moved && a.cluster.Settings.QuorumZones > 0 && !joins:
		a.followNodes(func(previous uint32) {
			a.recomputeLayout(LayoutZone, id, previous)
			a.startSweep(SweepLayout, 0)
		})
	case moved && !joins && a.mayUseFallbacks():
		// The layout stays, but the target nodes outside a partition depend on the zones.
		a.startSweep(SweepLayout, 0)
	}
}

// incarnationBase returns a number at or above every node incarnation of earlier recovery generations. New incarnations
// are above it, so no pair of node number and incarnation is ever reused. Otherwise metadata restored from a backup
// could reuse a pair assigned after that backup, and old write acknowledgements would be accepted as those of another
// node, or of a later incarnation.
func incarnationBase(generation uint32) uint64 {
	return uint64(generation-firstGeneration) << 32
}

// hasRolledBackDisk reports whether a disk is missing, or reports fewer acknowledged writes than the log has recorded.
// In that case all of the node's copies become suspect.
func hasRolledBackDisk(applied []*record.Disk, shown []*pb.DiskInfo) bool {
	return slices.ContainsFunc(applied, func(d *record.Disk) bool {
		at := slices.IndexFunc(shown, func(s *pb.DiskInfo) bool { return bytes.Equal(s.Disk, d.Disk) })
		return d.Acks > 0 && (at < 0 || shown[at].Acks < d.Acks)
	})
}

// hasOnlyLostDisks reports whether a registering node has merely lost disks, while its remaining disks match the state
// recorded in the log (reclamation.md, LostDisk).
func hasOnlyLostDisks(n *record.Node, q *pb.RegisterRequest) bool {
	left := slices.DeleteFunc(slices.Clone(n.Disks), func(d *record.Disk) bool {
		return !slices.ContainsFunc(q.Disks, func(s *pb.DiskInfo) bool { return bytes.Equal(s.Disk, d.Disk) })
	})
	return !hasRolledBackDisk(left, q.Disks) && !hasMissedStart(n, q)
}

// hasMissedStart reports whether the disks have no record of the node's last registered start. Either a clone of the
// disks has run as this node, or the disks have run in a clone of the cluster. Their write counters alone may not
// reveal this.
func hasMissedStart(n *record.Node, q *pb.RegisterRequest) bool {
	isLast := func(start []byte) bool { return bytes.Equal(start, n.Start) }
	return n.Incarnation > 0 && len(q.LastStarts) > 0 && !slices.ContainsFunc(q.LastStarts, isLast)
}

// diskRows numbers the disks in the order in which the node lists them. The numbers are valid only until the node
// restarts, which is safe because write acknowledgements from before a restart are rejected.
func diskRows(shown []*pb.DiskInfo) []*record.Disk {
	disks := make([]*record.Disk, len(shown))
	for i, s := range shown {
		disks[i] = &record.Disk{Disk: s.Disk, Acks: s.Acks, CapacityBytes: s.CapacityBytes, UsedBytes: s.UsedBytes}
	}
	return disks
}

func (a *applier) registerResult(id uint32) *record.Result {
	n := a.node(id)
	numbers := make([]uint32, len(n.Disks))
	for i := range numbers {
		numbers[i] = uint32(i)
	}
	answer := &pb.RegisterAnswer{
		Node: id, Incarnation: n.Incarnation, Cluster: a.cluster.Cluster, DiskNumbers: numbers,
		Version: VersionToPB(a.version()), InventoryDue: n.InventoryDue != nil, ZoneRefused: n.ZoneRefused,
	}
	return &record.Result{Version: answer.Version, Body: &record.Result_Register{Register: answer}}
}
