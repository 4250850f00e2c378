package disks

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/protocol"
)

// Plan describes how startup will use each folder named on the command line.
type Plan struct {
	// record is the newest copy of the machine record on the disks; nil for a new machine.
	record *Record
	// Known are the folders of disks that the machine record lists, and fresh those to initialize as new disks.
	Known, fresh []Folder
	// skipped says for each other folder why it is not used.
	skipped []string
}

// makePlan classifies each folder as a known disk, a new disk or unused. lost has the ids of the disks that the
// operator declares lost. It does no I/O.
func makePlan(folders []Folder, memories []Remembered, format bool, lost []string) (p Plan, err error) {
	err = checkFolders(folders)
	if err != nil {
		return p, err
	}
	p.record, err = FindRecord(folders, memories)
	if err != nil {
		return p, err
	}
	if p.record == nil {
		for _, f := range folders {
			err = checkFirstStart(f, memories, format)
			if err != nil {
				return p, err
			}
		}
		return Plan{fresh: folders}, nil
	}
	for _, f := range folders {
		switch {
		case f.Marker == nil:
		case slices.ContainsFunc(p.record.Lost, func(e Entry) bool { return e.ID == f.Marker.Disk && e.Replaced }):
			p.skipped = append(p.skipped, DescribeReplaced(f.Path, f.MetadataOnly))
		case FindEntry(p.record.Lost, f.Marker.Disk) != nil || slices.Contains(lost, f.Marker.Disk):
			p.skipped = append(p.skipped,
				fmt.Sprintf("%s is disk %s, which was given up. %s. Once `ashlar doctor` finds nothing wrong, empty it to use it as a new disk", f.Path, f.Marker.Disk, HealAdvice(f.Path)))
		case FindEntry(p.record.Disks, f.Marker.Disk) == nil:
			return p, refuse("%s is a disk of this machine that the other disks do not know, so they were used separately; leave it out, and keep it: it may have data that they lack", f.Path)
		default:
			p.Known = append(p.Known, f)
		}
	}
	if len(p.Known) == 0 {
		return p, refuse("no disk of this machine is left without those that are given up, and they may have the only copy of the data, so keep them as they are. " +
			"Mount and name its other disks, or start without --lost. `ashlar rebuild` repairs damaged metadata")
	}
	awaits := slices.ContainsFunc(p.missing(), func(e Entry) bool { return !slices.Contains(lost, e.ID) })
	for _, f := range folders {
		if f.Marker != nil {
			continue
		}
		switch why, err := judgeUnmarked(f, p.record.FormerDisk(f.Path), awaits, format); {
		case err != nil:
			return p, err
		case why != "":
			p.skipped = append(p.skipped, why)
		default:
			p.fresh = append(p.fresh, f)
		}
	}
	return p, nil
}

// RecordSources saves what is mounted for each known disk. A failure is ignored, because full disks must start too.
func (s *Set) RecordSources(p Plan) {
	_ = s.Update(func(r *Record) {
		for _, f := range p.Known {
			r.Entry(f.Marker.Disk).Source = f.Source
		}
	})
}

// missing returns the disks that the machine record lists, but that were not found in any folder.
func (p Plan) missing() []Entry {
	return slices.DeleteFunc(slices.Clone(p.record.Disks), func(e Entry) bool {
		return slices.ContainsFunc(p.Known, func(f Folder) bool { return f.Marker.Disk == e.ID })
	})
}

// checkFolders refuses folders that cannot be disks of one machine.
func checkFolders(folders []Folder) error {
	for i, f := range folders {
		if protocol.KindOf(f.Err) == protocol.Unsupported {
			return f.Err
		}
		for _, other := range folders[:i] {
			switch {
			case isWithin(f.Path, other.Path) || isWithin(other.Path, f.Path):
				return refuse("%s and %s are the same folder, or one is inside the other; name one folder on each disk", other.Path, f.Path)
			case f.Marker == nil || other.Marker == nil:
			case f.Marker.Machine != other.Marker.Machine:
				return refuse("%s is a disk of %s, and %s one of %s; name the disks of one machine",
					other.Path, other.Marker.Describe(), f.Path, f.Marker.Describe())
			case f.Marker.Disk == other.Marker.Disk:
				return refuse("%s and %s are the same disk, or copies of it; name only one of them", other.Path, f.Path)
			}
		}
	}
	return nil
}

// FindRecord returns the newest copy of the machine record; nil if no folder has a marker file. A copy on a disk that
// was declared lost is ignored, whatever its revision.
func FindRecord(folders []Folder, memories []Remembered) (*Record, error) {
	marked := slices.DeleteFunc(slices.Clone(folders), func(f Folder) bool { return f.Marker == nil })
	if len(marked) == 0 {
		return nil, nil
	}
	var newest *Record
	for _, f := range marked {
		wasGivenUp := slices.ContainsFunc(marked, func(other Folder) bool { return FindEntry(other.Marker.Lost, f.Marker.Disk) != nil })
		isNewer := newest == nil || f.Marker.Revision > newest.Revision
		if isNewer && !wasGivenUp {
			newest = &f.Marker.Record
		}
	}
	if newest == nil {
		return nil, refuse("%s and the other disks have given each other up, so their data has diverged; start with those that have the data that you want, and leave out the others", marked[0].Path)
	}
	for _, m := range memories {
		for _, f := range marked {
			if m.Machine == newest.Machine && FindEntry(m.Lost, f.Marker.Disk) != nil && FindEntry(newest.Lost, f.Marker.Disk) == nil {
				return nil, refuse("%s is disk %s, which was given up, so its data is out of date; mount the disks that the store continued with. If they are gone too, delete %s",
					f.Path, f.Marker.Disk, m.File)
			}
		}
	}
	r := newest.Clone()
	r.forgetReplaced()
	return &r, nil
}

// IsUnmounted reports whether f was on a file system that is not mounted there now. former may be nil.
func (f Folder) IsUnmounted(former *Entry) bool {
	if former == nil {
		return false
	}
	hasLostMountPoint := former.Mount != f.Mount && isWithin(former.Mount, f.Mount)
	return hasLostMountPoint || f.Source.Lacks(former.Source)
}

// IsTakenAway reports whether the disk of f was given up, and nobody has provided another. Making the folder again would
// fill the disk that is to be retired, or the one below it. former is a disk that is no longer in use, or nil.
func (f Folder) IsTakenAway(former *Entry) bool {
	return former != nil && !former.Replaced && f.LacksDisk
}

// ExplainTakenAway says what to do about a folder whose IsTakenAway is true.
func (f Folder) ExplainTakenAway() string {
	return f.Path + " does not exist, and its disk was removed from the cluster; take it out of the command line, or mount an empty disk or create the folder there"
}

// IsEmptyDiskFor reports whether an empty disk is mounted in the place of a missing one.
func (f Folder) IsEmptyDiskFor(missing Entry) bool {
	isEmpty := f.Err == nil && f.Marker == nil && f.Foreign == ""
	isMounted := f.Unmounted == "" && !f.IsUnmounted(&missing)
	return f.Path == missing.Path && isEmpty && isMounted && !f.LacksDisk
}

// describeMissingMount says where a disk belongs, for a folder whose IsUnmounted is true.
func (f Folder) describeMissingMount(former *Entry) string {
	if f.Source.Lacks(former.Source) {
		return fmt.Sprintf("%s shows the folder %s of another file system instead of a disk", f.Mount, f.Source)
	}
	return "nothing is mounted at " + former.Mount
}

func (f Folder) refuseForeign() error {
	if f.IsFormerDisk {
		return refuse("%s has the files of a disk of `ashlar server`, but no %s; name all disks of its machine, or copy that file from a backup", f.Path, MarkerFile)
	}
	if f.Foreign == MinIOFolder {
		return refuseMinIOData(f.Path)
	}
	return refuse("%s is not empty (it has %s), and is not a disk of `ashlar server`; name an empty folder, such as %s",
		f.Path, protocol.Quote(f.Foreign), filepath.Join(f.Path, "ashlar"))
}

func (f Folder) explainUnmounted() string {
	return fmt.Sprintf("%s is on %s, where %s names a disk that is not mounted; mount it, or start once with --format to use the folder as it is",
		f.Path, f.Unmounted, mount.Table)
}

// checkFirstStart refuses to initialize a machine in a folder where another machine's disk may belong.
func checkFirstStart(f Folder, memories []Remembered, format bool) error {
	switch {
	case f.Err != nil:
		return f.Err
	case f.Foreign != "":
		return f.refuseForeign()
	case f.Unmounted != "" && !format:
		return refuse("%s", f.explainUnmounted())
	}
	for _, m := range memories {
		switch former := m.FormerDisk(f.Path); {
		case f.IsUnmounted(former):
			return refuse("%s was a disk of cluster %s, and %s now; mount the disk. If that store is gone permanently, delete %s",
				f.Path, m.Cluster, f.describeMissingMount(former), m.File)
		case former != nil && !format:
			return refuse("%s was a disk of cluster %s, and is empty now; put the disk back. To start over with empty disks, start once with --format",
				f.Path, m.Cluster)
		}
	}
	return nil
}

// judgeUnmarked returns why a folder without a marker file must not be added to an existing machine as a new disk, or
// "" if it may. former is the disk previously at that path. awaits means that one of the machine's disks is missing.
func judgeUnmarked(f Folder, former *Entry, awaits, format bool) (why string, err error) {
	mayBeKnownDisk := former != nil || awaits
	switch {
	case f.Err != nil && mayBeKnownDisk:
		return protocol.AsError(f.Err).Detail, nil
	case f.Err != nil:
		return "", f.Err
	case f.Foreign != "" && former != nil:
		return fmt.Sprintf("%s has files, but no %s", f.Path, MarkerFile), nil
	case f.Foreign != "":
		return "", f.refuseForeign()
	case f.IsUnmounted(former):
		return f.Path + " is empty, and " + f.describeMissingMount(former), nil
	case format:
		return "", nil
	case f.Unmounted != "":
		return f.explainUnmounted(), nil
	case awaits:
		return fmt.Sprintf("%s is empty while a disk is missing; `ashlar disk forget` gives that disk up, and --format adds this one beside it", f.Path), nil
	case f.IsTakenAway(former):
		return f.ExplainTakenAway(), nil
	}
	return "", nil
}
