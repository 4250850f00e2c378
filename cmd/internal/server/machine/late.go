package machine

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// A disk that was missing at the start is used as soon as it appears in a folder of the command line. A running machine
// initializes a folder only in the place of a disk that was given up (newdisk.go).

// keepDisks looks for missing and new disks, and for disks that hang or have returned, until ctx is done.
func (m *Machine) keepDisks(ctx context.Context) {
	said := map[string]string{}
	vacancies := map[string]*vacancy{}
	for sleep.ToTick(ctx, checkEvery) {
		for _, d := range m.disks.All() {
			m.noteResponse(d)
			if !m.isFailing(d) {
				m.disks.RefreshMarker(d)
			}
		}
		m.fillVacancies(ctx, vacancies)
		for _, f := range m.disks.FindLate() {
			if err := m.adoptDisk(ctx, f); err != nil && ctx.Err() == nil && said[f.Path] != err.Error() {
				said[f.Path] = err.Error()
				m.log.Error("a disk that was missing at the start cannot be used", "folder", f.Path, "error", err)
			}
		}
	}
}

// adoptDisk puts a missing disk into use, after the checks that Open makes.
func (m *Machine) adoptDisk(ctx context.Context, f disks.Folder) error {
	d, hasMeta, err := m.disks.OpenLate(f)
	if errors.Is(err, disks.ErrGivenUp) {
		m.fail(err)
	}
	if d == nil {
		return err
	}
	defer m.disks.CloseUnused(d)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	m.changing.Lock()
	defer m.changing.Unlock()
	if !m.disks.Adopt(d) {
		return nil
	}
	if !d.MetadataOnly {
		m.keepBlockserver(d)
	}
	if hasMeta {
		if err := m.disks.AssignMetaNumber(d); err != nil {
			m.log.Warn("the metaserver of a disk is not started", "disk", d.ID, "error", err)
		} else {
			m.keepMetaserver(d, nil)
		}
	}
	// Until now, addMetaserver has left the disk alone.
	m.noteTrouble(part{disk: d.ID}, nil)
	return nil
}
