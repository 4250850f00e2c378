package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// draftFolder has the table of a Draft.
	draftFolder = "draft"
	// copyBatch bounds the rows that are copied at once, in bytes.
	copyBatch = 1 << 20
)

// Draft is metadata that is rebuilt from the folders of stopped replicas and from backups. It only reads them. Each row is
// copied, which verifies its checksum, and encrypts it for the new folder.
type Draft struct {
	// Sources are all that were compared. Chosen is the one in Table; nil if none can be used.
	Sources []*Source
	Chosen  *Source
	Table   *table.Pebble

	cfg     Config
	logs    []foundLog
	closers []io.Closer
	machine *state.Machine
}

// NewDraft builds the newest consistent state of the folders in the new folder cfg.Dir. Each configuration needs Dir,
// Cluster, Key, and the ID if that is known. The caller must call Close, also after an error.
func NewDraft(ctx context.Context, cfg Config, folders []Config) (*Draft, error) {
	d := &Draft{cfg: cfg.withDefaultLimits()}
	for _, f := range folders {
		f = f.withDefaultLimits()
		// The kind of log stays: a log never migrates back, and not every file system can hold the database.
		if _, err := os.Stat(filepath.Join(f.Dir, logFolder)); err == nil {
			d.cfg.LogInSegments = true
		}
		logs, closer := findLogs(f)
		d.logs, d.closers = append(d.logs, logs...), append(d.closers, closer)
		d.Sources = append(d.Sources, findSources(f, logs)...)
	}
	slices.SortStableFunc(d.logs, func(a, b foundLog) int {
		return cmp.Or(cmp.Compare(b.lastTerm, a.lastTerm), cmp.Compare(b.lastIndex, a.lastIndex))
	})
	for _, s := range d.Sources {
		if err := s.noteFailure(ctx, s.measure(ctx, d.logs)); err != nil {
			return d, err
		}
	}
	return d, d.choose(ctx)
}

// noteFailure rules the source out, or returns an error that is not the source's fault.
func (s *Source) noteFailure(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil || isObstacle(err) || table.IsOutOfSpace(err) || errors.Is(err, errDraftDisk) {
		return cmp.Or(ctx.Err(), err)
	}
	s.Error = err.Error()
	return nil
}

var errDraftDisk = errors.New("the rebuilt metadata cannot be written")

// HasUnusedEntries reports whether a log goes on where no state could follow it. A backup may close that gap.
func (d *Draft) HasUnusedEntries() bool { return len(d.unusedLogs()) > 0 }

// unusedLogs leaves out the logs that a state in the folders has followed to their end. If a backup is newer than that,
// they were rolled back, and may have other entries under the same numbers.
func (d *Draft) unusedLogs() []foundLog {
	return slices.DeleteFunc(slices.Clone(d.logs), func(log foundLog) bool {
		return log.lastIndex == 0 || slices.ContainsFunc(d.Sources, func(s *Source) bool {
			return s.Error == "" && s.replica == log.replica && s.Index >= log.lastIndex
		})
	})
}

// AddBackup takes the state of a backup if that leads to newer metadata. It must stay readable until Close.
func (d *Draft) AddBackup(ctx context.Context, backup state.Reader, made time.Time) error {
	s := &Source{Kind: backupSource, Written: made, open: func() (state.Reader, io.Closer, error) { return backup, io.NopCloser(nil), nil }}
	if err := s.noteFailure(ctx, s.measure(ctx, d.logsFor(s))); err != nil {
		return err
	}
	d.Sources = append(d.Sources, s)
	return d.choose(ctx)
}

// SkipBackup lists a backup that is not used. why is nil if it is too old.
func (d *Draft) SkipBackup(m protocol.Manifest, why error) {
	s := &Source{Kind: backupSource, Version: m.Version, Written: m.Time}
	if why != nil {
		s.Error = why.Error()
	}
	d.Sources = append(d.Sources, s)
}

func (d *Draft) logsFor(s *Source) []foundLog {
	if s.Kind == backupSource {
		return d.unusedLogs()
	}
	return d.logs
}

// choose builds the most promising source, until the result is the newest one. Each round either rules a source out or
// finds its true end.
func (d *Draft) choose(ctx context.Context) error {
	for {
		usable := slices.DeleteFunc(slices.Clone(d.Sources), func(s *Source) bool { return s.Error != "" || s.open == nil })
		if len(usable) == 0 {
			return nil
		}
		best := slices.MaxFunc(usable, (*Source).compare)
		if d.Chosen != nil && d.Chosen.compare(best) >= 0 {
			return nil
		}
		if err := best.noteFailure(ctx, d.build(ctx, best)); err != nil {
			return err
		}
	}
}

func (d *Draft) build(ctx context.Context, s *Source) error {
	err := d.dropTable()
	if err == nil {
		d.Table, err = table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(d.cfg.Dir, draftFolder), Create: true, Key: d.cfg.Key})
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w: %w", errDraftDisk, err)
	}
	err = d.fill(ctx, s)
	// A failed write must not lead to an older source.
	if failed := d.Table.Sync(); failed != nil {
		return protocol.Errorf(protocol.Disk, "%w: %w", errDraftDisk, failed)
	}
	if err == nil {
		d.Chosen, s.isTooLong = s, false
	}
	return err
}

func (d *Draft) fill(ctx context.Context, s *Source) error {
	base, closer, err := s.open()
	if err != nil {
		return err
	}
	defer closer.Close()
	if err := copyRows(ctx, d.Table, base); err != nil {
		return err
	}
	if d.machine, err = s.replay(ctx, d.Table, d.logsFor(s)); err != nil {
		return err
	}
	if d.machine.Cluster() != d.cfg.Cluster {
		return protocol.Errorf(protocol.WrongCluster, "it has no metadata of cluster %s", d.cfg.Cluster)
	}
	if s.Kind != tableSource {
		return nil
	}
	// Files of a table that were copied at different times may open, and lack changes in the middle.
	return state.Check(cancelableReader{d.Table, ctx})
}

// cancelableReader fails once its context is done.
type cancelableReader struct {
	state.Reader
	ctx context.Context
}

func (r cancelableReader) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	err := r.Reader.Scan(lower, upper, func(key, value []byte) bool { return r.ctx.Err() == nil && fn(key, value) })
	return cmp.Or(err, r.ctx.Err())
}

func copyRows(ctx context.Context, to state.Table, from state.Reader) (failed error) {
	var batch []state.Mutation
	size := 0
	err := cancelableReader{from, ctx}.Scan(nil, nil, func(key, value []byte) bool {
		batch = append(batch, state.Mutation{Key: bytes.Clone(key), Value: bytes.Clone(value)})
		size += len(key) + len(value)
		if size >= copyBatch {
			failed = to.Write(batch)
			batch, size = nil, 0
		}
		return failed == nil
	})
	if err = cmp.Or(err, failed); err != nil {
		return err
	}
	return to.Write(batch)
}

// Finish applies start, and makes the folder that of the only voter of a new group, at this Raft address. Later changes
// of Table do not reach it.
func (d *Draft) Finish(address string, start *record.StartGeneration) (err error) {
	command := &record.Command{NowUnixMs: time.Now().UnixMilli(), Body: &record.Command_StartGeneration{StartGeneration: start}}
	entry, err := (&record.Entry{Commands: []*record.Command{command}}).MarshalVT()
	if err != nil {
		return err
	}
	index, term := d.Chosen.Index+1, d.Chosen.Term+1
	results, err := d.machine.Apply(index, term, entry)
	if err != nil {
		return err
	}
	if kind := protocol.Kind(results[0].GetKind()); kind != 0 {
		return protocol.Errorf(kind, "%s", results[0].GetDetail())
	}
	r := &Replica{cfg: d.cfg, progress: &progress{}, ended: make(chan struct{})}
	r.cfg.Advertise = address
	defer func() { err = errors.Join(err, r.closeDisk(nil)) }()
	if err := r.openDisk(); err != nil {
		return err
	}
	c := snapshots.Checkpoint{Dir: r.snapshots.ScratchPath(), Index: index, Term: term, Level: d.machine.Level()}
	if err := d.Table.Checkpoint(c.Dir); err != nil {
		return err
	}
	return r.addFirstSnapshot(index, term, func(k *snapshots.Sink) error { return k.AddCheckpoint(c) })
}

func (d *Draft) dropTable() (err error) {
	if d.Table != nil {
		err = d.Table.Close()
	}
	d.Table, d.Chosen = nil, nil
	return errors.Join(err, os.RemoveAll(filepath.Join(d.cfg.Dir, draftFolder)))
}

// Close releases the old folders, and deletes Table. It may be repeated.
func (d *Draft) Close() error {
	for _, c := range d.closers {
		_ = c.Close() // they were only read, and may be damaged
	}
	d.closers = nil
	return d.dropTable()
}
