package machine

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/internal/mount"
)

// warnOfMissingVolumes is for a machine whose folders are all new. Elsewhere, the mount table and Config.Memory tell a
// first start from one with unmounted disks. A container has neither, so only its operator can know.
func (m *Machine) warnOfMissingVolumes(fresh []folder) {
	isContainer := m.cfg.Place.Container != nil
	if !isContainer && !(folder{path: m.cfg.Memory}).isVolatile() {
		return
	}
	var empty, volatile []string
	for _, f := range fresh {
		// MinIO's data beside the folder shows that the volume is there.
		if _, err := os.Stat(filepath.Join(filepath.Dir(f.path), MinIOFolder)); err != nil {
			empty = append(empty, f.path)
		}
		if point, _ := mount.PointOf(f.path); f.isVolatile() || isContainer && point == "/" {
			volatile = append(volatile, f.path)
		}
	}
	if len(empty) > 0 {
		m.log.Warn("no data was found, so this server starts empty. If it had data, stop it before clients write, "+
			"and check that its disks are mounted on the host and as volumes", "folders", strings.Join(empty, " "))
	}
	if len(volatile) > 0 {
		m.log.Warn("these folders are on no persistent volume, so their data is lost with the container; mount a volume there",
			"folders", strings.Join(volatile, " "))
	}
}
