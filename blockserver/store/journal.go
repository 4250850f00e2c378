package store

import (
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/protocol"
)

// The journal is a write-ahead log that makes small changes durable. All changes that wait are written to it together,
// with one write and one sync. Then each change is applied to the block's own file, without a sync, so reading, listing
// and scrubbing do not need the journal. Because the journal has a change first, it also shows after a crash how many
// files there are, and their highest version.
//
// The journal has two files, called halves, that are used alternately. When one is full, the committer continues in the
// other. Meanwhile, one sync of the file system makes all changed block files durable, and ashlar-acks records the
// first batch that is still needed. Then the full half can be used again. After a crash, replay reapplies the changes
// of the needed batches.
//
// Some file systems, such as ZFS and btrfs, are not known to report every failed write when they are synced as a whole.
// There, each change is synced in the block's own file, and the journal has no content. It only spares a start after a
// crash from opening every file, which takes a full hard disk a day.

const (
	// DefaultJournal bounds each of a disk's two journal files, in bytes. Crash recovery reads both into memory.
	DefaultJournal = 32 << 20
	// journalShare limits each of the two journal files to 1/journalShare of the disk.
	journalShare = 256
	// journalBegin is the initial size of each of the two journal files. A full batch of version updates and deletes
	// fits into it, so these work on a full disk, where the file cannot grow.
	journalBegin = 32 << 10
	// journalWithoutContent bounds each of the two files of such a journal. Its checkpoints sync no block files, so they
	// can be frequent, which keeps a replay short.
	journalWithoutContent = 256 << 10
	// leastFreeForJournal is the free space that a file system which copies on write needs to overwrite a journal.
	leastFreeForJournal = 4 * journalWithoutContent
	// journalStep bounds how much a journal file grows at a time.
	journalStep = 1 << 20
	// maxJournaled is the size of the largest block file that is written to the journal. For
	// a larger one, writing the bytes twice costs more than a sync of its own.
	maxJournaled = 320 << 10
	// maxBatch bounds the entries of a batch, in bytes. A busy disk holds a copy of that many in memory.
	maxBatch = 2 << 20
	// maxChanges bounds the entries in each of the two journal files. Crash recovery replays them, and each may take a
	// hard disk several milliseconds.
	maxChanges = 1 << 15
)

type journal struct {
	disk  *disk
	limit int64
	// syncsFiles means that each change is synced in the block's file, and no entry has content.
	syncsFiles bool
	// Only the group commit goroutine uses the fields below. halves are the two journal files, and at is the index of
	// the active one.
	halves [2]half
	at     int
	// next is the number of the next batch.
	next uint64
	// cleared is closed when the inactive journal file has been checkpointed and can be reused.
	cleared chan struct{}
}

// half is one of the journal's two files.
type half struct {
	file durable.File
	// size is the length of the file. The whole file is written in advance, so that appending a batch changes no file
	// system metadata. used is the length of the part with batches that recovery still needs.
	size, used int64
	// changes is the number of entries in the used part of this journal file.
	changes int
	// behind is true if this journal file has changes that are not yet durable in the block files.
	behind bool
	// making counts the changes in this journal file that are not yet applied to the block files.
	making sync.WaitGroup
}

func journalName(half int) string { return dirData + "/ashlar-journal-" + strconv.Itoa(half) }

// openJournal opens or creates the two journal files. Any batches in them must have been replayed already. It returns
// nil if the disk has to work without a journal: the disk is too small or full.
func openJournal(d *disk, limit int64, next uint64) (*journal, error) {
	syncsFiles := !d.fs.SyncAllTells()
	if syncsFiles {
		limit = min(limit, journalWithoutContent)
	}
	space, err := d.space()
	if err != nil {
		return nil, err
	}
	limit = min(limit, int64(min(space.Total/journalShare, 1<<40))) / batchAlign * batchAlign
	if limit < journalBegin {
		return nil, nil
	}
	j := &journal{disk: d, limit: limit, syncsFiles: syncsFiles, next: next, cleared: make(chan struct{})}
	close(j.cleared)
	for i := range j.halves {
		if err := j.halves[i].openFile(d, journalName(i)); err != nil {
			err = errors.Join(err, j.close())
			if durable.IsFull(err) {
				d.log.Warn("no space for a journal: small blocks are stored more slowly until the next start", "path", d.path, "err", err)
				return nil, nil
			}
			return nil, err
		}
	}
	// On FUSE, macOS and FreeBSD, a sync of the whole file system does not make the new names durable.
	if syncsFiles {
		if err := d.syncDir(dirData); err != nil {
			return nil, errors.Join(err, j.close())
		}
	}
	return j, nil
}

// openFile opens or creates this journal file. The caller must sync the directory entry of a new file.
func (h *half) openFile(d *disk, name string) error {
	file, err := d.fs.OpenUpdate(name)
	if durable.IsAbsent(err) {
		file, err = d.fs.Create(name)
	}
	if err != nil {
		return d.wrapError("open "+name, err)
	}
	h.file = file
	if h.size, err = file.Size(); err != nil {
		return d.wrapError("stat "+name, err)
	}
	if h.size = h.size / batchAlign * batchAlign; h.size >= journalBegin {
		return nil
	}
	// A crash cut off the file's creation, so it has no batches.
	h.size = 0
	if err := h.addZeros(journalBegin); err != nil {
		return errors.Join(d.wrapError("write "+name, err), d.removeTmp(name))
	}
	return nil
}

// zeros is never written to, so it takes no memory.
var zeros [journalStep]byte

// addZeros extends this journal file with the given number of zero bytes, at most journalStep.
func (h *half) addZeros(more int64) error {
	if err := h.file.Allocate(h.size + more); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if _, err := h.file.WriteAt(zeros[:more], h.size); err != nil {
		return err
	}
	h.size += more
	return nil
}

// makesDurable reports whether a change in the journal needs no sync of the block's file. j may be nil.
func (j *journal) makesDurable() bool { return j != nil && !j.syncsFiles }

// acceptsEntry reports whether the journal takes a change with its content.
func (j *journal) acceptsEntry(e *entry) bool {
	return j.makesDurable() && e.size() <= min(maxJournaled, j.limit/2)
}

// mayLackSpace reports whether a write to the journal could fail the disk, because its file system is completely full
// and may copy on write.
func (j *journal) mayLackSpace() bool {
	if !j.syncsFiles {
		return false
	}
	space, err := j.disk.space()
	return err == nil && space.Free < leastFreeForJournal
}

// maxEntriesSize returns the limit for the entries of one batch, in bytes.
func (j *journal) maxEntriesSize() int64 { return min(maxBatch, j.limit/2) }

// makeRoom makes space for a batch with the entries of these jobs, and returns the jobs. If
// the disk is full, it may refuse the jobs that store blocks, and returns only the others.
func (j *journal) makeRoom(jobs []*job) ([]*job, error) {
	for {
		var entries int64
		for _, job := range jobs {
			entries += job.change.size()
		}
		need := batchSize(entries)
		full, err := j.growHalf(need)
		if err != nil {
			return jobs, err
		}
		h := &j.halves[j.at]
		switch {
		case h.used+need <= h.size && h.changes < maxChanges:
			return jobs, nil
		case h.used > 0:
			if err := j.switchHalf(); err != nil {
				return jobs, err
			}
		case full == nil:
			return jobs, protocol.Errorf(protocol.Internal, "a batch of %d bytes is too large for a journal of %d", need, j.limit)
		default:
			jobs = refuseBlocks(jobs, full)
		}
	}
}

// growHalf extends the active journal file if the next batch needs the space and the size limit allows it. If the disk
// has no space, the result full is a Full error.
func (j *journal) growHalf(need int64) (full, err error) {
	h := &j.halves[j.at]
	for h.used+need > h.size && h.size < j.limit {
		more := min(h.size, journalStep, j.limit-h.size)
		err := h.addZeros(more)
		if durable.IsFull(err) {
			return j.disk.wrapError("lengthen "+journalName(j.at), err), nil
		}
		if err != nil {
			return nil, j.disk.markFailed("lengthen "+journalName(j.at), err)
		}
	}
	return nil, nil
}

// refuseBlocks responds to the jobs that store blocks with err and returns the others.
func refuseBlocks(jobs []*job, err error) (left []*job) {
	for _, job := range jobs {
		if job.change.event != stored {
			left = append(left, job)
			continue
		}
		job.err = err
		close(job.done)
	}
	return left
}

// switchHalf waits until the inactive journal file can be reused, and makes it the active one. In the background, it
// checkpoints the previous file by making its changes durable in the block files.
func (j *journal) switchHalf() error {
	<-j.cleared
	if err := j.disk.checkUsable(); err != nil {
		return err
	}
	old, before := &j.halves[j.at], j.disk.countsBefore(j.next)
	j.at = 1 - j.at
	j.halves[j.at].used, j.halves[j.at].changes, j.halves[j.at].behind = 0, 0, false
	cleared := make(chan struct{})
	j.cleared = cleared
	go func() {
		defer close(cleared)
		old.making.Wait()
		// Errors need no handling here: they mark the disk as failed, which the next commit detects.
		if j.disk.checkUsable() == nil && old.syncChangedFiles(j.disk) == nil {
			_ = j.disk.acks.writeSlot(before, false)
		}
	}()
	return nil
}

// syncChangedFiles makes all changes recorded in this journal file durable in the block files.
func (h *half) syncChangedFiles(d *disk) error {
	if !h.behind {
		return nil
	}
	return d.syncAllFiles()
}

// syncAllFiles makes every file durable that was changed until now. After an error the disk
// has failed, and the next start repeats the changes from the journal.
func (d *disk) syncAllFiles() error {
	if err := d.fs.SyncAll(); err != nil {
		return d.markFailed("sync the file system", err)
	}
	// On XFS, syncfs does not flush the device's write cache if the XFS log has nothing to write. Syncing a file does.
	if err := d.acks.sync(); err != nil {
		return d.markFailed("sync "+nameAcks, err)
	}
	return nil
}

// appendBatch writes and syncs one batch with the changes of the jobs. The batch also persists count, the disk's new
// total of acknowledged writes.
func (j *journal) appendBatch(jobs []*job, count uint64) error {
	h, name := &j.halves[j.at], journalName(j.at)
	t := batch{number: j.next, offset: h.used, highest: j.disk.acks.highestSeen(), acks: count, disk: j.disk.id()}
	for _, job := range jobs {
		if job.change.event != nothing {
			e := job.change
			e.hash = j.disk.names.Encrypt(e.hash)
			t.entries = append(t.entries, e)
			if j.makesDurable() && !job.change.event.isSynced() {
				h.behind = true
			}
		}
	}
	size := int(batchSize(t.entriesSize()))
	buf := buffers.Get(size)
	defer buffers.Put(buf)
	buf.Data = t.encode(slices.Grow(buf.Data, size))
	if _, err := h.file.WriteAt(buf.Data, h.used); err != nil {
		return j.disk.markFailed("write "+name, err)
	}
	if err := h.file.Datasync(); err != nil {
		return j.disk.markFailed("sync "+name, err)
	}
	h.used += int64(size)
	j.next++
	for _, job := range jobs {
		if job.change.event != nothing {
			h.changes++
			h.making.Add(1)
			job.making = &h.making
		}
	}
	j.disk.acks.noteDurableCount(count)
	return nil
}

// syncChangedFiles makes all changes in the journal durable in the block files, so that no
// batch is needed any more. The committer must have stopped, and no operation may run.
func (j *journal) syncChangedFiles() error {
	<-j.cleared
	if err := j.disk.checkUsable(); err != nil {
		return err
	}
	return j.halves[j.at].syncChangedFiles(j.disk)
}

// erase overwrites both journal files with zeros. No batch may be needed any more.
func (j *journal) erase() error {
	for i := range j.halves {
		h := &j.halves[i]
		for at := int64(0); at < h.size; at += journalStep {
			if _, err := h.file.WriteAt(zeros[:min(journalStep, h.size-at)], at); err != nil {
				return j.disk.wrapError("erase "+journalName(i), err)
			}
		}
		if err := h.file.Datasync(); err != nil {
			return j.disk.wrapError("sync "+journalName(i), err)
		}
	}
	return nil
}

// close waits for a running checkpoint, and closes both journal files.
func (j *journal) close() error {
	<-j.cleared
	var errs []error
	for i := range j.halves {
		if file := j.halves[i].file; file != nil {
			errs = append(errs, file.Close())
		}
	}
	return errors.Join(errs...)
}

// makeChange makes a change durable in the journal, and then calls inFiles, which applies it to the block's file. The
// returned job has already completed. If acknowledge is true, the disk's count of acknowledged writes is incremented.
// The disk must have a journal. After an error the block is unchanged, or the disk has failed.
func (d *disk) makeChange(change entry, acknowledge bool, inFiles func() error) (*job, error) {
	j := d.committer.submit(change, acknowledge)
	if <-j.done; j.err != nil {
		return nil, j.err
	}
	err := inFiles()
	if err == nil || change.event == touched {
		j.making.Done()
		return j, err
	}
	// The journal has a change that was not applied. Until it has a compensating entry as well, the counts are wrong,
	// and a replay would apply the change.
	d.miscounted.Add(1)
	j.making.Done()
	if _, failed := d.makeChange(change.opposite(), false, func() error { return nil }); failed != nil {
		return nil, errors.Join(err, failed)
	}
	d.miscounted.Add(-1)
	return nil, err
}
