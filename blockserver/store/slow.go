package store

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/ashlar/ashlar/internal/disk/diskwatch"
)

// maxProbed is the size of the largest file that a measurement reads.
const maxProbed = 9 << 20

// WatchLatency keeps DiskState.Slow of a disk up to date, until ctx is done.
func (s *Store) WatchLatency(ctx context.Context, disk int) {
	d := s.disks[disk]
	whileUsable := func(use func()) {
		if d.checkUsable() == nil && s.beginOperation(ctx) == nil {
			defer s.endOperation()
			use()
		}
	}
	d.watcher.Watch(ctx, diskwatch.Gauge{
		Read: func() (took time.Duration) {
			whileUsable(func() {
				name := d.drawFile()
				begun := time.Now()
				_, _ = d.fs.ReadPastCache(name, maxProbed, nil)
				took = time.Since(begun)
			})
			return took
		},
		Sync: func() { whileUsable(func() { _ = d.syncAcks(ctx) }) },
		Changed: func(delay time.Duration) {
			if delay > 0 {
				d.log.Warn("disk is slow", "path", d.path, "took", delay)
			} else if d.checkUsable() == nil {
				d.log.Info("disk is no longer slow", "path", d.path)
			}
		},
	})
}

// drawFile picks a random block file for a latency probe, because the drive's own cache would serve a file that is read
// repeatedly. If it hits an empty folder, it falls back to the disk's identity file.
func (d *disk) drawFile() string {
	name := dirData + "/" + leafDigits(uint16(rand.Uint32()))[:2]
	for range 2 {
		entries, _ := d.fs.ReadDir(name)
		if len(entries) == 0 {
			return nameMarker
		}
		name += "/" + entries[rand.IntN(len(entries))].Name
	}
	if file, err := d.fs.Stat(name); err != nil || file.Size > maxProbed {
		return nameMarker
	}
	return name
}
