package disks

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/text/namelist"
)

const (
	// SurveyTimeout is how long a start waits for a folder before it tries to continue without it.
	SurveyTimeout = 10 * time.Second
	// BriefTimeout bounds how long a brief set, such as that of `ashlar doctor`, may keep its disks.
	BriefTimeout = 8 * time.Second
	// lateCheckEvery is the pause between two looks at the folders that a start waits for.
	lateCheckEvery = time.Second
	// lateLogEvery is the pause between two log lines about them.
	lateLogEvery = 30 * time.Second
)

// Survey inspects and locks the folders of the command line, in parallel. A folder that does not respond gets an error,
// like one that cannot be read. It never counts as empty. One goroutine at a time may use a survey.
type Survey struct {
	limit  time.Duration
	guards map[string]*hung.Guard
	// late has the paths that have not responded in time.
	late []string
}

// NewSurvey returns a survey that waits up to limit for each folder.
func NewSurvey(limit time.Duration) *Survey {
	return &Survey{limit: limit, guards: map[string]*hung.Guard{}}
}

// visit replaces each folder by the result of look.
func (s *Survey) visit(folders []Folder, look func(Folder) Folder) {
	var looking sync.WaitGroup
	for i, f := range folders {
		if s.guards[f.Path] == nil {
			s.guards[f.Path] = &hung.Guard{}
		}
		guard := s.guards[f.Path]
		looking.Go(func() {
			seen, err := hung.Call(guard, s.limit, func() (Folder, error) { return look(f), nil })
			if err != nil {
				seen = Folder{Path: f.Path, Err: NewHungError(f.Path)}
			}
			seen.Capacity, seen.MetadataOnly = f.Capacity, f.MetadataOnly
			folders[i] = seen
		})
	}
	looking.Wait()
	for _, f := range folders {
		if IsHung(f.Err) {
			s.late = namelist.Merge(s.late, []string{f.Path})
		}
	}
}

// inspect looks at the folders, and changes nothing.
func (s *Survey) inspect(folders []Folder) {
	s.visit(folders, func(f Folder) Folder { return Inspect(f.Path) })
}

// lock locks the folders that have a marker, and inspects them again. The caller must release the disks that it does
// not use.
func (s *Survey) lock(folders []Folder, keys atrest.Keys, isBrief bool) map[string]*Disk {
	locked := map[string]*Disk{}
	for _, f := range folders {
		if f.Marker != nil {
			locked[f.Path] = &Disk{ID: f.Marker.Disk, Path: f.Path, Capacity: f.Capacity, MetadataOnly: f.MetadataOnly, isBrief: isBrief}
		}
	}
	s.visit(folders, func(f Folder) Folder {
		if d := locked[f.Path]; d != nil {
			return d.open(keys)
		}
		return f
	})
	return locked
}

// open locks the disk and unwraps its key. It returns the folder as it is then: until the lock, another process may
// have changed it.
func (d *Disk) open(keys atrest.Keys) Folder {
	err := d.acquire()
	if err != nil {
		return Folder{Path: d.Path, Err: err}
	}
	// The page cache may serve all reads of a disk that hangs. An error is left to the disk's roles.
	_ = durablefile.SyncDir(d.Path)
	f := Inspect(d.Path)
	if f.Marker == nil {
		return f
	}
	// A wrong key stops the machine, unless the disk is declared lost. Damaged key files disable only their own disk.
	err = d.openKey(f.Marker, keys)
	if errors.Is(err, atrest.ErrLocked) {
		d.whyLocked = err
	} else if err != nil {
		f.Marker, f.Err = nil, err
	}
	return f
}

// AwaitLate waits until a folder that was late responds. why is the reason that the machine cannot start without it.
func (s *Survey) AwaitLate(log *slog.Logger, why error) {
	began := time.Now()
	tick := time.NewTicker(lateCheckEvery)
	defer tick.Stop()
	responds := func(path string) bool { return s.guards[path].Busy() == 0 }
	var logged time.Time
	for !slices.ContainsFunc(s.late, responds) {
		if time.Since(logged) > lateLogEvery {
			logged = time.Now()
			log.Error("the start waits for disks that do not respond", "folders", s.late, "reason", why)
		}
		<-tick.C
	}
	// Otherwise a disk that is always slow would never be in time.
	s.limit += min(time.Since(began), s.limit)
	s.late = nil
}

// HasLate reports whether a folder has not responded in time.
func (s *Survey) HasLate() bool { return len(s.late) > 0 }
