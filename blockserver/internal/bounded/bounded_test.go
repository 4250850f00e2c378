package bounded

import (
	"bytes"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/directio"
)

const timeout = 20 * time.Second

// stalling is a real folder whose reads and syncs wait while it is stalled.
type stalling struct {
	durable.FS
	resume    chan struct{}
	isStalled atomic.Bool
	// written gets the bytes of each direct write.
	written chan string
}

func (s *stalling) wait() {
	if s.isStalled.Load() {
		<-s.resume
	}
}

func (s *stalling) SyncAll() error {
	s.wait()
	return nil
}

func (s *stalling) Open(name string) (durable.File, error) {
	f, err := s.FS.Open(name)
	return stallingFile{f, s}, err
}

type stallingFile struct {
	durable.File
	disk *stalling
}

func (f stallingFile) ReadAt(p []byte, at int64) (int, error) {
	f.disk.wait()
	return f.File.ReadAt(p, at)
}

func (f stallingFile) DirectLimits() directio.Limits { return directio.Limits{Unit: directio.PageSize} }

func (f stallingFile) WriteDirect(b *directio.Buffer, _ int64) error {
	defer b.Release()
	f.disk.wait()
	f.disk.written <- string(b.Data)
	return nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func openStalling(t *testing.T, doesProbeHang bool) (*FS, *stalling) {
	disk := &stalling{FS: must(durable.OpenReal(t.TempDir())), resume: make(chan struct{}), written: make(chan string)}
	probe := func(durable.FS) {
		if doesProbeHang {
			disk.wait()
		}
	}
	return must(Open(func() (durable.FS, error) { return disk, nil }, probe)), disk
}

func TestFilesOfAllSizesReadBack(t *testing.T) {
	f, _ := openStalling(t, false)
	defer f.Close()
	for _, size := range []int{0, 1, smallSize, smallSize + 1, pieceSize, 2*pieceSize + 7} {
		content := make([]byte, size)
		for i := range content {
			content[i] = byte(i % 251)
		}
		if err := durable.ReplaceFile(f, "file", "tmp", content); err != nil {
			t.Fatal(err)
		}
		file, got := must(f.Open("file")), make([]byte, size+1)
		if n, err := file.ReadAt(got, 0); !errors.Is(err, io.EOF) || !bytes.Equal(got[:n], content) {
			t.Errorf("%d bytes: read %d, %v", size, n, err)
		}
		_ = file.Close()
	}
}

func TestHungDiskKeepsItsLockAndNoBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, disk := openStalling(t, true)
		if err := durable.WriteFile(f, "file", []byte("late")); err != nil {
			t.Fatal(err)
		}
		lock, file := must(f.Lock("lock")), must(f.Open("file"))
		disk.isStalled.Store(true)

		began, buffer := time.Now(), []byte("mine")
		if _, err := file.ReadAt(buffer, 0); !durable.IsIO(err) || durable.IsUnreadable(err) || time.Since(began) > timeout*5/4 {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		if _, err := f.Stat("file"); !errors.Is(err, ErrHung) {
			t.Errorf("a later call returns %v", err)
		}
		_ = lock.Close()
		time.Sleep(time.Hour)
		if _, err := disk.Lock("lock"); !durable.IsLocked(err) || !f.IsStuck() {
			t.Errorf("while a call is left behind, the lock gives %v", err)
		}

		close(disk.resume)
		time.Sleep(timeout)
		if _, err := disk.Lock("lock"); err != nil || f.IsStuck() || string(buffer) != "mine" {
			t.Errorf("afterwards, the lock gives %v, and the buffer has %q", err, buffer)
		}
	})
}

func TestHungDirectWriteKeepsItsOwnBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, disk := openStalling(t, true)
		if err := durable.WriteFile(f, "file"); err != nil {
			t.Fatal(err)
		}
		file, buffer := must(f.Open("file")), []byte("first")
		disk.isStalled.Store(true)
		if err := file.(directio.File).WriteDirect(must(directio.Copy(buffer)), 0); !errors.Is(err, ErrHung) {
			t.Errorf("the write returns %v", err)
		}
		copy(buffer, "other")
		must(directio.Copy(buffer)) // This would reuse a buffer that was released too early.
		close(disk.resume)
		if got := <-disk.written; got != "first" {
			t.Errorf("the late write has %q", got)
		}
	})
}

func TestBusyDiskDoesNotCountAsHung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, disk := openStalling(t, false)
		disk.isStalled.Store(true)
		time.AfterFunc(time.Hour+time.Second, func() { close(disk.resume) })
		if err := f.SyncAll(); err != nil {
			t.Error(err)
		}
	})
}
