package machine

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// retireMisplaced removes from the Raft group one metaserver that is on the wrong kind of disk, and reports whether it
// attempted a removal.
func (m *Machine) retireMisplaced(ctx context.Context, status *pb.ClusterStatus) (bool, error) {
	var placed, misplaced []string
	hasFreeDisk := false
	m.mu.Lock()
	for _, d := range m.disks.All() {
		switch s := m.metas[d]; {
		case m.troubles[part{d.ID, roleMeta}] != nil:
		case s == nil:
			hasFreeDisk = hasFreeDisk || m.disks.TakesMetaserver(d)
		case m.disks.IsMisplaced(d):
			misplaced = append(misplaced, s.ID())
		default:
			placed = append(placed, s.ID())
		}
	}
	m.mu.Unlock()
	id := chooseMisplaced(status, placed, misplaced, hasFreeDisk)
	if id == "" {
		return false, nil
	}
	m.log.Info("a metaserver retires, because --metadata-dir puts the metadata elsewhere", "member", id)
	_, err := admin.New(m.client).RemoveMember(ctx, id, true)
	return true, err
}

// chooseMisplaced returns the Raft member to remove next, or "". placed and misplaced are this machine's running
// members on the right and the wrong kind of disk. All voters but the mirror must be among them, so that the smaller
// group has a quorum. With three or more machines, the leader removes the extra members itself.
func chooseMisplaced(status *pb.ClusterStatus, placed, misplaced []string, hasFreeDisk bool) string {
	var machines, leaving []string
	isReplaced := false
	for _, member := range status.GetMembers() {
		machines = namelist.Merge(machines, []string{member.GetMachine()})
		switch id := member.GetId(); {
		case !member.GetVoter():
		case member.GetSilent():
			return ""
		case slices.Contains(placed, id):
			isReplaced = true
		case slices.Contains(misplaced, id):
			leaving = append(leaving, id)
		case id != status.GetMirror().GetMember():
			return ""
		}
	}
	needsPort := hasFreeDisk && len(leaving) == ports.MaxMetaservers
	if len(leaving) == 0 || len(machines) >= ports.MaxMetaservers || !isReplaced && !needsPort {
		return ""
	}
	return leaving[0]
}

// releaseMetadataDisks completes Config.LeaveMetadataDirs: it retires each metadata disk that no longer has a
// metaserver.
func (m *Machine) releaseMetadataDisks() error {
	for _, d := range m.disks.All() {
		if m.cfg.LeaveMetadataDirs && d.MetadataOnly && !d.IsReplaced() && m.disks.Entry(d).Meta == (disks.MetaEntry{}) && !m.hasMetaserver(d) {
			if err := m.recordReplaced(d); err != nil {
				return err
			}
		}
	}
	return nil
}

// warnOfSingleMetadataDisk warns of the lack of redundancy when a single-machine cluster has only one metadata disk.
func (m *Machine) warnOfSingleMetadataDisk() {
	all := disks.ListMetadataDisks(m.disks.Record().Disks, m.cfg.Lost)
	if !m.disks.UsesMetadataDisks() || len(all) != 1 || m.disks.Find(all[0].ID) == nil || len(m.otherMetaservers())+len(m.cfg.Join)+len(m.cfg.Peers) > 0 {
		return
	}
	cost := "the store must be restored from its last backup, and loses the changes since"
	if m.cfg.BackupEvery <= 0 {
		cost = "all objects are lost, because --backup-every 0 makes no backups"
	}
	m.log.Warn("one disk has all metadata; if it fails, "+cost+". A second --metadata-dir on another disk prevents that", "folder", all[0].Path)
}

// moveMetaservers moves metaservers from the wrong kind of disk (data or metadata) to free disks of the right kind. The
// one with the lowest ports goes first, because clients' login files contain its address.
func (m *Machine) moveMetaservers(ctx context.Context) error {
	sources := slices.DeleteFunc(slices.Clone(m.disks.All()), func(d *disks.Disk) bool {
		return !m.disks.IsMisplaced(d) || !m.disks.HoldsMetaserver(d) || m.hasMetaserver(d)
	})
	slices.SortFunc(sources, func(a, b *disks.Disk) int { return m.disks.Entry(a).Meta.Number - m.disks.Entry(b).Meta.Number })
	for _, to := range m.disks.All() {
		if len(sources) == 0 || !m.disks.TakesMetaserver(to) || to.HasMetaFolder() || m.disks.Entry(to).Meta.ID != "" {
			continue
		}
		at := slices.IndexFunc(sources, func(d *disks.Disk) bool { return d.IsEncrypted() == to.IsEncrypted() })
		if at < 0 {
			m.log.Warn("metadata cannot be copied between an unencrypted and an encrypted folder. A single machine replicates it now; with several, it moves during `ashlar cluster encrypt`",
				"from", sources[0].Path, "to", to.Path)
			continue
		}
		from := sources[at]
		if err := m.disks.MoveMetaserver(ctx, from, to); err != nil {
			return protocol.Errorf(protocol.Disk,
				"the metadata could not be moved from %s to %s, and nothing is lost: %w. Fix that and start again. With --metadata-dir none, it stays on the data disks",
				from.Path, to.Path, err)
		}
		if sources = slices.Delete(sources, at, at+1); m.recovery.Source == from {
			m.recovery.Source = to
		}
	}
	return nil
}
