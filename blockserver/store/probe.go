package store

import (
	"context"

	"github.com/ashlar/ashlar/blockserver/durable"
)

// Probe checks whether a disk has failed, and marks it so, without spinning up an idle disk. It reopens a file that is
// already open: that needs no device I/O, and fails if the file system has shut down or become read-only, or if the
// folder was emptied. If the device has returned an error since the last Probe, it also tests a write, by rewriting the
// disk's acknowledgement count.
func (s *Store) Probe(ctx context.Context, disk int) error {
	if err := s.beginOperation(ctx); err != nil {
		return err
	}
	defer s.endOperation()
	d := s.disks[disk]
	if err := d.checkUsable(); err != nil {
		return err
	}
	file, err := d.fs.OpenUpdate(nameAcks)
	if err == nil {
		err = file.Close()
	}
	if durable.IsAbsent(err) { // Its open files would go on taking writes that no restart finds.
		return d.markFailed("its files were deleted", err)
	}
	if err != nil {
		err = d.wrapError("open "+nameAcks, err)
	}
	if !d.doubted.Swap(false) {
		return err
	}
	return d.syncAcks(ctx)
}

// syncAcks rewrites the disk's acknowledgement count, which tests a write.
func (d *disk) syncAcks(ctx context.Context) error {
	j, err := d.committer.submitWithContext(ctx, false)
	if err != nil {
		return err
	}
	_, err = j.wait(ctx)
	return err
}
