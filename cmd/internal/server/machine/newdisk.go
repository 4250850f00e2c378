package machine

import (
	"context"
	"errors"
	"io/fs"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/disk/mount"
)

// vacancy is a folder of the command line whose disk was given up.
type vacancy struct {
	// guard is replaced when mounts changes, because a call to the former disk may never return.
	guard  *hung.Guard
	mounts string
	// wasEmpty is the result of the previous look, and said the last reason in the log.
	wasEmpty bool
	said     string
}

// fillVacancies uses the empty disks that have appeared in the place of lost ones.
func (m *Machine) fillVacancies(ctx context.Context, vacancies map[string]*vacancy) {
	for _, f := range m.disks.Named() {
		former := m.findVacated(f)
		if former == nil {
			delete(vacancies, f.Path)
			continue
		}
		v := vacancies[f.Path]
		if mounts := mount.DescribeAbove(f.Path, mount.Now); v == nil || v.mounts != mounts {
			v = &vacancy{guard: &hung.Guard{}, mounts: mounts}
			vacancies[f.Path] = v
		}
		if err := m.fillVacancy(ctx, v, f, former); err != nil && err.Error() != v.said {
			v.said = err.Error()
			m.log.Error("the disk in the place of a lost one cannot be used", "folder", f.Path, "error", err)
		}
	}
}

// findVacated returns the lost disk whose place in a folder of the command line an empty one may take; nil if there is
// none. A disk that is only missing keeps its place, because it may just not be mounted.
func (m *Machine) findVacated(named disks.Folder) *disks.Entry {
	r := m.disks.Record()
	former := r.FormerDisk(named.Path)
	if former == nil || former.Replaced || named.MetadataOnly && !m.disks.UsesMetadataDisks() {
		return nil
	}
	if disks.FindEntry(r.Lost, former.ID) == nil {
		return nil
	}
	return former
}

func (m *Machine) fillVacancy(ctx context.Context, v *vacancy, named disks.Folder, former *disks.Entry) error {
	f, err := hung.Call(v.guard, disks.Timeout, func() (disks.Folder, error) { return disks.Inspect(named.Path), nil })
	f.Capacity, f.MetadataOnly = named.Capacity, named.MetadataOnly
	wasEmpty := v.wasEmpty
	v.wasEmpty = false
	switch {
	case errors.Is(f.Err, fs.ErrPermission):
		return f.Err
	case err != nil || f.Err != nil || f.IsUnmounted(former) || f.Unmounted != "" || f.Marker != nil && f.Marker.Disk == former.ID:
		return nil // no other disk is there yet
	case f.IsTakenAway(former):
		if v.said != f.ExplainTakenAway() {
			v.said = f.ExplainTakenAway()
			m.log.Info(v.said)
		}
		return nil
	case f.Marker != nil || f.Foreign != "":
		return refuse("%s is not empty; mount an empty disk there", f.Path)
	}
	// The operator may still be deleting the folder of the old disk.
	v.wasEmpty = true
	if !wasEmpty || ctx.Err() != nil {
		return nil
	}
	return m.addReplacement(v.guard, f)
}

// addReplacement turns an empty folder into a disk of the running machine.
func (m *Machine) addReplacement(guard *hung.Guard, f disks.Folder) error {
	err := guard.Do(disks.SurveyTimeout, func() error { return m.disks.CheckReplacement(f) })
	if err != nil {
		return err
	}
	m.changing.Lock()
	defer m.changing.Unlock()
	if m.findVacated(f) == nil {
		return nil
	}
	d, err := m.disks.AddReplacement(guard, f)
	if err != nil {
		return err
	}
	m.log.Info("a new disk takes the place of a lost one", "disk", d.ID, "folder", d.Path)
	if r := m.disks.Record(); r.HasHangingMetaserver(d.Path) {
		m.log.Warn("the new disk gets no metadata while the old one hangs; disconnect that one, or restart this server", "folder", d.Path)
	}
	err = m.disks.Rewrite(func(*disks.Record) {})
	if !d.MetadataOnly {
		m.keepBlockserver(d)
	}
	return err
}
