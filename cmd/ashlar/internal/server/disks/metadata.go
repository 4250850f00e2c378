package disks

import (
	"io/fs"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/device"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/metaserver/replica"
)

// A metadata disk is a disk without a blockserver (Config.MetadataDirs). Like any disk, it has a marker file, a key and
// an id, and can be missing, declared lost or replaced by an encrypted one. A machine with metadata disks runs
// metaservers only on them. Startup moves one metaserver to each (move.go), and the machine's remaining metaservers
// then leave the Raft group.

// UsesMetadataDisks reports whether metaservers belong on metadata disks instead of data disks.
func (s *Set) UsesMetadataDisks() bool { return s.usesMetadataDisks }

// findMetadataDirs returns the metadata disks that are at their last recorded paths, for Config.LeaveMetadataDirs.
func (s *Set) findMetadataDirs(data []Folder) (found []Folder) {
	if r, _ := FindRecord(data, nil); r != nil { // makePlan reports the error
		for _, e := range ListMetadataDisks(r.Disks, s.cfg.Lost) {
			one := []Folder{{Path: e.Path, MetadataOnly: true}}
			s.survey.inspect(one)
			if f := one[0]; f.Marker != nil && f.Marker.Disk == e.ID {
				found = append(found, f)
			}
		}
	}
	return found
}

// checkMetadataDirs refuses a data folder given as a metadata folder or the reverse, a forgotten flag, and a new folder
// that is not persistent.
func (s *Set) checkMetadataDirs(p Plan) error {
	for _, f := range p.Known {
		switch was := FindEntry(p.record.Disks, f.Marker.Disk).MetadataOnly; {
		case was && !f.MetadataOnly:
			return refuse("%s has this machine's metadata, and cannot store blocks; name it with --metadata-dir", f.Path)
		case !was && f.MetadataOnly:
			return refuse("--metadata-dir %s is a data folder of this machine; name an empty folder on another disk", f.Path)
		}
	}
	data := slices.DeleteFunc(slices.Concat(p.Known, p.fresh), func(f Folder) bool { return f.MetadataOnly })
	if len(data) == 0 {
		return refuse("no data disk of this machine is left: %s. Mount its disks, and erase none", strings.Join(p.skipped, "; "))
	}
	switch absent := ListMetadataDisks(p.missing(), s.cfg.Lost); {
	case len(absent) == 0:
	case s.cfg.LeaveMetadataDirs:
		return refuse("--metadata-dir none must read the metadata from %s; mount it there. If it is lost, start with the former --metadata-dir, and run `ashlar doctor`",
			Describe(absent))
	case len(s.cfg.MetadataDirs) == 0:
		var paths []string
		for _, e := range absent {
			paths = append(paths, e.Path)
		}
		return refuse("this machine keeps its metadata on %s; add --metadata-dir %s. To move the metadata back to the data disks, add --metadata-dir none. "+
			"If that disk is lost, name its folder anyway, and run `ashlar doctor`", Describe(absent), strings.Join(paths, ","))
	case s.cfg.IsRestore:
		return refuse("%s is missing, and may have newer metadata than the backup. Mount it; or add --lost %s, if it is lost permanently",
			Describe(absent), strings.Join(ListIDs(absent), ","))
	}
	for _, f := range p.fresh {
		if f.MetadataOnly && !s.cfg.Format && IsVolatile(f.Path) && !slices.ContainsFunc(data, func(f Folder) bool { return IsVolatile(f.Path) }) {
			return refuse("--metadata-dir %s is on a file system of the type %s, which is lost with the container or at a reboot. Mount a disk or a volume there, or start once with --format to use it anyway",
				f.Path, device.FileSystemType(f.Path))
		}
	}
	return nil
}

// hasMetadataDisks reports whether metaservers belong on dedicated metadata disks. A missing metadata disk still counts
// until it is declared lost.
func (s *Set) hasMetadataDisks() bool {
	return !s.cfg.LeaveMetadataDirs && slices.ContainsFunc(ListMetadataDisks(s.record.Disks, s.cfg.Lost), func(e Entry) bool {
		d := s.Find(e.ID)
		return d == nil || !s.IsOutdated(d)
	})
}

// TakesMetaserver reports whether a new metaserver may begin on d.
func (s *Set) TakesMetaserver(d *Disk) bool {
	return d.MetadataOnly == s.usesMetadataDisks && !s.IsOutdated(d)
}

// ChooseForFirstMetaserver is where a cluster is founded or restored.
func (s *Set) ChooseForFirstMetaserver() *Disk {
	return s.All()[max(0, slices.IndexFunc(s.All(), s.TakesMetaserver))]
}

// IsMisplaced reports whether d is the wrong kind of disk (data or metadata) for a metaserver. Unencrypted metadata
// disks are left to releasePlainDisks.
func (s *Set) IsMisplaced(d *Disk) bool {
	return d.MetadataOnly != s.usesMetadataDisks && !(d.MetadataOnly && s.IsOutdated(d))
}

// FindMetaFolder returns the first disk on which a metaserver has begun; nil if there is none.
func (s *Set) FindMetaFolder() *Disk {
	for _, r := range ReadEach(s.All(), func(d *Disk) (*Disk, error) {
		if !d.HasMetaFolder() {
			return nil, fs.ErrNotExist
		}
		return d, nil
	}) {
		if r.Err == nil {
			return r.Value
		}
	}
	return nil
}

// HoldsMetaserver is like HasMetaFolder, but goes by the machine record if the disk does not respond.
func (s *Set) HoldsMetaserver(d *Disk) bool {
	has, err := hung.Call(&d.Reads, Timeout, func() (bool, error) { return d.HasMetaFolder(), nil })
	return has || err != nil && s.Entry(d).Meta != MetaEntry{}
}

// ListVoters returns the ids of the members that vote.
func ListVoters(members []replica.Member) (ids []string) {
	for _, member := range members {
		if member.Voter {
			ids = append(ids, member.ID)
		}
	}
	return ids
}
