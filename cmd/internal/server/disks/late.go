package disks

import (
	"cmp"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/internal/disk/hung"
)

// FindLate returns the unused folders that now have the marker of a missing disk.
func (s *Set) FindLate() []Folder {
	missing := s.Missing()
	if len(missing) == 0 {
		return nil
	}
	folders := slices.DeleteFunc(slices.Clone(s.named), func(f Folder) bool { return s.findAt(f.Path) != nil })
	s.survey.inspect(folders)
	return slices.DeleteFunc(folders, func(f Folder) bool { return f.Marker == nil || FindEntry(missing, f.Marker.Disk) == nil })
}

// OpenLate locks a disk that FindLate has returned, after the checks that Open makes. The result is nil if the folder
// has changed meanwhile. The caller passes it to Adopt, and in any case to CloseUnused.
func (s *Set) OpenLate(f Folder) (_ *Disk, hasMeta bool, err error) {
	folders := []Folder{f}
	d := s.survey.lock(folders, s.cfg.Keys, false)[f.Path]
	f = folders[0]
	if f.Marker == nil || f.Marker.Disk != d.ID || s.Find(d.ID) != nil {
		d.close()
		return nil, false, f.Err
	}
	d.found = f
	err = cmp.Or(checkLateDisk(s.Record(), f), d.whyLocked)
	if err == nil {
		hasMeta, err = hung.Call(s.survey.guards[f.Path], s.survey.limit, func() (bool, error) {
			return d.HasMetaFolder(), errors.Join(s.refuseOldCopy(d), s.rotateLateDisk(d))
		})
	}
	if err != nil {
		d.close()
		return nil, false, err
	}
	return d, hasMeta, nil
}

// Adopt puts a disk from OpenLate into use. It returns false if the disk was given up meanwhile.
func (s *Set) Adopt(d *Disk) bool {
	if FindEntry(s.Record().Disks, d.ID) == nil {
		return false
	}
	s.useDisk(d)
	err := s.Rewrite(func(r *Record) {
		r.Revision = max(r.Revision, d.found.Marker.Revision)
		r.NoteFound(d.found)
		r.Entry(d.ID).Source = d.found.Source
	})
	// The disk is used even if no disk takes the record, as full disks are at a start.
	if err != nil {
		s.log.Warn("the list of disks could not be saved", "error", err)
	}
	s.log.Info("a disk that was missing at the start is used now", "disk", d.ID, "folder", d.Path)
	return true
}

// ErrGivenUp is the cause if the machine has started on a disk that a later one records as lost.
var ErrGivenUp = errors.New("start again with all disks mounted")

// checkLateDisk refuses a disk with which the machine would have started differently.
func checkLateDisk(r Record, f Folder) error {
	late, e := f.Marker, FindEntry(r.Disks, f.Marker.Disk)
	isOfOtherCluster := !late.Cluster.IsZero() && late.Cluster != r.Cluster
	if late.Machine != r.Machine || e == nil || isOfOtherCluster {
		return refuse("%s is a disk of %s; mount the right one", f.Path, late.Describe())
	}
	for _, lost := range late.Lost {
		if FindEntry(r.Disks, lost.ID) != nil {
			return refuse("%s records that %s was given up, so this machine has started from an old list of disks; %w",
				f.Path, Describe([]Entry{lost}), ErrGivenUp)
		}
	}
	isUnknown := func(e Entry) bool { return FindEntry(r.Disks, e.ID) == nil && FindEntry(r.Lost, e.ID) == nil }
	knowsOtherDisk := slices.ContainsFunc(late.Disks, isUnknown)
	knowsLaterRestore := late.Restored > r.Restored
	isMoving := late.Move != Move{}
	isRetired := late.Entry(late.Disk).Replaced
	switch {
	case e.MetadataOnly != f.MetadataOnly:
		return refuse("%s has the disk that was at %s, and only one of the two is a --metadata-dir; mount it there", f.Path, e.Path)
	case knowsOtherDisk, knowsLaterRestore, isMoving, isRetired:
		return refuse("%s records a change that the other disks do not know; restart this server", f.Path)
	}
	return nil
}
