package store_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// delayedDisk does one read or sync at a time.
type delayedDisk struct {
	durable.FS
	head               chan struct{}
	read, sync, probes atomic.Int64
}

func (d *delayedDisk) wait(delay *atomic.Int64) {
	d.head <- struct{}{}
	time.Sleep(time.Duration(delay.Load()))
	<-d.head
}

func (d *delayedDisk) Open(name string) (durable.File, error) {
	d.wait(&d.read)
	return d.FS.Open(name)
}

func (d *delayedDisk) ReadPastCache(name string, limit int64, buf []byte) ([]byte, error) {
	d.probes.Add(1)
	d.wait(&d.read)
	return d.FS.ReadPastCache(name, limit, buf)
}

func (d *delayedDisk) Create(name string) (durable.File, error) {
	f, err := d.FS.Create(name)
	return delayedFile{f, d}, err
}

func (d *delayedDisk) OpenUpdate(name string) (durable.File, error) {
	f, err := d.FS.OpenUpdate(name)
	return delayedFile{f, d}, err
}

type delayedFile struct {
	durable.File
	disk *delayedDisk
}

func (f delayedFile) Datasync() error {
	f.disk.wait(&f.disk.sync)
	return f.File.Datasync()
}

func TestSlowDiskIsToldFromABusyOne(t *testing.T) {
	const seek, late = 10 * time.Millisecond, 800 * time.Millisecond
	for _, c := range []struct {
		name       string
		read, sync time.Duration
		users      int
		lasts      time.Duration
		isSlow     bool
	}{
		{"slow reads", late, seek, 1, time.Minute, true},
		{"slow syncs", seek, late, 1, time.Minute, true},
		{"hangs", 2 * time.Minute, seek, 1, time.Minute, true},
		{"long queue", seek, seek, 64, 20 * time.Second, false},
		{"spins up", 15 * time.Second, seek, 1, 14 * time.Second, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := &delayedDisk{FS: crashfs.New(crashfs.Config{}), head: make(chan struct{}, 1)}
				cfg := configWith(atrest.Keys{}, nil, crashfs.New(crashfs.Config{}))
				cfg.Dirs[0].FS = disk
				s, err := openRegistered(cfg)
				noError(t, err)
				defer s.Close()
				var watcher, users sync.WaitGroup
				defer watcher.Wait()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				watcher.Go(func() { s.WatchLatency(ctx, 0) })

				disk.read.Store(int64(c.read))
				disk.sync.Store(int64(c.sync))
				end := time.Now().Add(c.lasts)
				for user := range c.users {
					users.Go(func() {
						for i := 0; time.Now().Before(end); i++ {
							if user > 0 {
								_, _ = s.Stat(protocol.Hash{})
							} else if _, err := putBlock(s, fmt.Append(nil, i), 1); err != nil {
								t.Error(err)
							}
							time.Sleep(100 * time.Millisecond)
						}
					})
				}
				time.Sleep(c.lasts / 2)
				blocks := s.Disk(0).Blocks
				time.Sleep(c.lasts / 2)
				if got := s.Disk(0); (got.Slow > 0) != c.isSlow || disk.probes.Load() == 0 || c.isSlow && got.Blocks != blocks {
					t.Errorf("after %d probes the delay is %v, and the disk has got %d more blocks", disk.probes.Load(), got.Slow, got.Blocks-blocks)
				}

				disk.read.Store(int64(seek))
				disk.sync.Store(int64(seek))
				users.Wait()
				time.Sleep(time.Minute)
				probes := disk.probes.Load()
				if time.Sleep(time.Hour); s.Disk(0).Slow != 0 || disk.probes.Load() != probes {
					t.Errorf("well and idle: the delay is %v, after %d more probes", s.Disk(0).Slow, disk.probes.Load()-probes)
				}
			})
		})
	}
}
