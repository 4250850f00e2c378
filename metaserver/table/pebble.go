package table

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// format is the on-disk format of new databases. To raise it is a separate change with a
// note to operators, because older releases cannot open databases in a newer format.
const format = pebble.FormatValueSeparation

// slowDisk is how long a disk operation may take before a warning is logged.
const slowDisk = 5 * time.Second

// PebbleConfig says where a Pebble table is stored and how it behaves.
type PebbleConfig struct {
	// Dir is the folder that only this database uses.
	Dir string
	// Create makes a new database. It is an error if the folder already has one. Without
	// Create, it is an error if the folder has none. After a crash during the creation, the folder must be deleted.
	Create bool
	// ReadOnly opens the database without writing to its folder, and without locking it.
	ReadOnly bool
	// CacheBytes is the size of the block cache. The default is 64 MiB.
	CacheBytes int64
	// MemTableBytes limits the size of one memtable, and so the size of the log that a
	// checkpoint copies. The default is 16 MiB, and less on a disk below 2 GiB or with a smaller cache.
	MemTableBytes uint64
	// FS is the file system; nil means the real one.
	FS vfs.FS
	// Key encrypts all files, also those of checkpoints; nil leaves them unencrypted.
	Key *atrest.Key
	// Logger gets pebble's own messages; nil discards them.
	Logger *slog.Logger
	// OnFatal is called with the first failure after which the table no longer responds. It
	// runs on a goroutine of its own, at most once.
	OnFatal func(error)
	// MakeRoom frees some space on a full disk and reports whether it could. The write that
	// failed for lack of space is then tried again, but never a sync. MakeRoom may be nil.
	MakeRoom func() bool
	// KeepFree returns how many bytes of a disk of this size compactions must leave for other writes. It may be nil.
	KeepFree func(total uint64) uint64
}

// Pebble is a table on disk. It is safe for concurrent use, but only one goroutine may
// write at a time.
type Pebble struct{ onDisk }

// onDisk hides the fields of a database. Each importer would compile all generic code of pebble that they reach.
type onDisk interface {
	state.Table
	Err() error
	Sync() error
	Flush()
	ShortenLog(ctx context.Context) error
	Size() uint64
	Checkpoint(dir string) error
	Close() error
}

type database struct {
	db     *pebble.DB
	cache  *pebble.Cache
	health *health
	watch  io.Closer
	closed atomic.Bool
	// lookups reads the rows for Get.
	lookups lookups
	dead    *deadRows
	deletes *massDeletes
	backlog *backlog
}

// OpenPebble opens the database in cfg.Dir. With Create, it makes a new one.
func OpenPebble(cfg PebbleConfig) (*Pebble, error) {
	p, err := openDatabase(cfg)
	if err != nil {
		return nil, err
	}
	return &Pebble{p}, nil
}

func openDatabase(cfg PebbleConfig) (*database, error) {
	if cfg.CacheBytes == 0 {
		cfg.CacheBytes = 64 << 20
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	if cfg.ReadOnly {
		cfg.FS = unlocked{cfg.FS}
	}
	if cfg.MemTableBytes == 0 {
		// Pebble takes the memory of its memtables out of the cache, and keeps two of them.
		cfg.MemTableBytes = min(memTableSize(cfg.FS, cfg.Dir), max(uint64(cfg.CacheBytes)/4, leastMemTable))
	}
	p := &database{health: &health{dir: cfg.Dir, log: cfg.Logger, onFatal: cfg.OnFatal}, cache: pebble.NewCache(cfg.CacheBytes)}
	// Pebble can watch the disk by itself, but it goes on doing so after a failed Open. So
	// the disk monitor is started here, and releaseResources stops it.
	cfg.FS, p.watch = vfs.WithDiskHealthChecks(cfg.FS, slowDisk, nil, p.health.logSlowDisk)
	guard := newDisk(encryptFS(cfg.FS, cfg.Key), cfg.Dir, p.health)
	guard.makeRoom, guard.keepFree = cfg.MakeRoom, cfg.KeepFree
	guard.creates.Store(cfg.Create)
	cfg.FS = guard
	err := checkNoGap(cfg.FS, cfg.Dir)
	if err == nil {
		options := pebbleOptions(cfg, p.cache, p.health)
		p.backlog = watchBacklog(options)
		p.db, err = pebble.Open(cfg.Dir, options)
	}
	if err != nil {
		return nil, errors.Join(openError(cfg.Dir, err), p.releaseResources())
	}
	guard.runs.Store(true)
	p.dead = &deadRows{db: p.db, health: p.health, stopped: cfg.ReadOnly}
	p.deletes = newMassDeletes(p.dead, guard)
	err = guard.endCreation()
	if err == nil {
		err = p.health.failure()
	}
	if err != nil {
		_ = p.Close()
		return nil, openError(cfg.Dir, err)
	}
	return p, nil
}

func openError(dir string, err error) error {
	if IsOutOfSpace(err) {
		return protocol.Errorf(protocol.Full, "the disk of %s is full, and opening the metadata needs some space: %w", protocol.Quote(dir), err)
	}
	return fmt.Errorf("table %s: %w", dir, err)
}

// A memtable may take up one part in memTableShare of the size of its disk, but not less
// than leastMemTable and not more than mostMemTable bytes. Pebble reserves as much disk
// space for each of its logs, and it keeps several.
const (
	leastMemTable = 1 << 20
	mostMemTable  = 16 << 20
	memTableShare = 128
)

func memTableSize(fs vfs.FS, dir string) uint64 {
	usage, err := fs.GetDiskUsage(fs.PathDir(dir))
	if err != nil || usage.TotalBytes == 0 {
		return mostMemTable
	}
	return min(max(usage.TotalBytes/memTableShare, leastMemTable), mostMemTable)
}

// releaseResources releases the cache and the disk monitor, which pebble does not close
// with the database.
func (p *database) releaseResources() error {
	p.cache.Unref()
	return p.watch.Close()
}

// pebbleOptions returns the options of the database. Pebble's write-ahead log stays on, so that a crash leaves a
// gapless prefix of the batches, even if nothing was synced (*prefix*).
func pebbleOptions(cfg PebbleConfig, cache *pebble.Cache, h *health) *pebble.Options {
	o := &pebble.Options{
		Cache:               cache,
		FS:                  cfg.FS,
		FormatMajorVersion:  format,
		ErrorIfNotExists:    !cfg.Create,
		ReadOnly:            cfg.ReadOnly,
		ErrorIfExists:       cfg.Create,
		MemTableSize:        cfg.MemTableBytes,
		MaxManifestFileSize: 1 << 20, // Each checkpoint copies it. Pebble lets it grow with the number of tables.
		Logger:              h,
		EventListener: &pebble.EventListener{
			BackgroundError: h.noteBackgroundError,
			DataCorruption:  h.noteCorruption,
		},
	}
	o.Experimental.CompactionScheduler = &scheduler{}
	o.BlockPropertyCollectors = append(o.BlockPropertyCollectors, newFileIDCollector)
	o.Experimental.SpanPolicyFunc, o.L0CompactionFileThreshold = splitBeforeInline, maxFlushedFiles
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	return o
}

// maxFlushedFiles is how many files of about 2 MiB wait in level 0. Those with the contents of small objects overlap
// nothing, so pebble would keep 500, and might rewrite them all after a start.
const maxFlushedFiles = 8

// splitBeforeInline keeps the contents of small objects in files of their own. Otherwise the file of each flush, as at
// every start, would overlap all of them. Its compaction would rewrite them, and the next backup would store them again.
func splitBeforeInline(first []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	if inline := state.FirstInlineKey(); bytes.Compare(first, inline) < 0 {
		end = inline
	}
	return pebble.SpanPolicy{}, end, nil
}

// Err returns the failure after which the table no longer responds; nil while it works.
func (p *database) Err() error { return p.health.failure() }

// Get returns a copy of the value of key.
func (p *database) Get(key []byte) ([]byte, bool, error) {
	if err := p.health.failure(); err != nil {
		return nil, false, err
	}
	return p.lookups.get(p.db, key)
}

// Scan reads the rows as they are when it begins.
func (p *database) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	if err := p.health.failure(); err != nil {
		return err
	}
	return scan(p.db, p.dead, lower, upper, fn)
}

// View returns a snapshot of the table. The rows that the snapshot shows keep their disk
// space until it is closed.
func (p *database) View() state.View {
	return &pebbleView{snapshot: p.db.NewSnapshot(), health: p.health, dead: p.dead}
}

// Write applies a sorted batch, which need not be durable when Write returns. After an
// error the table no longer responds (*poison*). The error may come from the disk and
// concern an earlier batch.
func (p *database) Write(sorted []state.Mutation) error {
	if err := p.health.failure(); err != nil {
		return err
	}
	p.backlog.await(p.db)
	b := p.db.NewBatch()
	defer b.Close()
	for _, m := range sorted {
		if err := stageMutation(b, m); err != nil {
			return p.health.recordFailure("batch", err)
		}
	}
	if err := p.commitBatch(b); err != nil {
		return p.health.recordFailure("write", err)
	}
	if err := p.lookups.end(); err != nil {
		return p.health.recordFailure("read", err)
	}
	p.deletes.noteWrite(sorted)
	return p.health.failure()
}

// commitBatch commits a batch. Pebble panics when it cannot write its log; commitBatch
// returns that as an error.
func (p *database) commitBatch(b *pebble.Batch) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("pebble: %v", r)
		}
	}()
	return b.Commit(pebble.NoSync)
}

func stageMutation(b *pebble.Batch, m state.Mutation) error {
	if m.Delete {
		return b.Delete(m.Key, nil)
	}
	return b.Set(m.Key, m.Value, nil)
}

// Sync makes every Write that has returned durable.
func (p *database) Sync() error {
	if err := p.health.failure(); err != nil {
		return err
	}
	if err := p.db.LogData(nil, pebble.Sync); err != nil {
		return p.health.recordFailure("sync", err)
	}
	return p.health.failure()
}

// Flush starts flushing the memtables to SSTables. That makes their write-ahead log obsolete, and lets pebble remove
// deleted rows from disk.
func (p *database) Flush() {
	if p.health.failure() == nil && p.lookups.end() == nil {
		_, _ = p.db.AsyncFlush()
	}
}

// longLog is the size of the write-ahead log from which ShortenLog flushes. Each flush soon causes a compaction, which
// costs more than reading a short log.
const longLog = 2 << 20

// ShortenLog flushes the memtables if their write-ahead log is long, and waits for that. A checkpoint then has little
// besides SSTables.
func (p *database) ShortenLog(ctx context.Context) error {
	if p.db.Metrics().WAL.Size < longLog {
		return nil
	}
	flushed, err := p.db.AsyncFlush()
	if err != nil {
		return err
	}
	select {
	case <-flushed:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Size returns the bytes of the current SSTables and write-ahead logs.
func (p *database) Size() uint64 {
	m := p.db.Metrics()
	return uint64(m.Total().TablesSize) + m.WAL.Size
}

// Checkpoint copies everything that was written so far to a new database in dir, which must
// not exist. The copy is durable when Checkpoint returns. A failure, such as a full disk,
// does not harm the table, unless pebble reports a fatal error. Checkpoint makes hard links
// to the table files and copies the log of at most two memtables. So its cost does not grow
// with the table.
func (p *database) Checkpoint(dir string) error {
	if err := p.health.failure(); err != nil {
		return err
	}
	if err := p.db.Checkpoint(dir, pebble.WithFlushedWAL()); err != nil {
		return err
	}
	return p.health.failure()
}

// Close closes the database. Every View must be closed before. Close may be called more
// than once.
func (p *database) Close() (err error) {
	if p.closed.Swap(true) {
		return nil
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("pebble: close: %v", r)
		}
		err = errors.Join(err, p.releaseResources())
	}()
	p.deletes.stop()
	p.dead.stop()
	return errors.Join(p.lookups.end(), p.db.Close(), p.health.failure())
}

// pebbleView reads a pebble snapshot.
type pebbleView struct {
	snapshot *pebble.Snapshot
	health   *health
	dead     *deadRows
	once     sync.Once
	err      error
}

func (v *pebbleView) Get(key []byte) ([]byte, bool, error) {
	if err := v.health.failure(); err != nil {
		return nil, false, err
	}
	return getCopy(v.snapshot, key)
}

func (v *pebbleView) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	if err := v.health.failure(); err != nil {
		return err
	}
	return scan(v.snapshot, v.dead, lower, upper, fn)
}

func (v *pebbleView) Close() error {
	v.once.Do(func() { v.err = v.snapshot.Close() })
	return v.err
}

// getCopy returns a copy of the value, since pebble's own slice is valid only until its
// closer is closed.
func getCopy(r pebble.Reader, key []byte) ([]byte, bool, error) {
	value, closer, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	out := append(make([]byte, 0, len(value)), value...)
	return out, true, closer.Close()
}

func scan(r pebble.Reader, dead *deadRows, lower, upper []byte, fn func(key, value []byte) bool) error {
	if len(upper) > 0 && bytes.Compare(lower, upper) >= 0 {
		return nil
	}
	if len(lower) == 0 {
		lower = nil
	}
	if len(upper) == 0 {
		upper = nil
	}
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return errors.Join(err, it.Close())
		}
		if !fn(it.Key(), value) {
			break
		}
	}
	dead.noteScan(it, lower, upper)
	return errors.Join(it.Error(), it.Close())
}
