package store

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/pacing/memlimit"
	"github.com/ashlar/ashlar/protocol"
)

// skipped is the gap that a journal replay leaves in the batch sequence numbers. It exceeds the number of batches that
// fit into a journal. So an old batch that was unreadable during the replay, but becomes readable later, never has the
// number of a new batch.
const skipped = 1 << 32

// replays bounds the disks of the process that have their journal in memory.
var replays = sync.OnceValue(func() *semaphore.Weighted { return semaphore.NewWeighted(memlimit.Current().Replays()) })

// replay repeats the changes in the journal, from batch first on, after a crash. It writes
// every file again, even one that can be read: after a failed write, its bytes may be only in
// memory. The caller then syncs the file system before it uses the journal again. Until then,
// another crash does no harm. If the file system does not report every failed write when it
// is synced, for example because the disk was moved to another system, replay syncs each file
// by itself. It returns the number of the next batch. counted is false if the disk's files must be
// counted, because a batch is missing or may be.
func (d *disk) replay(first uint64) (next uint64, counted bool, err error) {
	_ = replays().Acquire(context.Background(), 1)
	defer replays().Release(1)
	batches, whole, err := d.readJournal(first)
	if err != nil || len(batches) == 0 {
		return first + skipped, whole, err
	}
	counted = d.countBatches(batches, first) && whole
	blocks := map[protocol.Hash]changes{}
	for _, t := range batches {
		for _, e := range t.entries {
			e.hash = d.names.Decrypt(e.hash)
			d.countChange(&e)
			blocks[e.hash] = blocks[e.hash].add(e)
		}
	}
	// The removals come first, because they make space for the blocks.
	hashes := slices.SortedFunc(maps.Keys(blocks), protocol.Hash.Compare)
	for _, removals := range []bool{true, false} {
		var changes []entry
		for _, h := range hashes {
			if c := blocks[h]; (c.removal.event != nothing) == removals {
				changes = append(changes, c.last())
			}
		}
		if err := d.redoChanges(changes); err != nil {
			return 0, false, err
		}
	}
	d.log.Info("journal replayed", "path", d.path, "batches", len(batches), "blocks", len(blocks))
	return batches[len(batches)-1].number + skipped, counted, nil
}

// redoChanges reapplies changes of different blocks.
func (d *disk) redoChanges(changes []entry) error {
	sync := !d.fs.SyncAllTells()
	all, ctx := errgroup.WithContext(context.Background())
	all.SetLimit(filesAtOnce(len(changes)))
	for _, e := range changes {
		if ctx.Err() != nil {
			break
		}
		all.Go(func() error {
			if err := d.redoChange(e, sync); err != nil {
				return d.explainReplay(e.hash, err)
			}
			return nil
		})
	}
	return all.Wait()
}

func (d *disk) explainReplay(h protocol.Hash, err error) error {
	if !durable.IsFull(err) {
		return err
	}
	return protocol.Errorf(protocol.Disk,
		"%s is too full to replay its journal, such as block %s; nothing is lost: free some space on its file system, outside of the blockserver's folder, and start again: %w", d.path, h, err)
}

// readJournal returns the good batches whose number is at least first, in order. whole is false if a
// part of the journal cannot be read.
func (d *disk) readJournal(first uint64) (batches []batch, whole bool, err error) {
	whole = true
	for half := range 2 {
		content, all, err := d.readHalf(journalName(half))
		if err != nil {
			return nil, false, err
		}
		batches, whole = append(batches, scanJournal(content, d.id(), first)...), whole && all
	}
	slices.SortFunc(batches, func(a, b batch) int { return cmp.Compare(a.number, b.number) })
	return batches, whole, nil
}

// readHalf reads one of the two journal files. Unreadable parts are returned as zeros, in which case whole is false.
func (d *disk) readHalf(name string) (content []byte, whole bool, err error) {
	file, err := d.fs.Open(name)
	if durable.IsAbsent(err) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, d.wrapError("open "+name, err)
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return nil, false, d.wrapError("stat "+name, err)
	}
	content = make([]byte, size)
	if _, err := file.ReadAt(content, 0); err == nil || errors.Is(err, io.EOF) {
		return content, true, nil
	}
	whole = true
	for at := 0; at < len(content); at += batchAlign {
		part := content[at:min(at+batchAlign, len(content))]
		if _, err := file.ReadAt(part, int64(at)); err != nil && !errors.Is(err, io.EOF) {
			if !durable.IsUnreadable(err) {
				return nil, false, d.wrapError("read "+name, err)
			}
			clear(part)
			whole = false
		}
	}
	return content, whole, nil
}

// countBatches restores the disk's count of acknowledged writes from the journal batches. A gap in the batch numbers
// means that data was lost. The count then stops at the gap, and the result is false. The leader, which has seen a
// higher count for this disk, notices the rollback and has all copies on the node verified.
func (d *disk) countBatches(batches []batch, first uint64) bool {
	a := d.acks
	for i, t := range batches {
		a.raiseHighestSeen(t.highest)
		if t.number == first+uint64(i) {
			a.count = t.acks
			continue
		}
		d.log.Error("the journal is damaged; the node's copies will be verified",
			"path", d.path, "missing batch", first+uint64(i), "last", batches[len(batches)-1].number)
		for _, later := range batches[i:] {
			a.raiseHighestSeen(later.highest)
		}
		return false
	}
	return true
}

// changes are the merged journal entries of one block that replay has to reapply.
type changes struct {
	// file is the journal entry that created or changed the block's file, and removal is a later entry that removed it.
	// Either may be empty (event == nothing).
	file, removal entry
}

// add returns c merged with a later journal entry of the same block.
func (c changes) add(later entry) changes {
	switch later.event {
	case deleted, setAside:
		c.removal = later
		return c
	case kept:
		return changes{file: c.file}
	case touched:
		if c.file.event == stored {
			c.file.version = c.file.version.Max(later.version)
			return changes{file: c.file}
		}
	}
	return changes{file: later}
}

// last returns the change that decides what replay does.
func (c changes) last() entry {
	if c.removal.event != nothing {
		return c.removal
	}
	return c.file
}

// redoChange reapplies the change of e, whether or not the disk has it already. If sync is true, it makes the change
// durable.
func (d *disk) redoChange(e entry, sync bool) error {
	switch e.event {
	case stored:
		return d.storeAgain(e, sync)
	case touched:
		return d.touchAgain(e, sync)
	case deleted:
		return d.deleteAgain(e, sync)
	case setAside:
		if _, err := d.fs.Stat(d.blockName(e.hash)); durable.IsAbsent(err) {
			return nil
		}
		return d.quarantineInReplay(e)
	case settled:
		return d.checkSettled(e, sync)
	}
	return nil
}

func (d *disk) quarantineInReplay(e entry) error {
	if err := d.recordVersion(e.hash, e.version); err != nil {
		return err
	}
	return d.moveToQuarantine(e.hash, e.version)
}

// checkSettled replays the journal entry of a large block, whose file is synced separately. It corrects the disk's
// usage counters if the crash came before the file's directory entry was durable. In that case the block was never
// acknowledged, and an older file that was removed may have reappeared.
func (d *disk) checkSettled(e entry, sync bool) error {
	uncounted := entry{event: deleted, hash: e.hash, version: e.version, length: e.length}
	file, head, err := d.openBlock(e.hash, false)
	switch {
	case durable.IsAbsent(err):
		d.countChange(&uncounted)
		return nil
	case protocol.KindOf(err) == protocol.Corrupt:
		d.countChange(&uncounted)
		return d.quarantineInReplay(e)
	case isBadFile(err):
		return nil // a single read may fail by chance; the next one or the scrub decides
	case err != nil:
		return err
	}
	_ = file.Close()
	if !head.Version().Less(e.version) {
		return nil
	}
	d.countChange(&uncounted)
	return d.deleteAgain(uncounted, sync)
}

// storeAgain writes a block's file again, with a new directory entry: after a failed write, the disk may have neither
// the bytes nor the entry that the system still shows.
func (d *disk) storeAgain(e entry, sync bool) error {
	head, err := blockfile.ParseHeader(e.head)
	if err != nil {
		return err
	}
	head.RaiseVersion(e.version)
	// If a journal batch was lost, the existing file may have a higher version than the journal shows. Keep that
	// version, and leave such a file in place until the new file replaces it.
	newer := false
	if file, current, err := d.openBlock(e.hash, false); err == nil {
		_ = file.Close()
		newer = head.Version().Less(current.Version())
		head.RaiseVersion(current.Version())
	}
	tmp, header := d.newTmpName(), head.Encode()
	if newer || !d.reuseFile(tmp, e.hash, sync, header[:], e.head[blockfile.HeaderSize:]) {
		err := d.checkUsable()
		if err == nil {
			err = d.writeTmpFile(tmp, sync, header[:], e.head[blockfile.HeaderSize:])
		}
		if err != nil {
			return errors.Join(err, d.removeTmp(tmp))
		}
	}
	if err := d.makeLeaf(e.hash); err != nil {
		return errors.Join(err, d.removeTmp(tmp))
	}
	if err := d.nameBlockFile(tmp, e.hash); err != nil || !sync {
		return err
	}
	return d.syncNames(e.hash)
}

// reuseFile moves the current file of h to the name tmp and overwrites it. That is faster than a new
// file and needs no space on the disk. If the result is false, the caller has to write a new file, unless
// the disk has failed.
func (d *disk) reuseFile(tmp string, h protocol.Hash, sync bool, head, frames []byte) bool {
	if err := d.fs.Rename(d.blockName(h), tmp); err != nil {
		return false
	}
	err := d.overwriteFile(tmp, sync, head, frames)
	if err != nil {
		_ = d.fs.Remove(tmp)
	}
	return err == nil
}

func (d *disk) overwriteFile(name string, sync bool, head, frames []byte) error {
	file, err := d.fs.OpenUpdate(name)
	if err != nil {
		return err
	}
	defer file.Close()
	size := int64(len(head) + len(frames))
	if current, err := file.Size(); err != nil || current != size {
		return errors.Join(err, io.ErrShortWrite)
	}
	// After a crash, the file may have its length but no allocated space.
	if err := file.Allocate(size); err != nil {
		return err
	}
	if _, err := file.WriteAt(frames, int64(len(head))); err != nil {
		return err
	}
	if _, err := file.WriteAt(head, 0); err != nil || !sync {
		return err
	}
	if err := file.Sync(); err != nil {
		return d.markFailed("sync", err)
	}
	return nil
}

// touchAgain raises the version in a block's file again. The block's bytes are durable, but
// both version slots may have been written since the last sync, so both may be torn.
func (d *disk) touchAgain(e entry, sync bool) error {
	file, err := d.fs.OpenUpdate(d.blockName(e.hash))
	if durable.IsAbsent(err) {
		return nil // the crash interrupted a delete or a quarantine
	}
	if err != nil {
		return d.wrapError("open", err)
	}
	defer file.Close()
	var b [blockfile.HeaderSize]byte
	_, err = file.ReadAt(b[:], 0)
	if err != nil && !errors.Is(err, io.EOF) && !durable.IsUnreadable(err) {
		return d.wrapError("read", err)
	}
	head, err := blockfile.Repair(b[:], e.version)
	if err != nil {
		d.log.Warn("block file is unreadable", "path", d.path, "hash", e.hash.String(), "err", err)
		return nil // the next read or scrub moves it to quarantine
	}
	off, slot := head.RaiseVersion(e.version)
	if _, err := file.WriteAt(slot[:], off); err != nil {
		return d.wrapWriteError("write a version", err)
	}
	if sync {
		if err := file.Datasync(); err != nil {
			return d.markFailed("sync a version", err)
		}
	}
	return nil
}

// deleteAgain removes a block's file if it exists again after a crash. A file with a bad
// header was never durable, so it is removed as well.
func (d *disk) deleteAgain(e entry, sync bool) error {
	file, head, err := d.openBlock(e.hash, false)
	switch kind := protocol.KindOf(err); {
	case durable.IsAbsent(err) || kind == protocol.Unsupported:
		return nil
	case err != nil && !isBadFile(err):
		return err
	case err == nil:
		_ = file.Close()
		if !head.Version().Less(e.version) {
			return nil
		}
	}
	if err := d.fs.Remove(d.blockName(e.hash)); err != nil && !durable.IsAbsent(err) {
		return d.wrapWriteError("remove", err)
	}
	if sync {
		return d.syncDir(d.leafName(e.hash))
	}
	return nil
}
