package table_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/metaserver/table/tabletest"
	"github.com/ashlar/ashlar/protocol"
)

// newFailingFS returns a file system and a place to store an error. Once an error is stored
// there, all writes for which spoils returns true fail with it.
func newFailingFS(mem vfs.FS, spoils func(op errorfs.Op) bool) (vfs.FS, *atomic.Pointer[error]) {
	var with atomic.Pointer[error]
	return errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if err := with.Load(); err != nil && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && spoils(op) {
			return *err
		}
		return nil
	})), &with
}

// TestAFailedDiskEndsTheTableOnly checks what happens when files cannot be written. The
// process must continue, the table must stop answering, and the folder must look as after a
// crash.
func TestAFailedDiskEndsTheTableOnly(t *testing.T) {
	for name, spoils := range map[string]func(op errorfs.Op) bool{
		"log":        func(op errorfs.Op) bool { return strings.HasSuffix(op.Path, ".log") },
		"manifest":   func(op errorfs.Op) bool { return strings.Contains(op.Path, "MANIFEST") },
		"tables":     func(op errorfs.Op) bool { return strings.HasSuffix(op.Path, ".sst") },
		"everything": func(errorfs.Op) bool { return true },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mem := vfs.NewMem()
			fs, with := newFailingFS(mem, spoils)
			told := make(chan error, 10)
			p := openPebble(t, table.PebbleConfig{Dir: "db", Create: true, FS: fs, MemTableBytes: 64 << 10, OnFatal: func(err error) { told <- err }})
			write := func(i int) error {
				return p.Write([]state.Mutation{tabletest.Set(fmt.Sprintf("k%06d", i), strings.Repeat("v", 1000))})
			}
			for i := range 100 {
				if err := write(i); err != nil {
					t.Fatal(err)
				}
			}
			if err := p.Sync(); err != nil {
				t.Fatal(err)
			}
			broken := errors.New("input/output error")
			with.Store(&broken)
			last := 100
			for write(last) == nil {
				last++
			}
			if err := <-told; !errors.Is(err, broken) {
				t.Errorf("OnFatal was told %v", err)
			}
			if err := p.Close(); !errors.Is(err, broken) {
				t.Errorf("Close: %v", err)
			}
			with.Store(nil)
			p = openPebble(t, table.PebbleConfig{Dir: "db", FS: mem})
			n := 0
			if err := p.Scan(nil, nil, func(key, _ []byte) bool {
				n++
				return string(key) == fmt.Sprintf("k%06d", n-1)
			}); err != nil || n < 100 || n > last+1 {
				t.Errorf("%d rows of %d are there, %v", n, last, err)
			}
		})
	}
}

// The replica decides by the system's error whether it stops.
func TestAFailedReadKeepsTheSystemsError(t *testing.T) {
	var fails atomic.Bool
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if fails.Load() && op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") {
			return syscall.EIO
		}
		return nil
	}))
	p := openPebble(t, table.PebbleConfig{Dir: "db", Create: true, FS: fs})
	if err := errors.Join(p.Write([]state.Mutation{tabletest.Set("key", "value")}), p.Sync(), p.Close()); err != nil {
		t.Fatal(err)
	}
	// A start moves the row from the log into a table file. A read-only one reads nothing in the background.
	if err := openPebble(t, table.PebbleConfig{Dir: "db", FS: fs}).Close(); err != nil {
		t.Fatal(err)
	}
	v := openPebble(t, table.PebbleConfig{Dir: "db", FS: fs, ReadOnly: true}).View()
	defer v.Close()
	fails.Store(true)
	_, _, ofGet := v.Get([]byte("key"))
	for _, err := range []error{ofGet, v.Scan(nil, nil, func(_, _ []byte) bool { return true })} {
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("the read gives %v", err)
		}
	}
}

func untilTrue(ok func() bool) {
	for !ok() {
		time.Sleep(time.Millisecond)
	}
}

// TestNoRoomForTables checks that table files wait for space on a full disk, and that no
// row is lost.
func TestNoRoomForTables(t *testing.T) {
	var tries atomic.Int64
	fs, with := newFailingFS(vfs.NewMem(), func(op errorfs.Op) bool {
		table := strings.HasSuffix(op.Path, ".sst")
		if table {
			tries.Add(1)
		}
		return table
	})
	p := openPebble(t, table.PebbleConfig{Dir: "db", Create: true, FS: fs, MemTableBytes: 64 << 10, OnFatal: func(err error) { t.Error(err) }})
	full := error(syscall.ENOSPC)
	with.Store(&full)
	done := make(chan error, 1)
	go func() {
		for i := range 500 {
			if err := p.Write([]state.Mutation{tabletest.Set(fmt.Sprint(i), strings.Repeat("v", 1000))}); err != nil {
				done <- err
				return
			}
		}
		done <- p.Sync()
	}()
	untilTrue(func() bool { return tries.Load() > 1 })
	with.Store(nil)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if _, ok, err := p.Get([]byte("499")); !ok || err != nil {
		t.Errorf("the last row: %v, %v", ok, err)
	}
}

// TestOpenOnAFullDisk checks that opening fails and says why. Pebble alone would try for
// ever.
func TestOpenOnAFullDisk(t *testing.T) {
	mem := vfs.NewMem()
	p := openPebble(t, table.PebbleConfig{Dir: "db", Create: true, FS: mem})
	if err := errors.Join(p.Write([]state.Mutation{tabletest.Set("a", "1")}), p.Sync(), p.Close()); err != nil {
		t.Fatal(err)
	}
	for name, spoils := range map[string]func(op errorfs.Op) bool{
		"tables":     func(op errorfs.Op) bool { return strings.HasSuffix(op.Path, ".sst") },
		"everything": func(errorfs.Op) bool { return true },
	} {
		fs, with := newFailingFS(mem, spoils)
		full := error(syscall.ENOSPC)
		with.Store(&full)
		if p, err := table.OpenPebble(table.PebbleConfig{Key: folderKey, Dir: "db", FS: fs}); protocol.KindOf(err) != protocol.Full {
			t.Errorf("%s: %v, %v", name, p, err)
		}
	}
	p = openPebble(t, table.PebbleConfig{Dir: "db", FS: mem})
	if v, ok, err := p.Get([]byte("a")); string(v) != "1" || !ok || err != nil {
		t.Errorf("afterwards: %q, %v", v, err)
	}
}

// TestOpenWhileMergesFindNoRoom checks that a database opens even if there is no space to
// merge its table files.
func TestOpenWhileMergesFindNoRoom(t *testing.T) {
	mem := vfs.NewMem()
	fill := func(p *table.Pebble) error {
		for i := range 200 {
			if err := p.Write([]state.Mutation{tabletest.Set(fmt.Sprint(i), strings.Repeat("v", 1000))}); err != nil {
				return err
			}
		}
		return p.Sync()
	}
	// No merge finds space, so the next opening begins with one.
	merging := func() (*noMerges, table.PebbleConfig) {
		fs := &noMerges{FS: mem}
		return fs, table.PebbleConfig{Dir: "db", FS: fs, MemTableBytes: 64 << 10, OnFatal: func(err error) { t.Error(err) }}
	}
	fs, cfg := merging()
	cfg.Create = true
	p := openPebble(t, cfg)
	// That makes enough files for a merge, and too few for Pebble to hold up writes until one succeeds.
	if err := errors.Join(fill(p), fill(p)); err != nil {
		t.Fatal(err)
	}
	untilTrue(func() bool { return fs.tries.Load() > 0 })
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	fs, cfg = merging()
	p = openPebble(t, cfg)
	untilTrue(func() bool { return fs.tries.Load() > 0 })
	if _, ok, err := p.Get([]byte("199")); !ok || err != nil {
		t.Errorf("the last row: %v, %v", ok, err)
	}
}

// TestMergesLeaveRoom: merges wait while they would take the space that is kept free, and other writes go on.
func TestMergesLeaveRoom(t *testing.T) {
	mem := vfs.NewMem()
	mem.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 64 << 20, AvailBytes: 4 << 20})
	var merges, asked atomic.Int64
	var kept atomic.Uint64
	kept.Store(4 << 20)
	p := openPebble(t, table.PebbleConfig{
		Dir: "db", FS: watchedMerges{mem, &merges}, Create: true, MemTableBytes: 64 << 10, OnFatal: func(err error) { t.Error(err) },
		KeepFree: func(uint64) uint64 { asked.Add(1); return kept.Load() },
	})
	for i := range 400 {
		if err := p.Write([]state.Mutation{tabletest.Set(fmt.Sprint(i%200), strings.Repeat("v", 1000))}); err != nil {
			t.Fatal(err)
		}
	}
	if untilTrue(func() bool { return asked.Load()+merges.Load() > 1 }); merges.Load() > 0 {
		t.Fatal("a merge has written")
	}
	kept.Store(1 << 20)
	untilTrue(func() bool { return merges.Load() > 0 })
}

// watchedMerges counts the writes to merged table files.
type watchedMerges struct {
	vfs.FS
	writes *atomic.Int64
}

func (f watchedMerges) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return errorfs.Wrap(f.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if c == "pebble-compaction" && op.Kind == errorfs.OpFileWrite {
			f.writes.Add(1)
		}
		return nil
	})).Create(name, c)
}

// noMerges is a file system without space for merged table files.
type noMerges struct {
	vfs.FS
	tries atomic.Int64
}

func (f *noMerges) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == "pebble-compaction" {
		f.tries.Add(1)
		return nil, syscall.ENOSPC
	}
	return f.FS.Create(name, c)
}

// TestOnlyWritesAreRepeatedWithRoom: on a full disk, a write is repeated once there is room.
// A sync is not, because the second one would succeed although the bytes are lost.
func TestOnlyWritesAreRepeatedWithRoom(t *testing.T) {
	syncs := []errorfs.OpKind{errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo}
	for name, c := range map[string]struct {
		kinds []errorfs.OpKind
		tries int64
		want  error
	}{"write": {[]errorfs.OpKind{errorfs.OpFileWrite}, 2, nil}, "sync": {syncs, 1, syscall.ENOSPC}} {
		t.Run(name, func(t *testing.T) {
			var tries, rooms atomic.Int64
			fs, with := newFailingFS(vfs.NewMem(), func(op errorfs.Op) bool {
				return strings.HasSuffix(op.Path, ".log") && slices.Contains(c.kinds, op.Kind) && tries.Add(1) == 1
			})
			p := openPebble(t, table.PebbleConfig{Dir: "db", Create: true, FS: fs, MakeRoom: func() bool { rooms.Add(1); return true }})
			full := error(syscall.ENOSPC)
			with.Store(&full)
			if err := p.Sync(); !errors.Is(err, c.want) || tries.Load() != c.tries || rooms.Load() != 1 {
				t.Errorf("%v after %d tries and %d calls of MakeRoom; want %v after %d and 1", err, tries.Load(), rooms.Load(), c.want, c.tries)
			}
			if err := p.Close(); !errors.Is(err, c.want) || c.want != nil && tries.Load() != 1 {
				t.Errorf("Close: %v after %d tries", err, tries.Load())
			}
		})
	}
}

func TestCreationSyncsItsFolderOnce(t *testing.T) {
	mem := vfs.NewCrashableMem()
	var syncs atomic.Int64
	counting := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync && op.Path == "db" {
			syncs.Add(1)
		}
		return nil
	}))
	p := openPebble(t, table.PebbleConfig{Dir: "db", FS: counting, Create: true})
	if n := syncs.Load(); n != 1 {
		t.Errorf("the folder was synced %d times", n)
	}
	tabletest.Write(t, p, tabletest.Set("a", "1"))
	if err := p.Sync(); err != nil {
		t.Fatal(err)
	}
	after := openPebble(t, table.PebbleConfig{Dir: "db", FS: mem.CrashClone(vfs.CrashCloneCfg{})})
	if rows := tabletest.Rows(t, after, "", ""); len(rows) != 1 {
		t.Errorf("a power cut has left the rows %q", rows)
	}
}
