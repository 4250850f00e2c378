package machine

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/internal/durablefile"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/protocol"
)

// surveyTimeout is how long startup waits for a folder before it tries to continue without it.
const surveyTimeout = 10 * time.Second

// survey inspects and locks the folders of the command line, in parallel. A folder that does not respond gets an error,
// like one that cannot be read. It never counts as empty. One goroutine at a time may use a survey.
type survey struct {
	limit  time.Duration
	guards map[string]*hung.Guard
	// late has the paths that have not responded in time.
	late []string
	// isBrief is passed on to the disks.
	isBrief bool
}

func newSurvey(limit time.Duration) *survey {
	return &survey{limit: limit, guards: map[string]*hung.Guard{}}
}

// visit replaces each folder by the result of look.
func (s *survey) visit(folders []folder, look func(folder) folder) {
	var looking sync.WaitGroup
	for i, f := range folders {
		if s.guards[f.path] == nil {
			s.guards[f.path] = &hung.Guard{}
		}
		guard := s.guards[f.path]
		looking.Go(func() {
			result := make(chan folder, 1)
			if guard.Do(s.limit, func() error { result <- look(f); return nil }) == nil {
				folders[i] = <-result
			} else {
				folders[i] = folder{path: f.path, err: errHung(f.path)}
			}
			folders[i].capacity, folders[i].metadataOnly = f.capacity, f.metadataOnly
		})
	}
	looking.Wait()
	for _, f := range folders {
		if isHung(f.err) {
			s.late = union(s.late, []string{f.path})
		}
	}
}

// inspect looks at the folders, and changes nothing.
func (s *survey) inspect(folders []folder) {
	s.visit(folders, func(f folder) folder { return inspect(f.path) })
}

// lock locks the folders that have a marker, and inspects them again. The caller must release the disks that it does
// not use.
func (s *survey) lock(folders []folder, keys atrest.Keys) map[string]*disk {
	locked := map[string]*disk{}
	for _, f := range folders {
		if f.marker != nil {
			locked[f.path] = &disk{id: f.marker.Disk, path: f.path, capacity: f.capacity, metadataOnly: f.metadataOnly, isBrief: s.isBrief}
		}
	}
	s.visit(folders, func(f folder) folder {
		if d := locked[f.path]; d != nil {
			return d.open(keys)
		}
		return f
	})
	return locked
}

// open locks the disk and unwraps its key. It returns the folder as it is then: until the lock, another process may
// have changed it.
func (d *disk) open(keys atrest.Keys) folder {
	if err := d.acquire(); err != nil {
		return folder{path: d.path, err: err}
	}
	// The page cache may serve all reads of a disk that hangs. An error is left to the disk's roles.
	_ = durablefile.SyncDir(d.path)
	f := inspect(d.path)
	if f.marker == nil {
		return f
	}
	// A wrong key stops the machine, unless the disk is declared lost. Damaged key files disable only their own disk.
	if err := d.unlock(f.marker, keys); errors.Is(err, atrest.ErrLocked) {
		d.whyLocked = err
	} else if err != nil {
		f.marker, f.err = nil, err
	}
	return f
}

// awaitLate waits until a folder that was late responds. why is the reason that the machine cannot start without it.
func (s *survey) awaitLate(log *slog.Logger, why error) {
	began := time.Now()
	tick := time.NewTicker(lastPause)
	defer tick.Stop()
	for said := (time.Time{}); !slices.ContainsFunc(s.late, func(path string) bool { return s.guards[path].Busy() == 0 }); <-tick.C {
		if time.Since(said) > remindEvery {
			said = time.Now()
			log.Error("the start waits for disks that do not respond", "folders", s.late, "reason", why)
		}
	}
	// Otherwise a disk that is always slow would never be in time.
	s.limit += min(time.Since(began), s.limit)
	s.late = nil
}

// inspectNamed looks at the folders of the command line.
func (m *Machine) inspectNamed() (folders []folder, err error) {
	add := func(name string, capacity uint64, metadataOnly bool) {
		path, failed := filepath.Abs(name)
		folders = append(folders, folder{path: path, capacity: capacity, metadataOnly: metadataOnly})
		err = errors.Join(err, failed)
	}
	for _, dir := range m.cfg.Disks {
		add(dir.Path, dir.Capacity, false)
	}
	for _, dir := range m.cfg.MetadataDirs {
		add(dir, 0, true)
	}
	if err != nil {
		return nil, protocol.Errorf(protocol.Disk, "%w", err)
	}
	m.survey.inspect(folders)
	return folders, nil
}

// inspectAndLock looks at all folders, replaces lost markers, and locks the folders with a marker.
func (m *Machine) inspectAndLock() (folders []folder, locked map[string]*disk, err error) {
	if folders, err = m.inspectNamed(); err != nil {
		return nil, nil, err
	}
	if err := m.repairMarkers(folders); err != nil {
		return nil, nil, err
	}
	if m.cfg.LeaveMetadataDirs {
		folders = append(folders, m.findMetadataDirs(folders)...)
	}
	if err := checkFolders(folders); err != nil {
		return nil, nil, err // or a folder that is named twice would look like one of another process
	}
	locked = m.survey.lock(folders, m.cfg.Keys)
	for _, f := range folders {
		if errors.Is(f.err, errInUse) {
			return nil, locked, f.err
		}
	}
	return folders, locked, nil
}

// checkLateFolders refuses to create, join or restore a cluster, or to add a disk, while a folder does not respond,
// unless its disk is declared lost. It may hold a cluster, or the newest machine record.
func (m *Machine) checkLateFolders(p plan) error {
	if !p.record.Cluster.IsZero() && m.cfg.Restore.From == "" && len(p.fresh) == 0 {
		return nil
	}
	for _, path := range m.survey.late {
		if e := p.record.formerDisk(path); e == nil || find(p.record.Lost, e.ID) == nil && !slices.Contains(m.cfg.Lost, e.ID) {
			return refuse("a new disk, a new cluster and a restore need all folders, and %s does not respond; repair its disk, or leave it out", path)
		}
	}
	return nil
}
