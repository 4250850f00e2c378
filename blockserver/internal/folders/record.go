package folders

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/disk/mount"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// recordFile has one record as JSON. It may be missing or out of date, because it decides
	// nothing about blocks: the markers of the store say which disks the node has.
	recordFile, recordTemp = "data/ashlar-folders.json", "tmp/folders"
	// maxRecord bounds that file, in bytes.
	maxRecord = 1 << 20
)

// record says where the disks of a node were last seen. The one with the highest revision counts.
type record struct {
	Revision uint64  `json:"revision"`
	Disks    []entry `json:"disks"`
}

type entry struct {
	Disk  protocol.ID `json:"disk"`
	Path  string      `json:"path"`
	Place mount.Place `json:"mount"`
	// IsForgotten means that a new disk may take this one's place.
	IsForgotten bool `json:"forgotten,omitempty"`
}

// readRecord returns the zero value if the file cannot be read.
func readRecord(disk durable.FS) (r record) {
	content, _ := durable.ReadFile(disk, recordFile, maxRecord)
	if json.Unmarshal(content, &r) != nil {
		return record{}
	}
	return r
}

// adoptNewestRecord also completes the sights of empty folders, which were taken without a record.
func (s *Set) adoptNewestRecord(sights []sight) {
	for _, seen := range sights {
		s.mu.Lock()
		if seen.record.Revision > s.record.Revision {
			s.record = seen.record
		}
		s.mu.Unlock()
	}
	for i, seen := range sights {
		if seen.isEmpty {
			sights[i] = s.lookAt(s.folders[i : i+1])[0]
		}
	}
}

// findEntry returns the zero value if there is none.
func (s *Set) findEntry(matches func(entry) bool) entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := slices.IndexFunc(s.record.Disks, matches); at >= 0 {
		return s.record.Disks[at]
	}
	return entry{}
}

func (s *Set) isVacant(f *folder) bool {
	return s.findEntry(func(e entry) bool { return e.Path == f.path }).IsForgotten
}

// hasHadDisk keeps the folder of a removed disk from being made again.
func (s *Set) hasHadDisk(f *folder) bool {
	return !s.findEntry(func(e entry) bool { return e.Path == f.path }).Disk.IsZero()
}

func (s *Set) isForgotten(disk protocol.ID) bool {
	return s.findEntry(func(e entry) bool { return e.Disk == disk }).IsForgotten
}

// DescribeMissing returns the folder that had a missing disk, and what is wrong with it. Either is "" if it is unknown,
// or s is nil.
func (s *Set) DescribeMissing(disk protocol.ID) (path, why string) {
	if s == nil {
		return "", ""
	}
	path = s.findEntry(func(e entry) bool { return e.Disk == disk }).Path
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.folders {
		if f.path == path || path == "" && why == "" {
			why = f.why
		}
	}
	return path, why
}

// NoteOpened records where the disks of a store are that has just opened.
func (s *Set) NoteOpened(open *store.Store) {
	// A request that has outlived its store would close the disk at its next failure, without the check for last copies.
	s.mu.Lock()
	s.closing = nil
	s.mu.Unlock()
	var present []entry
	for _, d := range open.Disks() {
		f := s.findFolder(d.Path)
		f.mounts = mount.DescribeAbove(f.path, mount.Now)
		s.mu.Lock()
		f.why = ""
		s.mu.Unlock()
		place, err := hung.Call(f.guard, diskwatch.HungAfter, func() (mount.Place, error) { return mount.PlaceOf(f.path) })
		if err == nil {
			present = append(present, entry{Disk: d.ID, Path: f.path, Place: place})
		}
	}
	isObsolete := func(e entry) bool {
		isReplaced := slices.ContainsFunc(present, func(now entry) bool { return now.Disk == e.Disk || now.Path == e.Path })
		isMissing := slices.ContainsFunc(open.MissingDisks(), func(d store.MissingDisk) bool { return d.ID == e.Disk })
		isConfigured := slices.ContainsFunc(s.folders, func(f *folder) bool { return f.path == e.Path })
		return isReplaced || !isMissing && !isConfigured
	}
	s.changeRecord(open, func(old []entry) []entry { return append(present, slices.DeleteFunc(old, isObsolete)...) })
}

// NoteForgotten lets a new disk take the place of one that the store has forgotten.
func (s *Set) NoteForgotten(open *store.Store, disk protocol.ID) {
	s.changeRecord(open, func(entries []entry) []entry {
		for i := range entries {
			entries[i].IsForgotten = entries[i].IsForgotten || entries[i].Disk == disk
		}
		return entries
	})
}

// changeRecord writes the changed record to each working disk that has another one.
func (s *Set) changeRecord(open *store.Store, change func([]entry) []entry) {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	if changed := change(slices.Clone(s.record.Disks)); !slices.Equal(changed, s.record.Disks) {
		s.record = record{Revision: s.record.Revision + 1, Disks: changed}
	}
	content, _ := json.Marshal(s.record) // its types cannot fail
	s.mu.Unlock()
	for _, d := range open.Disks() {
		s.mu.Lock()
		disk := s.findFolder(d.Path).fs
		s.mu.Unlock()
		if d.Failure != nil || disk == nil {
			continue
		}
		if old, _ := durable.ReadFile(disk, recordFile, maxRecord); bytes.Equal(old, content) {
			continue
		}
		if err := durable.ReplaceFile(disk, recordFile, recordTemp, content); err != nil {
			s.cfg.Logger.Warn("a disk has not taken the list of the node's folders; the next start tries again", "folder", d.Path, "error", err)
		}
	}
}
