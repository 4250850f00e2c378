package machine

import (
	"path/filepath"

	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

// ClusterOf returns the cluster of the disk in dir, or zero if that is unknown.
func ClusterOf(dir string) (cluster protocol.ID) {
	if m, err := readMarker(filepath.Join(dir, markerFile)); err == nil {
		return m.Cluster
	}
	return cluster
}

// RenameDisk renames the folder of a disk, unless a server uses it.
func RenameDisk(from, to string) error {
	d := &disk{path: from}
	if err := d.acquire(); err != nil {
		return err
	}
	defer d.release()
	return durablefile.Rename(from, to)
}
