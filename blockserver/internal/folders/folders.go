// Package folders decides on which of its data folders a blockserver runs. A store has a fixed set of disks. So when a
// disk arrives, returns or has to be closed, the blockserver opens its store again, with the checks and the recovery of
// any start. A [Set] says when, and with which folders.
//
// Each disk has a record of where the node's disks were last mounted (record.go). It names the folder of a missing disk,
// and tells a new disk from the empty mount point of a forgotten one.
//
// Invariants, by name:
//   - No new disk by guess: a running node formats a folder only if an operator has forgotten its disk, and a file
//     system is mounted where that one was. It needs one of its own disks for that, or it would become another node.
//   - One bad folder stops no other: if the store does not open with a disk that has just arrived, it opens without it.
//   - Rare reopenings: a disk must take a write before it is tried, and the pause between two tries doubles.
package folders

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/internal/bounded"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// lookEvery is the pause between two looks at the folders that do not work.
	lookEvery = time.Second
	// firstPause and lastPause bound the pause between two tries of one mounted disk.
	firstPause, lastPause = 10 * time.Second, time.Hour
)

// Config has the settings of a Set.
type Config struct {
	Dirs []store.Dir
	// Format is store.Config.Format for the first opening.
	Format bool
	// RootKey must not be stored on a new disk. It may be nil.
	RootKey *atrest.RootKey
	Logger  *slog.Logger
}

// Choice has the folders for one try to open the store.
type Choice struct {
	Dirs   []store.Dir
	Format bool
}

// Set has the data folders of a blockserver. DescribeMissing, RequestClose and NoteForgotten may be called at any time,
// and the other methods one at a time.
type Set struct {
	cfg     Config
	folders []*folder
	// saving orders the writes of the record.
	saving sync.Mutex

	// mu guards these fields, and the fields of each folder that say so.
	mu     sync.Mutex
	record record
	// closing are the failed disks that an operator wants to forget.
	closing []protocol.ID
}

// New returns the set of cfg.Dirs. It touches no disk.
func New(cfg Config) *Set {
	s := &Set{cfg: cfg}
	for _, dir := range cfg.Dirs {
		path, _ := filepath.Abs(dir.Path) // without a working directory, the store fails too
		s.folders = append(s.folders, &folder{dir: dir, path: path, guard: new(hung.Guard)})
	}
	return s
}

// ChooseAtStart returns the choices for the first opening, the best one first. It waits for a disk that hangs only while
// no other folder has a disk of the node.
func (s *Set) ChooseAtStart(ctx context.Context) ([]Choice, error) {
	sights := s.lookAt(s.folders)
	for !slices.ContainsFunc(sights, sight.hasDisk) && slices.ContainsFunc(sights, sight.hangs) {
		s.cfg.Logger.Warn("waits for a data folder that does not respond", "folder", s.folders[slices.IndexFunc(sights, sight.hangs)].path)
		if !sleep.For(ctx, firstPause) {
			return nil, protocol.Errorf(protocol.Canceled, "gave up: %w", ctx.Err())
		}
		sights = s.lookAt(s.folders)
	}
	s.adoptNewestRecord(sights)
	hasDisk := slices.ContainsFunc(sights, sight.hasDisk)
	var usable, formatted, replacements []*folder
	var refused error
	for i, f := range s.folders {
		seen := sights[i]
		why := s.refuseAtStart(f, seen, hasDisk)
		switch {
		case why != nil:
			refused = errors.Join(refused, why)
			s.leaveOut(f, why)
		case seen.hasDisk():
			usable, formatted = append(usable, f), append(formatted, f)
		case hasDisk && !s.cfg.Format && s.isVacant(f):
			replacements = append(replacements, f)
		default:
			usable = append(usable, f)
		}
	}
	if len(usable) == 0 {
		return nil, protocol.Errorf(protocol.Disk, "%w", refused)
	}
	plain := Choice{Dirs: s.listDirs(usable), Format: s.cfg.Format}
	if len(replacements) == 0 {
		return []Choice{plain}, nil
	}
	return []Choice{{Dirs: s.listDirs(formatted, replacements), Format: true}, plain}, nil
}

// refuseAtStart returns why the store must not get the folder. The store judges the others.
func (s *Set) refuseAtStart(f *folder, seen sight, hasOtherDisk bool) error {
	isDamaged := protocol.KindOf(seen.err) == protocol.Corrupt
	switch {
	case seen.hangs(), isDamaged && hasOtherDisk:
		return seen.err
	case seen.hasDisk() && s.isForgotten(seen.disk):
		// It is used again if it works. Otherwise it would have to be forgotten again.
		return f.checkWritable()
	case seen.hasDisk(), s.cfg.Format:
		return nil
	case hasOtherDisk && s.isVacant(f):
		return s.checkReplacement(f, seen)
	case seen.absentMount != "", hasOtherDisk && seen.isEmpty && s.hasHadDisk(f):
		return seen.explainEmpty(f)
	}
	return nil
}

// checkReplacement returns nil if the folder of a forgotten disk has a new one.
func (s *Set) checkReplacement(f *folder, seen sight) error {
	switch {
	case seen.err != nil:
		return seen.err
	case seen.absentMount != "":
		return seen.explainEmpty(f)
	case !seen.isEmpty:
		return fmt.Errorf("%s is not empty; mount an empty disk in the place of the forgotten one", f.path)
	}
	return f.guard.Do(diskwatch.HungAfter, func() error { return errors.Join(joining.ProbeWrite(f.path), s.cfg.RootKey.CheckApart(f.path)) })
}

// listDirs returns the folders of the groups, in the order of the configuration.
func (s *Set) listDirs(groups ...[]*folder) (dirs []store.Dir) {
	chosen := slices.Concat(groups...)
	for _, f := range s.folders {
		if slices.Contains(chosen, f) {
			dirs = append(dirs, f.dir)
		}
	}
	return dirs
}

// leaveOut records why a folder is not used, and logs each new reason.
func (s *Set) leaveOut(f *folder, why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if text := protocol.AsError(why).Detail; text != f.why {
		f.why = text
		s.cfg.Logger.Warn("a data folder is not used", "folder", f.path, "reason", text)
	}
}

// Open is for store.Config.OpenFolder. Only a node with several disks pays for bounded calls.
func (s *Set) Open(path string) (durable.FS, error) {
	open := func() (durable.FS, error) { return durable.OpenReal(path) }
	f := s.findFolder(path)
	if len(s.folders) == 1 {
		opened, err := open()
		s.setFS(f, opened)
		return opened, err
	}
	probe := func(disk durable.FS) { _, _ = store.ReadDiskID(disk) }
	opened, err := bounded.Open(open, probe)
	if err != nil {
		return nil, err
	}
	s.setFS(f, opened)
	return opened, nil
}

func (s *Set) setFS(f *folder, opened durable.FS) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.fs = opened
}

func (s *Set) findFolder(path string) *folder {
	return s.folders[slices.IndexFunc(s.folders, func(f *folder) bool { return f.dir.Path == path })]
}

// RequestClose makes AwaitChange return a change that leaves out this failed disk.
func (s *Set) RequestClose(disk protocol.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.closing, disk) {
		s.closing = append(s.closing, disk)
	}
}

func (s *Set) takeCloseRequest(disk protocol.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	isRequested := slices.Contains(s.closing, disk)
	s.closing = slices.DeleteFunc(s.closing, func(id protocol.ID) bool { return id == disk })
	return isRequested
}

// Change has the folders with which the store is to be opened again.
type Change struct{ working, returned, replacements []*folder }

// AwaitChange returns as soon as another opening is due, or nil when ctx is done. mayClose reports whether the cluster
// can do without reading from a failed disk.
func (s *Set) AwaitChange(ctx context.Context, open *store.Store, mayClose func(context.Context, protocol.ID) bool) *Change {
	for sleep.ToTick(ctx, lookEvery) {
		var working []*folder
		var failed []protocol.ID
		hasRemoved := false
		for _, d := range open.Disks() {
			hasRemoved = hasRemoved || d.IsRemoved
			if d.Failure == nil {
				working = append(working, s.findFolder(d.Path))
			} else {
				failed = append(failed, d.ID)
			}
		}
		awaited := slices.Clone(failed)
		for _, d := range open.MissingDisks() {
			awaited = append(awaited, d.ID)
		}
		returned, replacements := s.findArrivals(working, awaited)
		closes := slices.ContainsFunc(failed, func(id protocol.ID) bool { return s.takeCloseRequest(id) || mayClose(ctx, id) })
		// Each opening leaves out the failed disks. An empty disk is not worth their last copies.
		if len(failed) > 0 && !closes {
			for _, f := range replacements {
				s.leaveOut(f, fmt.Errorf("the new disk in %s waits, because the failed disk %s may still serve the last copy of a block; "+
					"`ashlar doctor` says what to do about that disk", f.path, failed[0]))
			}
			replacements = nil
		}
		// The store itself leaves out a removed disk, at its next opening.
		closesRemoved := hasRemoved && len(failed) == 0
		if len(returned)+len(replacements) == 0 && !closes && !closesRemoved {
			continue
		}
		for _, f := range slices.Concat(returned, replacements) {
			f.pause = min(max(2*f.pause, firstPause), lastPause)
			f.nextTry = time.Now().Add(f.pause)
		}
		change := &Change{working: working, returned: returned, replacements: replacements}
		if len(s.ChooseAgain(change)) > 0 {
			return change
		}
	}
	return nil
}

// findArrivals returns the folders that now have a usable one of the awaited disks, and those with a new disk in the
// place of a forgotten one.
func (s *Set) findArrivals(working []*folder, awaited []protocol.ID) (returned, replacements []*folder) {
	var idle []*folder
	for _, f := range s.folders {
		if !slices.Contains(working, f) && (len(awaited) > 0 || s.isVacant(f)) {
			s.followMounts(f)
			idle = append(idle, f)
		}
	}
	for i, seen := range s.lookAt(idle) {
		f, wasEmpty := idle[i], idle[i].wasEmpty
		f.wasEmpty = seen.isEmpty
		isAwaited := seen.hasDisk() && slices.Contains(awaited, seen.disk)
		if err := s.refuseArrival(f, seen, isAwaited); err != nil {
			s.leaveOut(f, err)
			continue
		}
		switch {
		case time.Now().Before(f.nextTry):
		case isAwaited:
			returned = append(returned, f)
		case wasEmpty: // the operator may still be deleting the files of the old disk
			replacements = append(replacements, f)
		}
	}
	return returned, replacements
}

func (s *Set) refuseArrival(f *folder, seen sight, isAwaited bool) error {
	switch {
	case seen.err != nil:
		return seen.err
	case s.isStuck(f):
		return fmt.Errorf("%s: %w", f.path, hung.ErrNoResponse)
	case isAwaited:
		return f.checkWritable()
	case s.isVacant(f):
		return s.checkReplacement(f, seen)
	case seen.hasDisk():
		return fmt.Errorf("%s has disk %s, which this node does not miss", f.path, seen.disk)
	}
	return seen.explainEmpty(f)
}

// ChooseAgain returns the choices for the next opening, or nil if no folder has a disk of the node. Call it after the
// store was closed. That takes a while, and a disk that is unmounted meanwhile leaves a folder that must not be formatted.
func (s *Set) ChooseAgain(change *Change) (choices []Choice) {
	// A disk goes on working after `umount -l`, but its folder is empty then.
	hasDisk := func(_ *folder, seen sight) bool { return seen.hasDisk() }
	isNewDisk := func(f *folder, seen sight) bool { return s.checkReplacement(f, seen) == nil }
	kept := s.selectFolders(change.working, hasDisk)
	returned := s.selectFolders(change.returned, hasDisk)
	replacements := s.selectFolders(change.replacements, isNewDisk)
	arrivals := slices.Concat(returned, replacements)
	if len(arrivals) > 0 && len(kept)+len(returned) > 0 {
		choices = append(choices, Choice{Dirs: s.listDirs(kept, arrivals), Format: len(replacements) > 0})
	}
	if len(kept) > 0 {
		choices = append(choices, Choice{Dirs: s.listDirs(kept)})
	}
	return choices
}

// selectFolders looks at the folders, and returns those that match.
func (s *Set) selectFolders(folders []*folder, matches func(*folder, sight) bool) (selected []*folder) {
	for i, seen := range s.lookAt(folders) {
		if matches(folders[i], seen) {
			selected = append(selected, folders[i])
		}
	}
	return selected
}
