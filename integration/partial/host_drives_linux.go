package partial

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/integration/machines"
)

func (h *Host) mountDrives(l Layout) (err error) {
	count := map[program]int{allRoles: l.Disks, blockserver: l.Disks, metaserver: 1}[h.program]
	if l.InContainers && count > 0 {
		if h.system, err = machines.NewDisk(filepath.Join(h.Dir, "system"), driveSize); err != nil {
			return err
		}
	}
	for range count {
		if _, err := h.addDrive(); err != nil {
			return err
		}
	}
	if l.HasSSD {
		h.SSD, err = h.mountDrive("ssd")
	}
	return err
}

func (h *Host) addDrive() (*machines.Drive, error) {
	d, err := h.mountDrive(fmt.Sprint("disk", len(h.Drives)+1))
	if err == nil {
		h.Drives = append(h.Drives, d)
	}
	return d, err
}

// mountDrive mounts an empty drive, which the server sees under this name in Dir.
func (h *Host) mountDrive(name string) (*machines.Drive, error) {
	if !h.isContainer() {
		return h.newDrive(filepath.Join(h.Dir, name), driveSize)
	}
	d, err := h.newDrive(filepath.Join(h.system.Dir, name), driveSize)
	if err == nil {
		d.Volume = filepath.Join(h.Dir, name)
	}
	return d, err
}

func (h *Host) isContainer() bool { return h.system != nil }

// folderOn returns the folder that the command line names for a drive. A single role has it below the mount point.
func (h *Host) folderOn(d *machines.Drive) string {
	return filepath.Join(d.Folder(), map[program]string{metaserver: "meta", blockserver: "blocks"}[h.program])
}

func (h *Host) attachVolumes() {
	for _, d := range h.listDrives() {
		if err := d.Attach(); err != nil {
			h.t.Error(err)
		}
	}
}

func (h *Host) detachVolumes() {
	for _, d := range h.listDrives() {
		d.Detach()
	}
}

// lendVolumes is for a command. If the server's container does not run, the command gets one of its own until done.
func (h *Host) lendVolumes() (done func()) {
	if h.IsRunning() {
		return func() {}
	}
	h.attachVolumes()
	return h.detachVolumes
}

// changeMounts calls change while a container is stopped, because it would not see a new mount. Other servers keep running.
func (h *Host) changeMounts(change func() error) error {
	if h.isContainer() && h.isOn {
		h.shutDown()
		defer h.SwitchOn()
	}
	return change()
}

func (h *Host) listDrives() []*machines.Drive {
	if h.SSD == nil {
		return h.Drives
	}
	return append(slices.Clone(h.Drives), h.SSD)
}
