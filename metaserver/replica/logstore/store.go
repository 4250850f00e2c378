package logstore

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/replica/logstore/segments"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// cacheEntries bounds the newest entries that stay in memory for replication.
	cacheEntries = 128
	// mmapBytes is the initial size of bbolt's memory map, which reserves only address space. It is large because
	// growing the map blocks readers.
	mmapBytes = 256 << 20
	// lockTimeout bounds the wait for another process that holds the file.
	lockTimeout = time.Second
)

// Config holds the parameters of Open.
type Config struct {
	// Path is the path of the file.
	Path string
	// Segments is the folder for the log itself, if it is in segments (segments.go).
	Segments string
	// UseSegments chooses segments for a new log, and moves an existing one there (migrate.go). A log never moves back.
	UseSegments bool
	// Key encrypts the entries; nil leaves them unencrypted.
	Key *atrest.Key
	// Checksums reports whether the log may get checksums (checksummed.go), which the folder's format must allow. A log
	// never loses them. It may be nil.
	Checksums func() bool
	// AllowDamage makes Open accept damaged entries. The caller must delete them (FindDamage) before it appends.
	AllowDamage bool
	// Excuse reports whether the store may continue although GetLog has found an entry damaged. It may be nil.
	Excuse func(index uint64, damage error) bool
	// NoSync turns off all syncs. It is for tests and measurements only.
	NoSync bool
	Logger *slog.Logger
	// OnFatal is called with the first failure, on a goroutine of its own.
	OnFatal func(error)
	// MakeRoom frees some space on a full disk and reports whether it could. Then the write
	// that has failed is tried again. It may be nil.
	MakeRoom func() bool

	// reached lets tests crash between two steps.
	reached func(step string)
}

func (cfg Config) reach(step string) {
	if cfg.reached != nil {
		cfg.reached(step)
	}
}

// Store is a raft.LogStore and raft.StableStore. It is safe for concurrent use.
type Store struct {
	cfg  Config
	disk disk
	// sums is a layer of disk.
	sums *checksummed
	// segments has the log if it is not in the database.
	segments *segments.Log

	// write is held during a whole write, including the checks before it. born is when the
	// store was opened. began is when the current write has begun, in nanoseconds after
	// born; 0 if no write is in progress.
	write sync.Mutex
	born  time.Time
	began atomic.Int64

	// mu guards the fields below. It is held only briefly.
	mu          sync.RWMutex
	first, last uint64 // both are 0 if the log is empty
	lastTerm    uint64
	term        uint64 // the highest current term that was saved
	snapshot    position
	cache       [cacheEntries]*raft.Log
	vote        vote
	beginning   bool // set by BeginBootstrap
	failed      error

	times writeTimes

	once sync.Once
	// answers is set when raft may begin to respond to others. From then on, a failure blocks
	// callers.
	answers  atomic.Bool
	released chan struct{}
	release  sync.Once
}

// position is the entry at the end of a snapshot.
type position struct{ index, term uint64 }

// disk is the part of raft-boltdb that this package uses. Tests replace it by one that
// fails.
type disk interface {
	raft.LogStore
	Set(k, v []byte) error
	Get(k []byte) ([]byte, error)
	Close() error
}

var (
	_ raft.LogStore    = (*Store)(nil)
	_ raft.StableStore = (*Store)(nil)
)

// Open opens the file, or makes an empty one.
func Open(cfg Config) (*Store, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	d, err := cfg.openDisk()
	if err != nil {
		return nil, cfg.openError(err)
	}
	s, err := newStore(cfg, d)
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return s, nil
}

func (cfg Config) openError(err error) error {
	if errors.Is(err, syscall.ENODEV) && strings.HasPrefix(device.FileSystemType(cfg.Path), "fuse") {
		return protocol.Errorf(protocol.Disk,
			"the FUSE file system of %s has no shared mmap, which a Raft log in a database needs (%w). Use --raft-log segments; or keep the metadata on an ordinary disk, with `ashlar server --metadata-dir FOLDER`; "+
				"or mount the pool without direct_io, and mergerfs with cache.files=auto-full", protocol.Quote(cfg.Path), err)
	}
	if isFull(err) {
		return protocol.Errorf(protocol.Full, "the disk of the raft log %s is full: %w", protocol.Quote(cfg.Path), err)
	}
	if isInvalidFile(err) {
		return metadamage.Classify(metadamage.Log, cfg.Path, err)
	}
	return fmt.Errorf("raft log %s: %w", cfg.Path, err)
}

func newStore(cfg Config, d disk) (*Store, error) {
	sums, err := openChecksummed(cfg, d)
	if err != nil {
		return nil, err
	}
	s := &Store{cfg: cfg, disk: encrypt(sums, cfg.Key), sums: sums, born: time.Now(), released: make(chan struct{})}
	if d, ok := d.(segmented); ok {
		s.segments = d.log
	}
	if s.first, err = d.FirstIndex(); err != nil {
		return nil, err
	}
	if s.last, err = d.LastIndex(); err != nil {
		return nil, err
	}
	s.lastTerm, err = s.termOnDisk(s.last)
	if err != nil && (!cfg.AllowDamage || metadamage.Of(err) == nil) {
		return nil, err
	}
	return s, metadamage.Classify(metadamage.Vote, cfg.Path, s.loadVote())
}

// termOnDisk returns the term of the entry at index; 0 for index 0.
func (s *Store) termOnDisk(index uint64) (uint64, error) {
	if index == 0 {
		return 0, nil
	}
	var l raft.Log
	err := s.readStored(index, &l)
	return l.Term, err
}

// fail records the first I/O failure and blocks the caller, so that raft cannot respond to peers while the state on
// disk is unknown.
func (s *Store) fail(what string, err error) error {
	if protocol.KindOf(err) == protocol.Corrupt {
		err = metadamage.Classify(metadamage.Log, s.cfg.Path, err)
	}
	err = fmt.Errorf("raft log: %s: %w", what, err)
	s.once.Do(func() {
		s.mu.Lock()
		s.failed = err
		s.mu.Unlock()
		s.cfg.Logger.Error("the raft log failed; this member no longer responds", "error", err)
		if s.cfg.OnFatal != nil {
			go s.cfg.OnFatal(err)
		}
	})
	s.holdCaller()
	return err
}

// StartAnswering is called before raft starts and can respond to other members. From then on, a failure blocks callers.
// Before, it does not, so that a failed startup, for example on a full disk, can return.
func (s *Store) StartAnswering() { s.answers.Store(true) }

func (s *Store) holdCaller() {
	if s.answers.Load() {
		<-s.released
	}
}

// beginWrite waits until no other write runs, and records when this one begins. The caller
// calls end when the write is done.
func (s *Store) beginWrite() (end func()) {
	s.write.Lock()
	s.began.Store(int64(time.Since(s.born)) + 1)
	return func() {
		s.began.Store(0)
		s.write.Unlock()
	}
}

// Stalled returns how long the current write has taken so far; 0 if there is none.
func (s *Store) Stalled() time.Duration {
	began := s.began.Load()
	if began == 0 {
		return 0
	}
	return time.Since(s.born) - time.Duration(began)
}

// checkHealthy returns the error of a store that has failed, after blocking the caller.
func (s *Store) checkHealthy() error {
	if err := s.Err(); err != nil {
		s.holdCaller()
		return err
	}
	return nil
}

// Err returns the failure after which the store cannot be used; nil while it works.
func (s *Store) Err() error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.failed
}

// ReleaseCallers lets blocked callers return with their errors. It is called when raft can
// no longer reach anybody.
func (s *Store) ReleaseCallers() { s.release.Do(func() { close(s.released) }) }

// HasReleasedCallers reports whether ReleaseCallers was called.
func (s *Store) HasReleasedCallers() bool {
	select {
	case <-s.released:
		return true
	default:
		return false
	}
}

// Close closes the file. If the file has failed, that may be impossible. Then it stays
// open, with its lock, until the process ends.
func (s *Store) Close() error {
	s.ReleaseCallers()
	if s.Err() == nil {
		return s.disk.Close()
	}
	closed := make(chan error, 1)
	go func() { closed <- s.disk.Close() }()
	select {
	case err := <-closed:
		return err
	case <-time.After(closeTimeout):
		return protocol.Errorf(protocol.Disk, "raft log %s: it failed and cannot be closed before the process ends", s.cfg.Path)
	}
}

// Size returns the length of all files in bytes, without the free pages of the database. Its file never shrinks,
// because those are used again.
func (s *Store) Size() (size int64) {
	if info, err := os.Stat(s.cfg.Path); err == nil {
		size = info.Size()
	}
	if s.segments != nil {
		size += s.segments.Size()
	}
	if database, ok := s.sums.disk.(guarded); ok {
		size -= min(size, database.freeSize())
	}
	return size
}

// InjectFault makes every later write begin with a call of the given function. If the
// function returns an error, the write fails with that error, as on a broken disk. If the
// function takes long, so does the write, as on a disk that hangs. This is for tests, and
// for rehearsals on a cluster that may be lost.
func (s *Store) InjectFault(before func() error) {
	s.write.Lock()
	defer s.write.Unlock()
	s.disk = broken{s.disk, before}
}

// broken is a disk that begins every write with a call of the function before.
type broken struct {
	disk
	before func() error
}

func (b broken) StoreLogs(l []*raft.Log) error {
	if err := b.before(); err != nil {
		return err
	}
	return b.disk.StoreLogs(l)
}

func (b broken) DeleteRange(low, high uint64) error {
	if err := b.before(); err != nil {
		return err
	}
	return b.disk.DeleteRange(low, high)
}

func (b broken) Set(k, v []byte) error {
	if err := b.before(); err != nil {
		return err
	}
	return b.disk.Set(k, v)
}
