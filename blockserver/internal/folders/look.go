package folders

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/internal/bounded"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/protocol"
)

// folder is one data folder of the configuration.
type folder struct {
	dir store.Dir
	// path is absolute.
	path string
	// mounts describes the mounts at the folder and above it. When they change, the fields below begin anew.
	mounts string
	guard  *hung.Guard
	// pause is the time from the last try of this folder to nextTry.
	pause    time.Duration
	nextTry  time.Time
	wasEmpty bool

	// Set.mu guards these two. fs is what the store has opened last, and why says why the folder is not used.
	fs  durable.FS
	why string
}

// followMounts forgets what is known about the disk that was mounted before. A call to it may never return.
func (s *Set) followMounts(f *folder) {
	mounts := mount.DescribeAbove(f.path, mount.Now)
	if f.mounts != "" && f.mounts != mounts {
		f.guard, f.pause, f.nextTry, f.wasEmpty = new(hung.Guard), 0, time.Time{}, false
		s.setFS(f, nil)
	}
	f.mounts = mounts
}

// isStuck reports whether the store that had the folder has left calls behind, and so still has its lock.
func (s *Set) isStuck(f *folder) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	opened, isBounded := f.fs.(*bounded.FS)
	return isBounded && opened.IsStuck()
}

// sight is what one look at a folder shows.
type sight struct {
	err error
	// disk is zero unless the folder has a disk. record is that disk's.
	disk   protocol.ID
	record record
	// isEmpty is also set if the folder does not exist, or has the remains of an interrupted formatting.
	isEmpty bool
	// absentMount is the mount point of the disk that belongs here, if that is not mounted.
	absentMount string
}

func (s sight) hasDisk() bool { return !s.disk.IsZero() }

func (s sight) hangs() bool { return errors.Is(s.err, hung.ErrNoResponse) }

func (s sight) explainEmpty(f *folder) error {
	if s.absentMount != "" {
		return fmt.Errorf("%s is empty or absent: no disk is mounted at %s", f.path, s.absentMount)
	}
	return fmt.Errorf("%s is empty or absent: not mounted?", f.path)
}

// lookAt looks at the folders in parallel, and does not wait for one that hangs.
func (s *Set) lookAt(folders []*folder) []sight {
	sights := make([]sight, len(folders))
	var looking sync.WaitGroup
	for i, f := range folders {
		former := s.findEntry(func(e entry) bool { return e.Path == f.path }).Place
		looking.Go(func() {
			seen, err := hung.Call(f.guard, diskwatch.HungAfter, func() (sight, error) { return look(f.path, former) })
			if err != nil {
				seen.err = fmt.Errorf("%s: %w", f.path, err)
			}
			sights[i] = seen
		})
	}
	looking.Wait()
	return sights
}

func look(path string, former mount.Place) (seen sight, err error) {
	disk, err := durable.OpenReal(path)
	if err == nil {
		defer disk.Close()
		seen.disk, err = store.ReadDiskID(disk)
	}
	if err == nil {
		seen.record = readRecord(disk)
		return seen, nil
	}
	if !durable.IsAbsent(err) {
		return seen, err
	}
	entries, _ := systemfile.ReadDirWithout(path) // the store looks again before it formats
	seen.isEmpty = !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !slices.Contains(storeFolders, e.Name()) })
	seen.absentMount, err = mount.FindAbsent(path, former)
	return seen, err
}

// storeFolders are what the formatting of a disk creates first.
var storeFolders = []string{"data", "tmp", "quarantine"}

func (f *folder) checkWritable() error {
	err := f.guard.Do(diskwatch.HungAfter, func() error { return joining.ProbeWrite(f.path) })
	if err == nil || durable.IsFull(err) { // a full disk serves reads and deletes
		return nil
	}
	return fmt.Errorf("%s does not work: %w", f.path, err)
}
