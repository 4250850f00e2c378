package store

import (
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/directio"
	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

const (
	dirData       = "data"
	dirTmp        = "tmp"
	dirQuarantine = "quarantine"
	nameMarker    = dirData + "/ashlar-disk.json"
	nameAcks      = dirData + "/ashlar-acks"
	nameLock      = dirData + "/ashlar-lock"
	nameScrub     = dirData + "/ashlar-scrub.json"
	nameMarkerTmp = dirTmp + "/marker"
	nameScrubTmp  = dirTmp + "/scrub"
	nameAcksTmp   = dirTmp + "/acks"
)

// disk is one folder of blocks.
type disk struct {
	log    *slog.Logger
	path   string
	fs     durable.FS
	ownsFS bool
	// openFS opens fs; nil means durable.OpenReal.
	openFS   func(path string) (durable.FS, error)
	lock     io.Closer
	capacity uint64
	// share says how much of the file system belongs to this folder if capacity is 0.
	share share
	marks Marks
	// needsAllSpace and lendsReserve are from Config.
	needsAllSpace, lendsReserve func() bool
	// full is true from the time when the disk gets above its high watermark until it is below its low one. There is
	// one value for each purpose.
	full [purposes]atomic.Bool
	// crowded is true while the disk is short of inodes. It too has one value for each purpose.
	crowded [purposes]atomic.Bool
	// refusedAt is the time of the file system's last out-of-space error. It is nil if something was deleted since.
	refusedAt atomic.Pointer[time.Time]
	// tooLargeAt is when an ordered block last exceeded the limit of a disk that was well below it. A delete clears it.
	tooLargeAt atomic.Pointer[time.Time]
	number     atomic.Uint32
	acks       *acks
	committer  *committer
	// journal is nil on a disk that works without one.
	journal *journal
	fresh   fresh
	watcher *diskwatch.Watcher
	// directLimits is nil until the first large block is written. writtenDirectly counts bytes (direct.go).
	directLimits    atomic.Pointer[directio.Limits]
	writtenDirectly atomic.Uint64
	// directWrites has an element for each running direct write.
	directWrites chan struct{}

	// keys unlock the disk. folder and names are nil if it is unencrypted (encryption.go).
	keys   atrest.Keys
	folder *atrest.Folder
	names  *atrest.Names
	// foundLeaves caches which block directories exist on an encrypted disk (see listHiddenLeaves).
	foundLeaves atomic.Pointer[[Folders]bool]

	// doubted means that the device has returned an error since the last Probe.
	doubted atomic.Bool

	// failure is the error that made the disk fail. It never becomes nil again.
	failure atomic.Pointer[protocol.Error]
	// failed receives one value when the disk fails.
	failed chan<- struct{}
	// retired means that the disk has failed and the node is registered without it
	// (missing.go).
	retired atomic.Bool
	// drain is nil unless the disk is draining or drained (drain.go).
	drain atomic.Pointer[drain]
	// halfMoved has the blocks whose move to quarantine was interrupted by the failure of the disk.
	halfMoved sync.Map
	// marking serializes changes of the disk's identity file (the marker) once the store is open.
	marking sync.Mutex

	mu     sync.Mutex
	marker marker
	// quarantined has the bad copies in quarantine.
	quarantined map[protocol.Hash]badCopy
	// leaves has the state of each block directory, indexed by the first two bytes of the hashes in it.
	leaves [1 << 16]leaf

	// used is the total size of the block files, reserved the bytes reserved for writes in progress, and blocks the
	// number of files.
	used, reserved, blocks atomic.Int64
	// miscounted is the number of changes that were journaled and added to the usage counters, but could not be applied
	// to their block files, and of the deletes that bypassed the journal.
	miscounted atomic.Int64
	tmpNumber  atomic.Uint64
	// foundBad counts the copies that were moved to quarantine since Open.
	foundBad atomic.Uint64
}

// topName returns the directory of all hashes with the same first byte as h, leafName that
// of the same first two bytes, and blockName the file of h.
func (d *disk) topName(h protocol.Hash) string { return dirData + "/" + d.leafOf(h)[:2] }

func (d *disk) leafName(h protocol.Hash) string { return leafPath(d.leafOf(h)) }

func (d *disk) blockName(h protocol.Hash) string {
	return d.leafName(h) + "/" + d.names.Encrypt(h).String()
}

// leafOf returns the four digits of h's directory on this disk, and leafPath the path of such a directory.
func (d *disk) leafOf(h protocol.Hash) string { return leafDigits(d.names.Folder(leafNumber(h))) }

func leafPath(digits string) string { return dirData + "/" + digits[:2] + "/" + digits[2:] }

// leafNumber returns the number of h's directory.
func leafNumber(h protocol.Hash) uint16 { return binary.BigEndian.Uint16(h[:2]) }

func (d *disk) newTmpName() string {
	return dirTmp + "/" + strconv.FormatUint(d.tmpNumber.Add(1), 10)
}

// id returns the id of the disk; zero if it is not formatted yet.
func (d *disk) id() protocol.ID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.marker.Disk
}

func (d *disk) isFormatted() bool { return !d.id().IsZero() }

func (d *disk) cluster() protocol.ID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.marker.Cluster
}

func (d *disk) highestSeen() protocol.Version { return d.acks.highestSeen() }

// wrapError returns Full or Disk for the error of an operation that changed nothing, or
// whose change nobody relies on. A read error can mean one bad sector or a dead disk, so
// the disk is synced then. If the sync fails too, or the file system is read-only, the disk
// has failed. Otherwise the next Probe writes to it.
func (d *disk) wrapError(verb string, err error) error {
	if errors.Is(err, durable.ErrFolderSync) {
		return d.markFailed(verb, err)
	}
	if durable.IsFull(err) {
		now := time.Now()
		d.refusedAt.Store(&now)
		return protocol.Errorf(protocol.Full, "no space on %s: %s: %w", d.path, verb, err)
	}
	if durable.IsReadOnly(err) {
		return d.markFailed(verb, err)
	}
	if durable.IsIO(err) && d.acks != nil && d.checkUsable() == nil {
		d.doubted.Store(true)
		if dead := d.acks.sync(); dead != nil {
			return d.markFailed(verb, errors.Join(err, dead))
		}
	}
	return protocol.Errorf(protocol.Disk, "%s: %s: %w", d.path, verb, err)
}

// markFailed marks the disk as failed: it acknowledges no more writes until the blockserver restarts. It returns the
// failure as a Disk error.
func (d *disk) markFailed(verb string, err error) error {
	failure := protocol.Errorf(protocol.Disk, "%s failed and is not used until the blockserver opens it again: %s: %w", d.path, verb, err)
	if d.failure.CompareAndSwap(nil, failure) {
		d.watcher.SetFailed(true)
		d.log.Error("disk failed", "path", d.path, "verb", verb, "err", err)
		select {
		case d.failed <- struct{}{}:
		default:
		}
	}
	return d.failure.Load()
}

// checkUsable returns the error that made the disk fail; nil if it works.
func (d *disk) checkUsable() error {
	if failure := d.failure.Load(); failure != nil {
		return failure
	}
	return nil
}

func (d *disk) state() DiskState {
	st := DiskState{
		Number: d.number.Load(), Path: d.path, Acks: d.acks.durableCount(),
		Used: uint64(max(d.used.Load(), 0)), Blocks: uint64(max(d.blocks.Load(), 0)), Capacity: d.capacity,
	}
	d.mu.Lock()
	st.ID, st.Quarantined = d.marker.Disk, uint64(len(d.quarantined))
	st.Drain, st.IsRemoved = d.drain.Load().describe(), d.marker.isRemoved()
	for _, bad := range d.quarantined {
		st.QuarantinedBytes += uint64(bad.size)
	}
	d.mu.Unlock()
	st.FoundBad, st.Key, st.RecoveryKey = d.foundBad.Load(), d.key(), d.recoveryKeyName()
	st.Failure, st.Retired, st.Slow = d.checkUsable(), d.retired.Load(), d.watcher.Delay()
	st.Operations, st.OperationsUs = d.watcher.CountEnded()
	st.WrittenDirectly = d.writtenDirectly.Load()
	space, err := d.space()
	if err != nil && st.Failure == nil {
		st.Failure = err
	}
	st.FileSystemFree = space.Free
	st.Full = d.checkRoom(forClient, 0) != nil
	if err == nil {
		st.Room, st.Reserve = d.roomForClients(space)
		st.OrderMargin = d.marginOf(forOrder, space)
		refusesOrders := d.marks.High != 0 && d.checkMarks(forOrder, 0, space) != nil
		st.NearlyFull = st.Full || refusesOrders
	}
	if st.Capacity == 0 {
		st.Capacity, st.Shared = d.share.of(space.Total), !d.share.isWhole()
		space.Free /= max(d.share.folders, 1)
	}
	st.Free = min(space.Free, st.Capacity-min(st.Used, st.Capacity))
	st.Inodes, st.FreeInodes = space.Inodes, space.FreeInodes
	if st.Full || st.Drain != nil {
		st.Room = 0
	}
	st.NearlyFull = st.NearlyFull || st.Drain != nil
	return st
}

// close stops the committer, records a clean stop and closes the disk's files.
func (d *disk) close() error {
	var errs []error
	if d.committer != nil {
		d.committer.stop()
		if d.checkUsable() == nil {
			errs = append(errs, d.recordCleanStop())
		}
	}
	return errors.Join(append(errs, d.closeFiles())...)
}

// recordCleanStop records a clean shutdown, so that the next start needs no journal replay and can trust the stored
// block and byte counts.
func (d *disk) recordCleanStop() error {
	if d.journal == nil {
		return d.acks.writeSlot(d.countsBefore(d.acks.slot.batch), true)
	}
	if err := d.journal.syncChangedFiles(); err != nil {
		return err
	}
	counts := d.countsBefore(d.journal.next)
	err := d.acks.writeSlot(counts, true)
	if err != nil || counts.blocks > 0 || !d.journal.makesDurable() {
		return err
	}
	// A drained disk leaves the cluster, and must not take the content of deleted blocks along. A start falls back to the
	// other slot if one is damaged, so neither may need the journal.
	if err := d.acks.writeSlot(counts, true); err != nil {
		return err
	}
	return d.journal.erase()
}

// countChange adds a change to the number of block files, and to their bytes. On a disk with a
// journal, only the committer calls it, in the order of the journal.
func (d *disk) countChange(e *entry) {
	blocks, bytes := e.addedBlocks()
	d.blocks.Add(blocks)
	d.used.Add(bytes)
}

// closeFiles closes the disk's files without recording a clean stop.
func (d *disk) closeFiles() error {
	var errs []error
	if d.journal != nil {
		errs = append(errs, d.journal.close())
	}
	if d.acks != nil {
		errs = append(errs, d.acks.file.Close())
	}
	if d.lock != nil {
		errs = append(errs, d.lock.Close())
	}
	if d.ownsFS && d.fs != nil {
		errs = append(errs, d.fs.Close())
	}
	return errors.Join(errs...)
}
