package disks

import (
	"io/fs"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/disk/hung"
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
	r, _ := FindRecord(data, nil)
	if r == nil {
		return nil // makePlan says why
	}
	for _, e := range ListMetadataDisks(r.Disks, s.cfg.Lost) {
		one := []Folder{{Path: e.Path, MetadataOnly: true}}
		s.survey.inspect(one)
		if f := one[0]; f.Marker != nil && f.Marker.Disk == e.ID {
			found = append(found, f)
		}
	}
	return found
}

// checkMetadataDirs refuses a data folder given as a metadata folder or the reverse, a forgotten flag, and a new folder
// that is not persistent.
func (s *Set) checkMetadataDirs(p Plan) error {
	for _, f := range p.Known {
		wasMetadataOnly := p.record.Entry(f.Marker.Disk).MetadataOnly
		switch {
		case wasMetadataOnly && !f.MetadataOnly:
			return refuse("%s has this machine's metadata, and cannot store blocks; name it with --metadata-dir", f.Path)
		case !wasMetadataOnly && f.MetadataOnly:
			return refuse("--metadata-dir %s is a data folder of this machine; name an empty folder on another disk", f.Path)
		}
	}
	data := slices.DeleteFunc(slices.Concat(p.Known, p.fresh), func(f Folder) bool { return f.MetadataOnly })
	if len(data) == 0 {
		return refuse("no data disk of this machine is left: %s. Mount its disks, and erase none", strings.Join(p.skipped, "; "))
	}
	err := s.checkAbsentMetadataDisks(ListMetadataDisks(p.missing(), s.cfg.Lost))
	if err != nil {
		return err
	}
	isVolatile := func(f Folder) bool { return IsVolatile(f.Path) }
	for _, f := range p.fresh {
		if f.MetadataOnly && !s.cfg.Format && isVolatile(f) && !slices.ContainsFunc(data, isVolatile) {
			return refuse("--metadata-dir %s is on a file system of the type %s, which is lost with the container or at a reboot. Mount a disk or a volume there, or start once with --format to use it anyway",
				f.Path, device.FileSystemType(f.Path))
		}
	}
	return nil
}

// checkAbsentMetadataDisks refuses a command line that cannot work without these disks, or has forgotten them.
func (s *Set) checkAbsentMetadataDisks(absent []Entry) error {
	switch {
	case len(absent) == 0:
		return nil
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
	return nil
}

// hasMetadataDisks reports whether metaservers belong on dedicated metadata disks. A missing metadata disk still counts
// until it is declared lost.
func (s *Set) hasMetadataDisks() bool {
	if s.cfg.LeaveMetadataDirs {
		return false
	}
	return slices.ContainsFunc(ListMetadataDisks(s.Record().Disks, s.cfg.Lost), func(e Entry) bool {
		d := s.Find(e.ID)
		return d == nil || !s.IsOutdated(d)
	})
}

// TakesMetaserver reports whether a new metaserver may begin on d.
func (s *Set) TakesMetaserver(d *Disk) bool {
	return d.MetadataOnly == s.usesMetadataDisks && !s.IsOutdated(d)
}

// ChooseForFirstMetaserver returns the disk on which a cluster is founded or restored.
func (s *Set) ChooseForFirstMetaserver() *Disk {
	all := s.All()
	for _, d := range all {
		if s.TakesMetaserver(d) {
			return d
		}
	}
	return all[0]
}

// IsMisplaced reports whether d is the wrong kind of disk (data or metadata) for a metaserver.
func (s *Set) IsMisplaced(d *Disk) bool {
	if d.MetadataOnly && s.IsOutdated(d) {
		return false // `ashlar cluster encrypt` retires it
	}
	return d.MetadataOnly != s.usesMetadataDisks
}

// FindMetaFolder returns the first disk on which a metaserver has begun; nil if there is none.
func (s *Set) FindMetaFolder() *Disk {
	results := ReadEach(s.All(), func(d *Disk) (*Disk, error) {
		if !d.HasMetaFolder() {
			return nil, fs.ErrNotExist
		}
		return d, nil
	})
	for _, r := range results {
		if r.Err == nil {
			return r.Value
		}
	}
	return nil
}

// HoldsMetaserver is like HasMetaFolder, but goes by the machine record if the disk does not respond.
func (s *Set) HoldsMetaserver(d *Disk) bool {
	has, err := hung.Call(&d.Reads, Timeout, func() (bool, error) { return d.HasMetaFolder(), nil })
	if err != nil {
		return s.Entry(d).Meta != MetaEntry{}
	}
	return has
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

// AssignMetaNumber gives the metaserver of d its ports, unless it has them already.
func (s *Set) AssignMetaNumber(d *Disk) error {
	err := s.Update(func(r *Record) {
		e := r.Entry(d.ID)
		if e.Meta.Number == 0 {
			e.Meta.Number = r.FreeMetaNumber()
		}
	})
	if err == nil && s.Entry(d).Meta.Number == 0 {
		return refuse("%s would be metaserver %d of this machine, and there are ports for %d",
			d.File(MetaFolder), ports.MaxMetaNumber+1, ports.MaxMetaNumber)
	}
	return err
}
