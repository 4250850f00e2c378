package store_test

import (
	"errors"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/protocol"
)

// fill writes a file outside of the store, so that this many bytes stay free.
func fill(t *testing.T, disk *crashfs.FS, free uint64) {
	t.Helper()
	space, err := disk.Space()
	if err == nil {
		err = durable.WriteFile(disk, "filler", make([]byte, space.Free-free))
	}
	if err == nil {
		err = disk.SyncDir(".")
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestReplayOnAFullDiskWritesInPlace: a process is killed on a full disk. All files are there, so
// the replay needs no space, and a power cut after it loses nothing.
func TestReplayOnAFullDiskWritesInPlace(t *testing.T) {
	disk := crashfs.New(crashfs.Config{Capacity: 16 << 20})
	s := openSmall(t, disk)
	storeAll(t, s, 5)
	fill(t, disk, 100)
	disk = disk.Restart()
	_ = s.Close()
	s = openSmall(t, disk)
	disk = disk.Crash(0)
	_ = s.Close()
	s = openSmall(t, disk)
	defer s.Close()
	expectAll(t, s, 5)
}

// TestFullDiskOfFormat1Opens: on a full disk that never had a journal, the marker is overwritten
// in place. If the marker's file has an unusual layout, the disk is refused and not changed.
func TestFullDiskOfFormat1Opens(t *testing.T) {
	for _, space := range []string{"", " "} {
		disk := crashfs.New(crashfs.Config{Capacity: 16 << 20})
		s := openSmall(t, disk)
		if _, err := putBlock(s, storetest.Random(0, 500), 1); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		old := "{\n  \"format\":" + space + " 1,"
		content := []byte(old + string(readMarker(t, disk)[len("{\n  \"format\": 2,"):]))
		if err := durable.ReplaceFile(disk, "data/ashlar-disk.json", "tmp/marker", content); err != nil {
			t.Fatal(err)
		}
		fill(t, disk, 100)
		s, err := tryOpenSmall(disk)
		if space != "" {
			if got := readMarker(t, disk); protocol.KindOf(err) != protocol.Full || string(got) != string(content) {
				t.Errorf("with a marker of another form: %v, then it is %s", err, got)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		disk = disk.Crash(0)
		_ = s.Close()
		content[len(old)-2] = '2'
		if got := readMarker(t, disk); string(got) != string(content) {
			t.Errorf("the marker is %s", got)
		}
		s = openSmall(t, disk)
		expectAll(t, s, 1)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func readMarker(t *testing.T, disk durable.FS) []byte {
	t.Helper()
	content, err := durable.ReadFile(disk, "data/ashlar-disk.json", 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// strictRoom is a disk that records each file that was written without allocating its space
// first, and without a sync.
type strictRoom struct {
	durable.FS
	// refuses: the file system cannot take the space first.
	refuses bool
	mu      sync.Mutex
	without map[string]bool
}

type strictFile struct {
	durable.File
	disk *strictRoom
	name string
	room int64
}

func (d *strictRoom) Create(name string) (durable.File, error) {
	file, err := d.FS.Create(name)
	return &strictFile{File: file, disk: d, name: name}, err
}

func (d *strictRoom) note(name string, without bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.without[name] = without; !without {
		delete(d.without, name)
	}
}

func (f *strictFile) Allocate(size int64) error {
	if f.disk.refuses {
		return errors.ErrUnsupported
	}
	f.room = max(f.room, size)
	return f.File.Allocate(size)
}

func (f *strictFile) WriteAt(b []byte, off int64) (int, error) {
	if off+int64(len(b)) > f.room {
		f.disk.note(f.name, true)
	}
	return f.File.WriteAt(b, off)
}

func (f *strictFile) Sync() error {
	f.disk.note(f.name, false)
	return f.File.Sync()
}

// TestUnsyncedFilesHaveTheirRoom: the space of a file is allocated before its bytes are written,
// if the file is not synced. Where the file system cannot allocate, the file is synced. Both
// are true in a replay as well.
func TestUnsyncedFilesHaveTheirRoom(t *testing.T) {
	for _, refuses := range []bool{false, true} {
		disk := crashfs.New(crashfs.Config{})
		if err := openSmall(t, disk).Close(); err != nil { // the journal's files are there
			t.Fatal(err)
		}
		for range 2 {
			strict := &strictRoom{FS: disk, refuses: refuses, without: map[string]bool{}}
			s, err := tryOpenSmall(strict)
			if err != nil {
				t.Fatal(err)
			}
			storeAll(t, s, 5)
			if len(strict.without) > 0 {
				t.Errorf("refuses %v: no space was taken for %v", refuses, strict.without)
			}
			disk = disk.Crash(0)
			_ = s.Close()
		}
	}
}
