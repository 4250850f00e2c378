package store

import (
	"context"
	"math"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/protocol"
)

// recover prepares the files that the last process has left, so that the store can rely on
// them. isTarget means that blocks may move to this disk from another one.
func (d *disk) recover(limit int64, isTarget bool) (err error) {
	if d.acks, err = openAcks(d); err != nil {
		return err
	}
	if err := d.removeTmpFiles(); err != nil {
		return err
	}
	slot := d.acks.slot
	d.blocks.Store(int64(slot.blocks))
	d.used.Store(int64(slot.bytes))
	next, counted := max(slot.batch, 1), true
	if !slot.clean {
		if next, counted, err = d.replay(next); err != nil {
			return err
		}
		counted = counted && slot.counted
	}
	if d.journal, err = openJournal(d, limit, next); err != nil {
		return err
	}
	if err := d.syncAllFiles(); err != nil {
		return err
	}
	if err := d.loadQuarantine(); err != nil {
		return err
	}
	if err := d.loadDrain(); err != nil {
		return err
	}
	if !counted {
		if err := d.recountBlocks(); err != nil {
			return err
		}
	}
	if isTarget {
		// The metaservers do not learn of moves, and ignore the loss of a disk that has registered with a count of zero.
		d.acks.noteDurableCount(1)
	}
	// The journal's existing batches are no longer needed.
	if err := d.acks.writeSlot(d.countsBefore(next), false); err != nil {
		return err
	}
	d.committer = newCommitter(d)
	return nil
}

// removeTmpFiles removes the files that were never renamed to their final names.
func (d *disk) removeTmpFiles() error {
	entries, err := d.fs.ReadDir(dirTmp)
	if err != nil {
		return d.wrapError("list "+dirTmp, err)
	}
	for _, e := range entries {
		if e.Type.IsDir() || systemfile.Is(e.Name) {
			continue // another program has made it
		}
		if err := d.fs.Remove(dirTmp + "/" + e.Name); err != nil {
			return d.wrapError("sweep "+dirTmp, err)
		}
	}
	return nil
}

// filesAtOnce returns how many goroutines should work on this many files. Most of the time they
// wait for the disk, which is faster with several requests.
func filesAtOnce(files int) int {
	const many = 1000
	if files < many {
		return 1
	}
	return 16
}

// recountBlocks counts the block files, and raises the highest version seen to the highest one in them.
func (d *disk) recountBlocks() error {
	d.log.Info("the disk's files are counted, because it had no journal or a damaged one; that can take long", "path", d.path, "blocks", d.acks.slot.blocks)
	d.blocks.Store(0)
	d.used.Store(0)
	all, ctx := errgroup.WithContext(context.Background())
	all.SetLimit(filesAtOnce(int(min(d.acks.slot.blocks, math.MaxInt))))
	for _, top := range topDigits() {
		all.Go(func() error {
			if ctx.Err() != nil {
				return nil // another folder could not be read
			}
			return d.countFiles(top)
		})
	}
	return all.Wait()
}

// countFiles counts the block files in one folder of the first level.
func (d *disk) countFiles(top string) error {
	leaves, err := d.fs.ReadDir(dirData + "/" + top)
	if err != nil {
		return d.wrapError("list "+dirData+"/"+top, err)
	}
	for _, leaf := range leaves {
		if _, ok := parseLeafEntry(leaf); !ok {
			continue
		}
		hashes, err := d.listLeafHashes(top+leaf.Name, byName)
		if err != nil {
			return err
		}
		for _, h := range hashes {
			d.countFile(h)
		}
	}
	return nil
}

func (d *disk) countFile(h protocol.Hash) {
	d.blocks.Add(1)
	file, head, err := d.openBlock(h, false)
	if err == nil {
		_ = file.Close()
		d.used.Add(head.FileSize())
		d.acks.raiseHighestSeen(head.Version())
		return
	}
	// The block is checked again, and moved to quarantine, when it is used.
	d.log.Warn("block file is unreadable", "path", d.path, "hash", h.String(), "err", err)
	if entry, err := d.fs.Stat(d.blockName(h)); err == nil {
		d.used.Add(entry.Size)
	}
}
