package store

import (
	"errors"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/directio"
)

// maxDirectWrites bounds the direct writes of one disk, each of which has a copy of its block in memory. Others wait.
const maxDirectWrites = 4

// writeBlock writes a block file. prefix is what precedes the frames. If the file is large, and nobody is likely to read
// it soon, most of it bypasses the page cache.
func (t *tmpFile) writeBlock(prefix []byte, p encodedBlock) error {
	d, size := t.disk, len(prefix)+len(p.stored)
	t.warm = p.warm
	file, canBypass := t.file.(directio.File)
	if !canBypass || !t.sync || p.needsBodyBack {
		return t.write(prefix, p.stored)
	}
	limits := d.directLimitsOf(file)
	if limits.Unit == 0 || size < limits.MinSize {
		return t.write(prefix, p.stored)
	}
	// from and to are the offsets in the file between which it has only whole units of frames.
	from, to := (len(prefix)+limits.Unit-1)/limits.Unit*limits.Unit, size/limits.Unit*limits.Unit
	if from >= to || p.warm && d.fresh.spend(int64(size)) {
		return t.write(prefix, p.stored)
	}
	d.directWrites <- struct{}{}
	defer func() { <-d.directWrites }()
	// The file is written in three parts. Preallocation keeps them together on the disk.
	err := t.file.Allocate(int64(size))
	if errors.Is(err, errors.ErrUnsupported) {
		d.directLimits.Store(&directio.Limits{})
		return t.write(prefix, p.stored)
	}
	if err != nil {
		return d.wrapWriteError("allocate", err)
	}
	head, middle, tail := p.stored[:from-len(prefix)], p.stored[from-len(prefix):to-len(prefix)], p.stored[to-len(prefix):]
	// The header stays cached for version updates and block listings, and the tail is no whole unit.
	if err := t.writeAt(0, prefix, head); err != nil {
		return err
	}
	if err := t.writeAt(int64(to), tail); err != nil {
		return err
	}
	// If the two ends waited for the sync, a hard disk would have to seek to each of them.
	t.file.BeginWriting()
	t.warm = false
	return t.writeDirect(file, int64(from), middle)
}

// writeDirect writes part past the page cache. If the system refuses, the disk uses the page cache from now on, unless
// memory was short.
func (t *tmpFile) writeDirect(file directio.File, offset int64, part []byte) error {
	d := t.disk
	buffer, err := directio.Copy(part)
	if err == nil {
		err = file.WriteDirect(buffer, offset)
	}
	switch {
	case durable.IsNoMemory(err):
		return t.writeAt(offset, part)
	case errors.Is(err, directio.ErrRefused):
		d.log.Debug("blocks are written through the page cache", "path", d.path, "err", err)
		d.directLimits.Store(&directio.Limits{})
		return t.writeAt(offset, part)
	case err != nil:
		return d.wrapWriteError("write", err)
	}
	d.writtenDirectly.Add(uint64(len(part)))
	return nil
}

// directLimitsOf asks only the first file of the disk for its limits, because that may be a request to a file server.
func (d *disk) directLimitsOf(file directio.File) directio.Limits {
	if d.directLimits.Load() == nil {
		d.directLimits.CompareAndSwap(nil, new(file.DirectLimits()))
	}
	return *d.directLimits.Load()
}
