package machine

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol"
)

// A disk that was missing at the start is used as soon as it appears in a folder of the command line. A running machine
// initializes a folder only in the place of a disk that was given up (newdisk.go), or as a successor (predecessor.go).

// keepDisks looks for missing and new disks, and for disks that hang or have returned, until ctx is done.
func (m *Machine) keepDisks(ctx context.Context) {
	said := map[string]string{}
	vacancies := map[string]*vacancy{}
	for sleep.For(ctx, checkEvery) {
		for _, d := range m.disks.all() {
			m.noteResponse(d)
			m.refreshMarker(d)
		}
		m.fillVacancies(ctx, vacancies)
		for _, f := range m.findLateDisks() {
			if err := m.adoptDisk(ctx, f); err != nil && ctx.Err() == nil && said[f.path] != err.Error() {
				said[f.path] = err.Error()
				m.log.Error("a disk that was missing at the start cannot be used", "folder", f.path, "error", err)
			}
		}
	}
}

// findLateDisks returns the unused folders that now have the marker of a missing disk.
func (m *Machine) findLateDisks() []folder {
	missing := slices.DeleteFunc(m.snapshot().Disks, func(e entry) bool { return m.findDisk(e.ID) != nil })
	if len(missing) == 0 {
		return nil
	}
	folders := slices.DeleteFunc(slices.Clone(m.named), func(f folder) bool {
		return slices.ContainsFunc(m.disks.all(), func(d *disk) bool { return d.path == f.path })
	})
	m.survey.inspect(folders)
	return slices.DeleteFunc(folders, func(f folder) bool { return f.marker == nil || find(missing, f.marker.Disk) == nil })
}

// errGivenUp is the cause if the machine has started on a disk that a later one records as lost.
var errGivenUp = errors.New("start again with all disks mounted")

// checkLateDisk refuses a disk with which the machine would have started differently.
func checkLateDisk(r record, f folder) error {
	late, e := f.marker, find(r.Disks, f.marker.Disk)
	if late.Machine != r.Machine || e == nil || !late.Cluster.IsZero() && late.Cluster != r.Cluster {
		return refuse("%s is a disk of %s; mount the right one", f.path, late.describe())
	}
	for _, lost := range late.Lost {
		if find(r.Disks, lost.ID) != nil {
			return refuse("%s records that %s was given up, so this machine has started from an old list of disks; %w",
				f.path, describeDisks([]entry{lost}), errGivenUp)
		}
	}
	isUnknown := func(e entry) bool { return find(r.Disks, e.ID) == nil && find(r.Lost, e.ID) == nil }
	switch {
	case e.MetadataOnly != f.metadataOnly:
		return refuse("%s has the disk that was at %s, and only one of the two is a --metadata-dir; mount it there", f.path, e.Path)
	case slices.ContainsFunc(late.Disks, isUnknown), late.Restored > r.Restored, late.Move != move{}, find(late.Disks, late.Disk).Replaced:
		return refuse("%s records a change that the other disks do not know; restart this server", f.path)
	}
	return nil
}

// adoptDisk puts a missing disk into use, after the checks that Open makes.
func (m *Machine) adoptDisk(ctx context.Context, f folder) error {
	folders := []folder{f}
	d := m.survey.lock(folders, m.cfg.Keys)[f.path]
	defer m.closeUnused(d)
	f = folders[0]
	if f.marker == nil || f.marker.Disk != d.id || m.findDisk(d.id) != nil {
		return f.err
	}
	err := cmp.Or(checkLateDisk(m.snapshot(), f), d.whyLocked)
	if errors.Is(err, errGivenUp) {
		m.fail(err)
	}
	if err != nil {
		return err
	}
	hasMeta, err := hung.Call(m.survey.guards[f.path], m.survey.limit, func() (bool, error) {
		return hasMetaFolder(d), errors.Join(m.refuseOldCopy(d), m.rotateLateDisk(d))
	})
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	m.changing.Lock()
	defer m.changing.Unlock()
	if find(m.snapshot().Disks, d.id) == nil {
		return nil // it was given up just now
	}
	m.useDisk(d)
	// The roles start even if no disk takes the record, as they do on full disks at a start.
	err = m.save(true, func(r *record) {
		r.Revision = max(r.Revision, f.marker.Revision)
		r.noteFound(f)
	})
	if err != nil {
		m.log.Warn("the list of disks could not be saved", "error", err)
	}
	m.log.Info("a disk that was missing at the start is used now", "disk", d.id, "folder", d.path)
	if !d.metadataOnly {
		m.keepBlockserver(d)
	}
	if hasMeta {
		if err := m.assignMetaNumber(d); err != nil {
			m.log.Warn("the metaserver of a disk is not started", "disk", d.id, "error", err)
		} else {
			m.keepMetaserver(d, nil)
		}
	}
	// Until now, addMetaserver has left the disk alone.
	m.noteTrouble(part{disk: d.id}, nil)
	return nil
}

func (m *Machine) rotateLateDisk(d *disk) error {
	if m.cfg.Keys.OldRoot == nil {
		return nil
	}
	left, err := m.rewrapKeys(d)
	if err == nil && len(left) > 0 {
		return protocol.Errorf(protocol.Disk, "%s still needs the old root key: %s", d.path, left[0])
	}
	return err
}
