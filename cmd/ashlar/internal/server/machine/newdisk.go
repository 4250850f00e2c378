package machine

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"os"

	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/draw"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

// diskIDSize is the size of a disk's id, in bytes. It is small because operators type the id.
const diskIDSize = 4

// addDisk turns an empty folder into a disk.
func (m *Machine) addDisk(f folder) error {
	d := &disk{id: hex.EncodeToString(draw.Bytes(diskIDSize)), path: f.path, capacity: f.capacity, metadataOnly: f.metadataOnly, isNew: true}
	if err := durablefile.MakeDir(d.path); err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	if err := d.acquire(); err != nil {
		return err
	}
	m.useDisk(d)
	if _, err := os.Stat(d.file(markerFile)); !errors.Is(err, fs.ErrNotExist) {
		return refuse("%s became a disk of another process just now; start again", d.path)
	}
	slot := 0
	if !d.metadataOnly {
		slot = m.record.freeSlot()
	}
	if slot < 0 {
		return refuse("%s would be one disk more than the limit of %d, missing ones included; give those up first, with --lost", d.path, maxDisks)
	}
	var err error
	if d.folder, err = atrest.CreateFolder(atrest.Dir(d.path), m.cfg.Keys); err != nil {
		return err
	}
	m.record.Revision++
	m.record.Disks = append(m.record.Disks, entry{ID: d.id, Path: d.path, Mount: f.mount, Slot: slot, MetadataOnly: d.metadataOnly})
	m.log.Info("a new disk is added", "disk", d.id, "folder", d.path)
	return d.writeMarker(m.record)
}
