// Package store keeps a node's blocks on one or more disks. Each block is one zstd file, named after the hash of its
// uncompressed bytes. Its header holds the metadata version at which it was last stored or touched, that is, reused
// (package blockfile). That version protects the file from older delete orders.
//
// Put verifies the bytes and writes them to a temporary file. The disk's journal then makes a small block durable, with
// one sync for all blocks that wait, and the file is renamed. A large file is synced, noted in the journal, renamed,
// and its folder is synced. Touch verifies the file and rewrites the older of its two version slots. Delete removes a
// file if and only if its version is below the order's. The journal makes touches and deletes durable, and counts all
// acknowledgements. A bad file is moved to quarantine/, durably, before it is reported. If the disk is too small for a
// journal, or its file system does not report every failed write when it is synced (durable.FS), every file and folder
// is synced instead. In the second case, a journal without content still lists the changes (journal.go).
//
// Under each disk's folder:
//
//	data/ashlar-disk.json        the marker: cluster, node, identity, disk
//	data/ashlar-acks             the count of acknowledgements, two slots
//	data/ashlar-draining         present while the blocks move to the node's other disks
//	data/ashlar-folders.json     where the node's disks were last mounted, see package folders
//	data/ashlar-journal-0        changes that may not be durable in block files; also -1
//	data/ashlar-key.json         the key of an encrypted disk, wrapped; also -copy.json
//	data/ashlar-lock             locked while a process uses the disk
//	data/ashlar-metadata-0       which blocks are a backup of the metadata; also -1, -2
//	data/ashlar-last-start       the start of the node's last registration
//	data/ashlar-object-lock      since which version the cluster has had object lock
//	data/ashlar-scrub.json       how far the scrub has come, see package scrub
//	data/ashlar-stripes          present if the node may have pieces of stripes
//	data/ab/cd/<64 digits>       a block, by the first two bytes of its hash
//	tmp/                         files without a name yet; emptied at Open
//	quarantine/<64 digits>-<version>   bad copies, until a good one stands here again
//
// Invariants, by name (reclamation.md, Rules of a block server):
//   - Version only grows: after a block whose file has version u₀ is stored or touched at version u, the file has
//     max(u₀, u). Torn writes, quarantine and a move to another disk do not change that; recordVersion describes the
//     one exception.
//   - Verified before acknowledged: a block is acknowledged only after its hash was checked, whether by the operation
//     itself, by its caller in this process (PutRequest.Verified), or earlier since the store was opened.
//   - Durable before acknowledged: a write is acknowledged only after its bytes, its directory entry and the disk's
//     count of acknowledgements are durable. For a small block, one journal batch covers all three.
//   - A name can be relied on: the bytes of a file are durable, or in the journal, before it
//     gets its name.
//   - Every change is in the journal, in order, before it is applied to the files. So after a crash each block's last
//     change wins, no deleted file reappears, and the journal shows the number of files and their highest version.
//   - Delete below: a block file is removed if and only if its version is below the version in the leader's delete
//     order, or another disk of the node has a verified, durable copy with at least that version (move.go).
//   - Bad is absent first: a bad copy is durably in quarantine before it is reported.
//   - Absent is ENOENT: any other error is Disk, and says nothing about the file.
//   - A failed sync is final: the disk acknowledges no more writes until the next restart.
//   - Full takes nothing new: a disk above its high watermark refuses new blocks until it is below its low watermark.
//     Touches and deletes need no space and always work.
//   - Absence needs all disks: while a disk is missing or has failed, a block that is on no other disk is reported
//     neither as absent nor as deleted. The response is a Disk error instead (missing.go).
//   - No plaintext on an encrypted disk: no frames, hash or manifest reach it unencrypted, not even in a name or the
//     journal (encryption.go).
//   - One lock per hash: checking a file and changing it are one step under the lock.
//     Incoming bytes are verified before it is taken.
//
// This package serves Ashlar's own servers. It is not a supported API for other programs.
package store

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/block/bufferpool"
	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// buffers has a limit, so that rare large blocks do not stay in memory.
var buffers = bufferpool.Pool{MaxSize: protocol.NewClusterBlockSize * 3 / 2}

// Config has the settings of a Store.
type Config struct {
	// Dirs are the node's disks, one folder each: 1 to protocol.MaxDisks.
	Dirs []Dir
	// OpenFolder replaces durable.OpenReal, unless it is nil. The store closes its result.
	OpenFolder func(path string) (durable.FS, error)
	// Logger may be nil.
	Logger *slog.Logger
	// Cluster, if set, returns the expected cluster id. If that is not zero and a disk belongs to another cluster, Open
	// fails with WrongCluster.
	Cluster func() protocol.ID
	// Forget lists disks of this node that will not return. They are forgotten as by
	// Store.ForgetDisk.
	Forget []protocol.ID
	// Format says that empty folders are new disks, even while a disk of the node is
	// missing. Otherwise empty folders are ignored then.
	Format bool
	// RefuseEmpty makes an existing empty folder an InvalidArgument, unless Format is set
	// or the folder is ignored.
	RefuseEmpty bool
	// Admit, if set, is called with the identity of a new node, before any folder is created or formatted. Its error
	// ends Open.
	Admit func(identity protocol.ID) error
	// ReadOnly opens disks on a read-only file system. They serve reads, and count as failed.
	ReadOnly bool
	// Marks are the watermarks that bound how full the disks may become.
	Marks Marks
	// NeedsAllSpace may be nil. While it returns true, background work leaves no space for clients.
	// A move from MinIO on a nearly full disk needs that, because it relies on erasure coding to make space.
	NeedsAllSpace func() bool
	// LendsReserve may be nil. While it returns true, clients' blocks are taken up to Marks.High, also by a disk that was full.
	// That is for work which frees space, but must write first.
	LendsReserve func() bool
	// Journal bounds each of the two files of a disk's journal, in bytes; 0 is
	// DefaultJournal.
	Journal int64
	// Random is the source of random ids; nil means crypto/rand.
	Random io.Reader
	// Keys open encrypted disks. With a root key, new disks are encrypted; existing unencrypted disks stay unencrypted.
	// If none of the keys opens a disk, Open returns InvalidArgument and changes no file.
	Keys atrest.Keys
}

// Dir is one disk.
type Dir struct {
	// Path is the folder that contains data/, tmp/ and quarantine/. It is made if it does
	// not exist.
	Path string
	// FS replaces the real file system at Path, unless it is nil. The store does not close
	// it.
	FS durable.FS
	// Capacity bounds the bytes of all block files; 0 means that only the file system does.
	Capacity uint64
	// Watcher is shared with the other users of the disk in this process. It may be nil.
	Watcher *diskwatch.Watcher
}

// Store has the blocks of one node. All methods are safe for concurrent use.
type Store struct {
	log      *slog.Logger
	identity protocol.ID
	disks    []*disk
	// missing are the disks that the node runs without. aside says what was found in their
	// place.
	missing atomic.Pointer[[]MissingDisk]
	aside   []string
	// removed has the folders that Open has left out (drain.go).
	removed map[protocol.ID]string
	// failed receives a value when a disk fails.
	failed chan struct{}
	marks  Marks
	locks  *locks
	sound  *sound
	codecs *codecs
	// moving has the lock of a block while its file is on its way to quarantine.
	moving   *locks
	scrubbed scrubbed
	lookups  lookups

	// admission is the current registration. It is nil before SetRegistration and after
	// EndRegistration.
	admission atomic.Pointer[admission]
	adopting  sync.Mutex
	// manifests serializes writes of the small files kept on every disk: backup manifests, the object lock record and
	// the flag file for stripes.
	manifests sync.Mutex
	firstLock atomic.Pointer[protocol.Version]
	// notedStripes is set once this process has tried, successfully or not, to write the flag file for hasStripes,
	// which means that the node may store erasure-coded shards.
	hasStripes, notedStripes atomic.Bool
	writesIndexes            atomic.Bool

	// Every operation holds a read lock on gate, and Close holds the write lock.
	gate   sync.RWMutex
	closed bool
}

// admission is the node's current registration.
type admission struct {
	cluster     protocol.ID
	node        protocol.NodeID
	incarnation protocol.Incarnation
	// under is read-locked by every operation that acknowledges a write or delete. EndRegistration takes the write lock
	// and never releases it, so no such operation can begin afterwards.
	under sync.RWMutex
	// lowestWritten is the lowest version written to any block file under this registration; nil before the first
	// write.
	lowestWritten atomic.Pointer[protocol.Version]
}

// beginAcknowledging begins an operation that acknowledges a write or delete, and so needs a registered node. On
// success, the caller must pass the returned registration to endAcknowledging.
func (s *Store) beginAcknowledging(ctx context.Context) (*admission, error) {
	if err := s.beginOperation(ctx); err != nil {
		return nil, err
	}
	adm := s.admission.Load()
	if adm == nil || !adm.under.TryRLock() {
		s.endOperation()
		return nil, protocol.Errorf(protocol.NotRegistered, "this node is not registered yet")
	}
	return adm, nil
}

// endAcknowledging ends an operation that beginAcknowledging has begun.
func (s *Store) endAcknowledging(adm *admission) {
	adm.under.RUnlock()
	s.endOperation()
}

func (s *Store) beginOperation(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return canceled(err)
	}
	s.gate.RLock()
	if s.closed {
		s.gate.RUnlock()
		return protocol.Errorf(protocol.Unavailable, "the store is closed")
	}
	return nil
}

func (s *Store) endOperation() { s.gate.RUnlock() }

// Identity returns the node's id, which is stored on every disk.
func (s *Store) Identity() protocol.ID { return s.identity }

// HighestSeen returns the highest metadata version recorded on any disk. No block file and no write acknowledgement has
// a higher one, even after a crash.
func (s *Store) HighestSeen() protocol.Version {
	var v protocol.Version
	for _, d := range s.disks {
		v = v.Max(d.highestSeen())
	}
	return v
}

// DiskState describes one disk.
type DiskState struct {
	ID protocol.ID
	// Number is the disk's number in write acknowledgements, valid after SetRegistration.
	Number uint32
	Path   string
	// Acks is the durable count of the writes that this disk has acknowledged.
	Acks uint64
	// Capacity, Used and Free are bytes; Used is that of all block files.
	Capacity, Used, Free uint64
	// Shared means that other folders are on the same file system, and Capacity and Free are a part of it.
	Shared bool
	// Room is how many more bytes of clients' blocks the folder takes. Reserve is how many it leaves free (Marks), and
	// FileSystemFree the free space of the whole file system.
	Room, Reserve, FileSystemFree uint64
	// OrderMargin is how many bytes more than Reserve it leaves free of copies that can wait (PutRequest.CanWait).
	OrderMargin uint64
	// Blocks and Quarantined count files.
	Blocks, Quarantined uint64
	// QuarantinedBytes is the size of all copies in quarantine. FoundBad is how many copies
	// were moved there since Open.
	QuarantinedBytes, FoundBad uint64
	// Inodes is how many files the file system can have, and FreeInodes how many more it
	// can take. Both are 0 if there is no such limit.
	Inodes, FreeInodes uint64
	// Full means that the disk takes no new blocks from clients (Marks), because it lacks
	// bytes or inodes. NearlyFull means that it takes no ordered copies that can wait.
	Full, NearlyFull bool
	// Slow is how long one read or sync takes, while the disk is slow; otherwise 0.
	Slow time.Duration
	// Operations counts the reads and writes of blocks, and OperationsUs sums their latencies in microseconds.
	Operations, OperationsUs uint64
	// WrittenDirectly counts the bytes that have bypassed the page cache since Open.
	WrittenDirectly uint64
	// Failure is the error that made the disk fail; nil while it works.
	Failure error
	// Retired means that the disk has failed and the node is registered without it.
	Retired bool
	// Drain is nil unless the disk is draining or drained. IsRemoved means that the next Open leaves it out.
	Drain     *DrainState
	IsRemoved bool
	// Key is the folder key; nil if the disk is unencrypted. RecoveryKey is the name of the recovery key that opens the
	// disk, if one does.
	Key         *atrest.Key
	RecoveryKey string
}

// Disks describes the disks, in the order of Config.Dirs.
func (s *Store) Disks() []DiskState {
	states := make([]DiskState, len(s.disks))
	for i, d := range s.disks {
		states[i] = d.state()
	}
	return states
}

// Disk describes one disk. at is its index in Disks.
func (s *Store) Disk(at int) DiskState { return s.disks[at].state() }

// Close waits for running operations, refuses new ones, and closes the disks.
func (s *Store) Close() error {
	s.gate.Lock()
	defer s.gate.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	var errs []error
	for _, d := range s.disks {
		errs = append(errs, d.close())
	}
	openStores.Add(-1)
	return errors.Join(errs...)
}

func (cfg *Config) random() io.Reader {
	if cfg.Random != nil {
		return cfg.Random
	}
	return rand.Reader
}

func (cfg *Config) journal() int64 {
	if cfg.Journal > 0 {
		return cfg.Journal
	}
	return DefaultJournal
}

func canceled(err error) error {
	return protocol.Errorf(protocol.Canceled, "the caller cancelled: %w", err)
}
