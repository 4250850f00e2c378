package disks

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

// FindBlockFolders maps disk folders of `ashlar server` to the blockserver data folders on all disks of the same
// machines, including disks not in named. Other folders are returned unchanged. absent describes the disks that were
// not found.
func FindBlockFolders(named []string) (folders, absent []string) {
	found := map[string]bool{}
	take := func(path string, m *marker) {
		if !found[m.Disk] && !m.Entry(m.Disk).MetadataOnly {
			found[m.Disk] = true
			folders = append(folders, filepath.Join(path, BlocksFolder))
		}
	}
	// records has the newest record of each machine.
	var records []Record
	for _, path := range named {
		m, err := readMarker(filepath.Join(path, MarkerFile))
		if err != nil {
			folders = append(folders, path)
			continue
		}
		take(path, m)
		at := slices.IndexFunc(records, func(r Record) bool { return r.Machine == m.Machine })
		if at < 0 {
			records = append(records, m.Record)
		} else if m.Revision > records[at].Revision {
			records[at] = m.Record
		}
	}
	for _, r := range records {
		for _, e := range r.Disks {
			m, err := readMarker(filepath.Join(e.Path, MarkerFile))
			if err == nil && m.Disk == e.ID {
				take(e.Path, m)
			} else if !found[e.ID] && !e.MetadataOnly {
				absent = append(absent, Describe([]Entry{e}))
			}
		}
	}
	return folders, absent
}

// HasStore reports whether dir has the marker of a machine's disk, a blockserver or a metaserver. A folder that cannot
// be read may have one.
func HasStore(dir string) bool {
	_, err := os.Stat(dir)
	if err != nil {
		return errors.Is(err, syscall.EIO)
	}
	return slices.ContainsFunc(keyedKinds, func(kind keyedKind) bool {
		_, err := os.Stat(filepath.Join(dir, kind.marker))
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// HasAnyStore reports whether HasStore is true for one of dirs. Then it does not wait for the others.
func HasAnyStore(dirs []string) bool {
	found := make(chan bool, len(dirs))
	for _, dir := range dirs {
		go func() { found <- HasStore(dir) }()
	}
	for range dirs {
		if <-found {
			return true
		}
	}
	return false
}

// WasDisk reports whether a machine record saved in memoryDir (Config.Memory) lists a disk at dir.
func WasDisk(memoryDir, dir string) bool {
	path, err := filepath.Abs(dir)
	return err == nil && slices.ContainsFunc(Recall(memoryDir), func(m Remembered) bool { return m.FormerDisk(path) != nil })
}

// CheckMounted fails if the mount table or a record in memoryDir (Config.Memory) expects a disk at dir that is not mounted.
func CheckMounted(memoryDir, dir string) error {
	path, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	f := Inspect(path)
	if f.Unmounted != "" {
		return refuse("%s", f.explainUnmounted())
	}
	f.Foreign = ""
	return checkFirstStart(f, Recall(memoryDir), true)
}

// WasEmptied reports whether dir was a disk of a machine, and none of that machine's disks has a store now.
func WasEmptied(memoryDir, dir string) bool {
	path, err := filepath.Abs(dir)
	if err != nil {
		return false
	}
	machines := slices.DeleteFunc(Recall(memoryDir), func(m Remembered) bool { return m.FormerDisk(path) == nil })
	for _, m := range machines {
		if slices.ContainsFunc(m.Disks, func(e Entry) bool { return HasStore(e.Path) }) {
			return false
		}
	}
	return len(machines) > 0
}

// ClusterOf returns the cluster of the disk in dir, or zero if that is unknown.
func ClusterOf(dir string) protocol.ID {
	m, err := readMarker(filepath.Join(dir, MarkerFile))
	if err != nil {
		return protocol.ID{}
	}
	return m.Cluster
}

// RenameDisk renames the folder of a disk, unless a server uses it.
func RenameDisk(from, to string) error {
	return WithLock(from, func() error { return durablefile.Rename(from, to) })
}

// HasOwnFiles reports whether dir has the marker, the lock or the login of a machine's disk.
func HasOwnFiles(dir string) bool {
	return slices.ContainsFunc([]string{MarkerFile, LockFile, LoginFile}, func(name string) bool { return Exists(filepath.Join(dir, name)) })
}
