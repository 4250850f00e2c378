package machine

import (
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

// refuseMistypedFolder refuses a new store that the clients of an existing one would take for theirs, because it has the
// same address and the same key. A folder that exists was made for the new store, as by mktemp or a container's volume.
func (m *Machine) refuseMistypedFolder() error {
	isMeant := m.cfg.Format || m.cfg.Restore.From != "" || len(m.cfg.Join) > 0
	if isMeant || len(m.disks.All()) > 0 {
		return nil
	}
	absent := m.findAbsentFolder()
	if absent == "" {
		return nil
	}
	for _, other := range m.cfg.newStart().FindDisplaced(m.cfg.Memory) {
		if slices.ContainsFunc(other.KeyIDs, func(id string) bool { return slices.Contains(m.cfg.KeyIDs, id) }) {
			var folders []string
			for _, path := range other.Folders {
				folders = append(folders, trimOwnFolder(path))
			}
			return refuse("%s does not exist, and the store in %s was served at this address with the same access key, so its clients would find their buckets empty; "+
				"check the name of the folder. For a new store, create the folder first: %s", absent, advice.Join(folders...), advice.Join("mkdir", "-p", absent))
		}
	}
	return nil
}

// findAbsentFolder returns a folder of the command line that does not exist, or "".
func (m *Machine) findAbsentFolder() string {
	for _, f := range m.disks.Named() {
		if path := trimOwnFolder(f.Path); !disks.Exists(path) {
			return path
		}
	}
	return ""
}

// trimOwnFolder returns a disk's folder as the operator names it. `ashlar minio server` adds one of its own.
func trimOwnFolder(path string) string {
	if filepath.Base(path) == miniofolder.AshlarFolder {
		return filepath.Dir(path)
	}
	return path
}
