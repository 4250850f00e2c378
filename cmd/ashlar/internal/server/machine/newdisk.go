package machine

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/draw"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/internal/mount"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// diskIDSize is the size of a disk's id, in bytes. It is small because operators type the id.
const diskIDSize = 4

// formatTimeout is how long a running machine waits for a new disk, which may have to spin up.
const formatTimeout = 2 * hungAfter

// addDisk turns an empty folder into a disk, while the machine starts.
func (m *Machine) addDisk(f folder) error {
	d := newDisk(f)
	d.isNew = true
	m.useDisk(d)
	r, err := d.format(f, m.record.clone(), "", m.cfg.Keys)
	if err == nil {
		m.record = r
		m.log.Info("a new disk is added", "disk", d.id, "folder", d.path)
	}
	return err
}

func newDisk(f folder) *disk {
	return &disk{id: hex.EncodeToString(draw.Bytes(diskIDSize)), path: f.path, capacity: f.capacity, metadataOnly: f.metadataOnly}
}

// format locks the disk, and gives it its key and its marker. It returns r with the disk. succeeds is the id of the disk
// that was in its folder, or "".
func (d *disk) format(f folder, r record, succeeds string, keys atrest.Keys) (_ record, err error) {
	if err := durablefile.MakeDir(d.path); err != nil {
		return r, protocol.Errorf(protocol.Disk, "%w", err)
	}
	if err := d.acquire(); err != nil {
		return r, err
	}
	if _, err := os.Stat(d.file(markerFile)); !errors.Is(err, fs.ErrNotExist) {
		return r, refuse("%s became a disk of another process just now; start again", d.path)
	}
	slot := 0
	if !d.metadataOnly {
		slot = r.freeSlot()
	}
	if slot < 0 {
		return r, refuse("%s would be one disk more than the limit of %d, missing ones included; give those up first, with `ashlar disk forget`", d.path, maxDisks)
	}
	if d.folder, err = atrest.CreateFolder(atrest.Dir(d.path), keys); err != nil {
		return r, err
	}
	if former := find(r.Disks, succeeds); former != nil {
		// The leader recognizes a successor by its address.
		former.HasSuccessor, former.Slot, slot = true, slot, former.Slot
	}
	r.Revision++
	r.IsFilling = true
	r.Disks = append(r.Disks, entry{ID: d.id, Path: d.path, Mount: f.mount, Slot: slot, MetadataOnly: d.metadataOnly})
	return r, d.writeMarker(r)
}

// vacancy is a folder of the command line whose disk was given up, or may get a successor.
type vacancy struct {
	// guard is replaced when mounts changes, because a call to the former disk may never return.
	guard  *hung.Guard
	mounts string
	// wasEmpty is the result of the previous look, and said the last error in the log.
	wasEmpty bool
	said     string
}

// fillVacancies uses the empty disks that have appeared in the place of lost ones.
func (m *Machine) fillVacancies(ctx context.Context, vacancies map[string]*vacancy) {
	for _, f := range m.named {
		former := m.findVacated(f)
		if former == nil {
			delete(vacancies, f.path)
			continue
		}
		v := vacancies[f.path]
		if mounts := mount.DescribeAbove(f.path, mount.Now); v == nil || v.mounts != mounts {
			v = &vacancy{guard: &hung.Guard{}, mounts: mounts}
			vacancies[f.path] = v
		}
		if err := m.fillVacancy(ctx, v, f, former); err != nil && err.Error() != v.said {
			v.said = err.Error()
			m.log.Error("the disk in the place of a lost one cannot be used", "folder", f.path, "error", err)
		}
	}
}

// findVacated returns the lost or missing disk whose place in a folder of the command line an empty one may take; nil if
// there is none.
func (m *Machine) findVacated(named folder) *entry {
	r := m.snapshot()
	former := r.formerDisk(named.path)
	if former == nil || former.Replaced || named.metadataOnly && !m.usesMetadataDisks {
		return nil
	}
	if find(r.Lost, former.ID) == nil && !m.acceptsSuccessor(*former) {
		return nil
	}
	return former
}

func (m *Machine) fillVacancy(ctx context.Context, v *vacancy, named folder, former *entry) error {
	f, err := hung.Call(v.guard, diskTimeout, func() (folder, error) { return inspect(named.path), nil })
	f.capacity, f.metadataOnly = named.capacity, named.metadataOnly
	wasEmpty := v.wasEmpty
	v.wasEmpty = false
	switch {
	case errors.Is(f.err, fs.ErrPermission):
		return f.err
	case err != nil || f.err != nil || f.isUnmounted(former) || f.unmounted != "" || f.marker != nil && f.marker.Disk == former.ID:
		return nil // no other disk is there yet
	case (f.marker != nil || f.foreign != "") && find(m.snapshot().Lost, former.ID) == nil:
		return nil // it may be another disk of this machine (late.go)
	case f.marker != nil || f.foreign != "":
		return refuse("%s is not empty; mount an empty disk there", f.path)
	}
	// The operator may still be deleting the folder of the old disk.
	v.wasEmpty = true
	if !wasEmpty || ctx.Err() != nil {
		return nil
	}
	return m.addReplacement(v.guard, f)
}

// addReplacement turns an empty folder into a disk of the running machine.
func (m *Machine) addReplacement(guard *hung.Guard, f folder) error {
	if err := guard.Do(surveyTimeout, func() error {
		if f.metadataOnly && f.isVolatile() && !slices.ContainsFunc(m.dataDisks(), func(d *disk) bool { return folder{path: d.path}.isVolatile() }) {
			return refuse("%s is on a file system that is lost with the container or at a reboot; mount a disk or a volume there", f.path)
		}
		return m.cfg.Keys.Root.CheckApart(f.path)
	}); err != nil {
		return err
	}
	m.changing.Lock()
	defer m.changing.Unlock()
	if m.findVacated(f) == nil {
		return nil
	}
	d := newDisk(f)
	if err := m.formatReplacement(guard, d, f); err != nil {
		d.close()
		return err
	}
	m.log.Info("a new disk takes the place of a lost one", "disk", d.id, "folder", d.path)
	if r := m.snapshot(); r.hasHangingMetaserver(d.path) {
		m.log.Warn("the new disk gets no metadata while the old one hangs; disconnect that one, or restart this server", "folder", d.path)
	}
	err := m.save(true, func(*record) {})
	if !d.metadataOnly {
		m.keepBlockserver(d)
	}
	return err
}

// formatReplacement keeps all other changes of the record out, so that the new marker has the newest copy.
func (m *Machine) formatReplacement(guard *hung.Guard, d *disk, f folder) error {
	m.saving.Lock()
	defer m.saving.Unlock()
	before, login := m.snapshot(), m.shared
	r, err := hung.Call(guard, formatTimeout, func() (record, error) {
		r, err := d.format(f, before, before.formerDisk(f.path).ID, m.cfg.Keys)
		if err != nil || login == nil {
			return r, err
		}
		// The lost disk may have had the only copy of the login.
		if err := join.WriteSecret(d.file(loginFile), d.key().SealPEM(login)); err != nil {
			return r, errors.Join(err, os.Remove(d.file(markerFile)))
		}
		return r, nil
	})
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.record = r
	m.useDisk(d)
	return nil
}
