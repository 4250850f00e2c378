package disks

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
)

// Remembered is an extra copy of a machine record, kept outside the disks in the directory Config.Memory.
type Remembered struct {
	File string
	// Written has the ids of the disks that have taken a marker in the folders which the record names.
	Written []string
	Record
}

// Recall reads the extra copies of machine records in dir. They only serve additional safety checks, so unreadable ones
// are ignored.
func Recall(dir string) (all []Remembered) {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		m, err := readMarker(path)
		if err == nil && filepath.Ext(path) == ".json" {
			all = append(all, Remembered{path, m.Written, m.Record})
		}
	}
	return all
}

// remember saves r in dir, and deletes the records of machines whose folders now all belong to r.
func (r Record) remember(dir string, written []string) error {
	if dir == "" || r.Cluster.IsZero() {
		return nil
	}
	err := durablefile.MakeDir(dir)
	if err != nil {
		return err
	}
	for _, old := range Recall(dir) {
		isElsewhere := func(e Entry) bool { return r.FormerDisk(e.Path) == nil }
		if old.Machine != r.Machine && !slices.ContainsFunc(old.Disks, isElsewhere) {
			err = os.Remove(old.File)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return marker{Format: plainFormat, Written: written, Record: r}.save(filepath.Join(dir, r.Machine.String()+".json"))
}

// refuseLeftBehind refuses the original of a disk whose copy the machine has continued with, in another folder. A disk
// that was only mounted elsewhere has the marker of that start, unless it was read-only then.
func refuseLeftBehind(known []Folder, memories []Remembered) error {
	for _, m := range memories {
		for _, f := range known {
			last := FindEntry(m.Disks, f.Marker.Disk)
			isNewer := m.Machine == f.Marker.Machine && m.Revision > f.Marker.Revision
			if !isNewer || last == nil || !slices.Contains(m.Written, last.ID) {
				continue
			}
			if last.Path != f.Path && last.Path != f.Marker.Entry(f.Marker.Disk).Path {
				return refuse("%s is out of date, because the store has continued with a copy of it in %s; name that folder instead, and mount its disk. "+
					"If that copy is lost or was only a test, delete %s, and start again without what was written there", f.Path, last.Path, m.File)
			}
		}
	}
	return nil
}

// witnessSuffix ends the name of the witness's file, which is beside the machine record in Config.Memory.
const witnessSuffix = ".position"

// WitnessFile returns "" if the witness has no place outside the disks.
func (s *Set) WitnessFile() string {
	path := filepath.Join(s.cfg.Memory, s.record.Machine.String()+witnessSuffix)
	// A file in a disk's folder would be as old as that disk.
	if s.cfg.Memory == "" || slices.ContainsFunc(s.record.Disks, func(e Entry) bool { return isWithin(path, e.Path) }) {
		return ""
	}
	return path
}
