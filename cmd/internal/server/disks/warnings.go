package disks

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text/namelist"
)

// warnOfMissingVolumes is for a machine whose folders are all new. Elsewhere, the mount table and Config.Memory tell a
// first start from one with unmounted disks. A container has neither, so only its operator can know.
func (s *Set) warnOfMissingVolumes(fresh []Folder) {
	isContainer := s.cfg.Place.Container != nil
	if !isContainer && !IsVolatile(s.cfg.Memory) {
		return
	}
	var empty, volatile []string
	for _, f := range fresh {
		// MinIO's data beside the folder shows that the volume is there.
		_, err := os.Stat(filepath.Join(filepath.Dir(f.Path), MinIOFolder))
		if err != nil {
			empty = append(empty, f.Path)
		}
		point, _ := mount.PointOf(f.Path)
		isInContainerLayer := isContainer && point == "/"
		if IsVolatile(f.Path) || isInContainerLayer {
			volatile = append(volatile, f.Path)
		}
	}
	if len(empty) > 0 {
		s.log.Warn("no data was found, so this server starts empty. If it had data, stop it before clients write, "+
			"and check that its disks are mounted on the host and as volumes", "folders", strings.Join(empty, " "))
	}
	if len(volatile) > 0 {
		s.log.Warn("these folders are on no persistent volume, so their data is lost with the container; mount a volume there",
			"folders", strings.Join(volatile, " "))
	}
}

func (s *Set) warnOfSharedFileSystems() {
	first := map[uint64]string{}
	var shared []string
	for _, d := range s.All() {
		fileSystem := device.FileSystemOf(d.Path)
		if fileSystem == 0 {
			continue
		}
		if other, seen := first[fileSystem]; seen {
			shared = namelist.Merge(shared, []string{other, d.Path})
		} else {
			first[fileSystem] = d.Path
		}
	}
	if len(shared) > 0 {
		s.log.Warn("folders on one file system count as separate disks, but they fail together", "folders", strings.Join(shared, " "))
	}
}

// WarnOfOtherOwner tells root that the usual user of the disks will not be able to open the new files.
func (s *Set) WarnOfOtherOwner() {
	if os.Geteuid() != 0 {
		return
	}
	for _, d := range s.All() {
		info, err := hung.Call(&d.Reads, Timeout, func() (os.FileInfo, error) { return os.Stat(d.File(LockFile)) })
		if err == nil && OwnerOf(info).UID != 0 {
			chown := advice.RunProgram("before that user starts it again, give the new files back", "chown", "-R", OwnerOf(info).String(), d.Path)
			s.log.Warn("this server runs as root, on a disk of another user", "code", advice.WrongOwner.Code(),
				"next", advice.Line(s.cfg.Place.CompleteSteps(chown)...))
		}
	}
}
