package machine

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/mount"
	"github.com/ashlar/ashlar/protocol"
)

// plan describes how startup will use each folder named on the command line.
type plan struct {
	// record is the newest copy of the machine record on the disks; nil for a new machine.
	record *record
	// known are the folders of disks that the machine record lists, and fresh those to initialize as new disks.
	known, fresh []folder
	// skipped says for each other folder why it is not used.
	skipped []string
}

// makePlan classifies each folder as a known disk, a new disk or unused. lost has the ids of the disks that the
// operator declares lost. It does no I/O.
func makePlan(folders []folder, memories []memory, format bool, lost []string) (p plan, err error) {
	if err := checkFolders(folders); err != nil {
		return p, err
	}
	if p.record, err = findRecord(folders, memories); err != nil {
		return p, err
	}
	if p.record == nil {
		for _, f := range folders {
			if err := checkFirstStart(f, memories, format); err != nil {
				return p, err
			}
		}
		return plan{fresh: folders}, nil
	}
	for _, f := range folders {
		switch {
		case f.marker == nil:
		case slices.ContainsFunc(p.record.Lost, func(e entry) bool { return e.ID == f.marker.Disk && e.Replaced }):
			p.skipped = append(p.skipped, describeReplaced(f.path, f.metadataOnly))
		case find(p.record.Lost, f.marker.Disk) != nil || slices.Contains(lost, f.marker.Disk):
			p.skipped = append(p.skipped,
				fmt.Sprintf("%s is disk %s, which was given up. %s. Once `ashlar doctor` finds nothing wrong, empty it to use it as a new disk", f.path, f.marker.Disk, healAdvice(f.path)))
		case find(p.record.Disks, f.marker.Disk) == nil:
			return p, refuse("%s is a disk of this machine that the other disks do not know, so they were used separately; leave it out, and keep it: it may have data that they lack", f.path)
		default:
			p.known = append(p.known, f)
		}
	}
	if len(p.known) == 0 {
		return p, refuse("no disk of this machine is left without those that are given up, and they may have the only copy of the data, so keep them as they are. " +
			"Mount and name its other disks, or start without --lost. `ashlar rebuild` repairs damaged metadata")
	}
	awaits := slices.ContainsFunc(p.missing(), func(e entry) bool { return !slices.Contains(lost, e.ID) })
	for _, f := range folders {
		if f.marker != nil {
			continue
		}
		switch why, err := judgeUnmarked(f, p.record.formerDisk(f.path), awaits, format); {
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

// missing returns the disks that the machine record lists, but that were not found in any folder.
func (p plan) missing() []entry {
	return slices.DeleteFunc(slices.Clone(p.record.Disks), func(e entry) bool {
		return slices.ContainsFunc(p.known, func(f folder) bool { return f.marker.Disk == e.ID })
	})
}

// checkFolders refuses folders that cannot be disks of one machine.
func checkFolders(folders []folder) error {
	for i, f := range folders {
		if protocol.KindOf(f.err) == protocol.Unsupported {
			return f.err
		}
		for _, other := range folders[:i] {
			switch {
			case isWithin(f.path, other.path) || isWithin(other.path, f.path):
				return refuse("%s and %s are the same folder, or one is inside the other; name one folder on each disk", other.path, f.path)
			case f.marker == nil || other.marker == nil:
			case f.marker.Machine != other.marker.Machine:
				return refuse("%s is a disk of %s, and %s one of %s; name the disks of one machine",
					other.path, other.marker.describe(), f.path, f.marker.describe())
			case f.marker.Disk == other.marker.Disk:
				return refuse("%s and %s are the same disk, or copies of it; name only one of them", other.path, f.path)
			}
		}
	}
	return nil
}

func isWithin(path, dir string) bool {
	separator := string(filepath.Separator)
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, separator)+separator)
}

func (r *record) describe() string {
	return fmt.Sprintf("the machine %s (%s) in cluster %s", r.Name, r.Machine.String()[:8], r.Cluster)
}

// findRecord returns the newest copy of the machine record; nil if no folder has a marker file. A copy on a disk that
// was declared lost is ignored, whatever its revision.
func findRecord(folders []folder, memories []memory) (*record, error) {
	marked := slices.DeleteFunc(slices.Clone(folders), func(f folder) bool { return f.marker == nil })
	if len(marked) == 0 {
		return nil, nil
	}
	var newest *record
	for _, f := range marked {
		wasGivenUp := slices.ContainsFunc(marked, func(other folder) bool { return find(other.marker.Lost, f.marker.Disk) != nil })
		if !wasGivenUp && (newest == nil || f.marker.Revision > newest.Revision) {
			newest = &f.marker.record
		}
	}
	if newest == nil {
		return nil, refuse("%s and the other disks have given each other up, so their data has diverged; start with those that have the data that you want, and leave out the others", marked[0].path)
	}
	for _, m := range memories {
		for _, f := range marked {
			if m.Machine == newest.Machine && find(m.Lost, f.marker.Disk) != nil && find(newest.Lost, f.marker.Disk) == nil {
				return nil, refuse("%s is disk %s, which was given up, so its data is out of date; mount the disks that the store continued with. If they are gone too, delete %s",
					f.path, f.marker.Disk, m.file)
			}
		}
	}
	r := newest.clone()
	r.forgetReplaced()
	return &r, nil
}

// isUnmounted reports whether f was on a file system that is not mounted there now.
func (f folder) isUnmounted(former *entry) bool {
	return former != nil && former.Mount != f.mount && isWithin(former.Mount, f.mount)
}

func (f folder) refuseForeign() error {
	if f.isFormerDisk {
		return refuse("%s has the files of a disk of `ashlar server`, but no %s; name all disks of its machine, or copy that file from a backup", f.path, markerFile)
	}
	if f.foreign == MinIOFolder {
		return refuseMinIOData(f.path)
	}
	return refuse("%s is not empty (it has %s), and is not a disk of `ashlar server`; name an empty folder, such as %s",
		f.path, protocol.Quote(f.foreign), filepath.Join(f.path, "ashlar"))
}

func (f folder) explainUnmounted() string {
	return fmt.Sprintf("%s is on %s, where %s names a disk that is not mounted; mount it, or start once with --format to use the folder as it is",
		f.path, f.unmounted, mount.Table)
}

// checkFirstStart refuses to initialize a machine in a folder where another machine's disk may belong.
func checkFirstStart(f folder, memories []memory, format bool) error {
	switch {
	case f.err != nil:
		return f.err
	case f.foreign != "":
		return f.refuseForeign()
	case f.unmounted != "" && !format:
		return refuse("%s", f.explainUnmounted())
	}
	for _, m := range memories {
		switch former := m.formerDisk(f.path); {
		case f.isUnmounted(former):
			return refuse("%s was a disk of cluster %s, and nothing is mounted at %s now; mount the disk. If that store is gone permanently, delete %s",
				f.path, m.Cluster, former.Mount, m.file)
		case former != nil && !format:
			return refuse("%s was a disk of cluster %s, and is empty now; put the disk back. To start over with empty disks, start once with --format",
				f.path, m.Cluster)
		}
	}
	return nil
}

// judgeUnmarked returns why a folder without a marker file must not be added to an existing machine as a new disk, or
// "" if it may. former is the disk previously at that path. awaits means that one of the machine's disks is missing.
func judgeUnmarked(f folder, former *entry, awaits, format bool) (why string, err error) {
	switch {
	case f.err != nil && (former != nil || awaits):
		return protocol.AsError(f.err).Detail, nil
	case f.err != nil:
		return "", f.err
	case f.foreign != "" && former != nil:
		return fmt.Sprintf("%s has files, but no %s", f.path, markerFile), nil
	case f.foreign != "":
		return "", f.refuseForeign()
	case f.isUnmounted(former):
		return fmt.Sprintf("%s is empty, and nothing is mounted at %s", f.path, former.Mount), nil
	case format:
		return "", nil
	case f.unmounted != "":
		return f.explainUnmounted(), nil
	case awaits:
		return fmt.Sprintf("%s is empty while a disk is missing; `ashlar disk forget` gives that disk up, and --format adds this one beside it", f.path), nil
	}
	return "", nil
}
