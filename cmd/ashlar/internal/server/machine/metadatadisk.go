package machine

import (
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/device"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A metadata disk is a disk without a blockserver (Config.MetadataDirs). Like any disk, it has a marker file, a key and
// an id, and can be missing, declared lost or replaced by an encrypted one. A machine with metadata disks runs
// metaservers only on them. Startup moves one metaserver to each (move.go), and the machine's remaining metaservers
// then leave the Raft group.

// dataDisks returns the disks that have a blockserver.
func (m *Machine) dataDisks() []*disk {
	return slices.DeleteFunc(slices.Clone(m.disks.all()), func(d *disk) bool { return d.metadataOnly })
}

// metadataDisks returns the entries of metadata-only disks, except those whose ids are in lost.
func metadataDisks(entries []entry, lost []string) []entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return !e.MetadataOnly || slices.Contains(lost, e.ID) })
}

// findMetadataDirs returns the metadata disks that are at their last recorded paths, for Config.LeaveMetadataDirs.
func (m *Machine) findMetadataDirs(data []folder) (found []folder) {
	if r, _ := findRecord(data, nil); r != nil { // makePlan reports the error
		for _, e := range metadataDisks(r.Disks, m.cfg.Lost) {
			one := []folder{{path: e.Path, metadataOnly: true}}
			m.survey.inspect(one)
			if f := one[0]; f.marker != nil && f.marker.Disk == e.ID {
				found = append(found, f)
			}
		}
	}
	return found
}

// checkMetadataDirs refuses a data folder given as a metadata folder or the reverse, a forgotten flag, and a new folder
// that is not persistent.
func (m *Machine) checkMetadataDirs(p plan) error {
	for _, f := range p.known {
		switch was := find(p.record.Disks, f.marker.Disk).MetadataOnly; {
		case was && !f.metadataOnly:
			return refuse("%s has this machine's metadata, and cannot store blocks; name it with --metadata-dir", f.path)
		case !was && f.metadataOnly:
			return refuse("--metadata-dir %s is a data folder of this machine; name an empty folder on another disk", f.path)
		}
	}
	data := slices.DeleteFunc(slices.Concat(p.known, p.fresh), func(f folder) bool { return f.metadataOnly })
	if len(data) == 0 {
		return refuse("no data disk of this machine is left: %s. Mount its disks, and erase none", strings.Join(p.skipped, "; "))
	}
	switch absent := metadataDisks(p.missing(), m.cfg.Lost); {
	case len(absent) == 0:
	case m.cfg.LeaveMetadataDirs:
		return refuse("--metadata-dir none must read the metadata from %s; mount it there. If it is lost, start with the former --metadata-dir, and run `ashlar doctor`",
			describeDisks(absent))
	case len(m.cfg.MetadataDirs) == 0:
		var paths []string
		for _, e := range absent {
			paths = append(paths, e.Path)
		}
		return refuse("this machine keeps its metadata on %s; add --metadata-dir %s. To move the metadata back to the data disks, add --metadata-dir none. "+
			"If that disk is lost, name its folder anyway, and run `ashlar doctor`", describeDisks(absent), strings.Join(paths, ","))
	case m.cfg.Restore.From != "":
		return refuse("%s is missing, and may have newer metadata than the backup. Mount it; or add --lost %s, if it is lost permanently",
			describeDisks(absent), strings.Join(idsOf(absent), ","))
	}
	for _, f := range p.fresh {
		if f.metadataOnly && !m.cfg.Format && f.isVolatile() && !slices.ContainsFunc(data, folder.isVolatile) {
			return refuse("--metadata-dir %s is on a file system of the type %s, which is lost with the container or at a reboot. Mount a disk or a volume there, or start once with --format to use it anyway",
				f.path, device.FileSystemType(f.path))
		}
	}
	return nil
}

func (f folder) isVolatile() bool {
	return slices.Contains([]string{"tmpfs", "ramfs", "overlay"}, device.FileSystemType(f.path))
}

// hasMetadataDisks reports whether metaservers belong on dedicated metadata disks. A missing metadata disk still counts
// until it is declared lost.
func (m *Machine) hasMetadataDisks() bool {
	return !m.cfg.LeaveMetadataDirs && slices.ContainsFunc(metadataDisks(m.record.Disks, m.cfg.Lost), func(e entry) bool {
		d := m.findDisk(e.ID)
		return d == nil || !m.isOutdated(d)
	})
}

// findDisk returns the disk with this id, or nil if this process does not use it.
func (m *Machine) findDisk(id string) *disk {
	if at := slices.IndexFunc(m.disks.all(), func(d *disk) bool { return d.id == id }); at >= 0 {
		return m.disks.all()[at]
	}
	return nil
}

// takesMetaserver reports whether a new metaserver may begin on d.
func (m *Machine) takesMetaserver(d *disk) bool {
	return d.metadataOnly == m.usesMetadataDisks && !m.isOutdated(d)
}

// diskForFirstMetaserver is where a cluster is founded or restored.
func (m *Machine) diskForFirstMetaserver() *disk {
	return m.disks.all()[max(0, slices.IndexFunc(m.disks.all(), m.takesMetaserver))]
}

// isMisplaced reports whether d is the wrong kind of disk (data or metadata) for a metaserver. Unencrypted metadata
// disks are left to releasePlainDisks.
func (m *Machine) isMisplaced(d *disk) bool {
	return d.metadataOnly != m.usesMetadataDisks && !(d.metadataOnly && m.isOutdated(d))
}

// retireMisplaced removes from the Raft group one metaserver that is on the wrong kind of disk, and reports whether it
// attempted a removal.
func (m *Machine) retireMisplaced(ctx context.Context, members []*pb.MetaMember) (bool, error) {
	var placed, misplaced []string
	hasFreeDisk := false
	m.mu.Lock()
	for _, d := range m.disks.all() {
		switch s := m.metas[d]; {
		case m.troubles[part{d.id, roleMeta}] != nil:
		case s == nil:
			hasFreeDisk = hasFreeDisk || m.takesMetaserver(d)
		case m.isMisplaced(d):
			misplaced = append(misplaced, s.ID())
		default:
			placed = append(placed, s.ID())
		}
	}
	m.mu.Unlock()
	id := chooseMisplaced(members, placed, misplaced, hasFreeDisk)
	if id == "" {
		return false, nil
	}
	m.log.Info("a metaserver retires, because --metadata-dir puts the metadata elsewhere", "member", id)
	_, err := admin.New(m.client).RemoveMember(ctx, id, true)
	return true, err
}

// chooseMisplaced returns the Raft member to remove next, or "". placed and misplaced are this machine's running
// members on the right and the wrong kind of disk. All voters must be among them, so that the smaller group has a
// quorum. With three or more machines, the leader removes the extra members itself.
func chooseMisplaced(members []*pb.MetaMember, placed, misplaced []string, hasFreeDisk bool) string {
	var machines, leaving []string
	isReplaced := false
	for _, member := range members {
		machines = union(machines, []string{member.GetMachine()})
		switch id := member.GetId(); {
		case !member.GetVoter():
		case member.GetSilent():
			return ""
		case slices.Contains(placed, id):
			isReplaced = true
		case slices.Contains(misplaced, id):
			leaving = append(leaving, id)
		default:
			return ""
		}
	}
	needsPort := hasFreeDisk && len(leaving) == maxMetaservers
	if len(leaving) == 0 || len(machines) >= maxMetaservers || !isReplaced && !needsPort {
		return ""
	}
	return leaving[0]
}

// releaseMetadataDisks completes Config.LeaveMetadataDirs: it retires each metadata disk that no longer has a
// metaserver.
func (m *Machine) releaseMetadataDisks() error {
	for _, d := range m.disks.all() {
		if m.cfg.LeaveMetadataDirs && d.metadataOnly && !d.isReplaced.Load() && m.entry(d).Meta == (metaEntry{}) && !m.hasMetaserver(d) {
			if err := m.recordReplaced(d); err != nil {
				return err
			}
		}
	}
	return nil
}

// warnOfSingleMetadataDisk warns of the lack of redundancy when a single-machine cluster has only one metadata disk.
func (m *Machine) warnOfSingleMetadataDisk() {
	all := metadataDisks(m.record.Disks, m.cfg.Lost)
	if !m.usesMetadataDisks || len(all) != 1 || m.findDisk(all[0].ID) == nil || len(m.otherMetaservers())+len(m.cfg.Join)+len(m.cfg.Peers) > 0 {
		return
	}
	cost := "the store must be restored from its last backup, and loses the changes since"
	if m.cfg.BackupEvery <= 0 {
		cost = "all objects are lost, because --backup-every 0 makes no backups"
	}
	m.log.Warn("one disk has all metadata; if it fails, "+cost+". A second --metadata-dir on another disk prevents that", "folder", all[0].Path)
}
