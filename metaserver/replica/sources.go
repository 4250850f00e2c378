package replica

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/metaserver/replica/logstore"
	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
)

// Source is a state from which metadata can be rebuilt, and how far the logs take it.
type Source struct {
	// Kind is table, snapshot, log or backup. A log stands for the empty state before its first entry.
	Kind string `json:"kind"`
	Path string `json:"path,omitempty"`
	// Version is the version after the replay. Written is the leader's clock at the last entry, if that is known.
	Version protocol.Version `json:"version"`
	Written time.Time        `json:"written,omitzero"`
	// Error says why the source cannot be used.
	Error string `json:"error,omitempty"`
	// Index and Term are those of the last entry after the replay.
	Index uint64 `json:"-"`
	Term  uint64 `json:"-"`

	// replica is the folder that the state is from, and snapshots are those in it.
	replica   string
	snapshots []snapshots.Snapshot
	open      func() (state.Reader, io.Closer, error)
	// isTooLong means that the replay did not fit into memory, so that its end is unknown.
	isTooLong bool
}

const tableSource, snapshotSource, logSource, backupSource = "table", "snapshot", "log", "backup"

// compare orders sources by how much of the history they may have. Terms do not tell: a folder that was rolled back
// counts them anew.
func (s *Source) compare(o *Source) int {
	switch {
	case s.isTooLong && !o.isTooLong:
		return 1
	case o.isTooLong && !s.isTooLong:
		return -1
	}
	return cmp.Or(s.Version.Compare(o.Version), cmp.Compare(s.Index, o.Index))
}

// foundLog is what can be read of a member's log.
type foundLog struct {
	replica, member     string
	lastIndex, lastTerm uint64
	get                 func(uint64, *raft.Log) error
}

// findLogs returns the entries that the files in a folder have, and the log itself if it opens.
func findLogs(cfg Config) ([]foundLog, io.Closer) {
	salvaged := logstore.Salvage(stoppedLogConfig(cfg))
	logs := []foundLog{{cfg.Dir, cfg.ID, salvaged.LastIndex, salvaged.LastTerm, salvaged.GetLog}}
	files := stoppedLogConfig(cfg)
	files.AllowDamage = true
	files.Excuse = func(uint64, error) bool { return true } // another state may need only later entries
	store, err := openStoppedLog(files)
	if err != nil {
		return logs, io.NopCloser(nil)
	}
	_, id, _ := store.Identity()
	logs[0].member = cmp.Or(cfg.ID, id)
	var l raft.Log
	if last, _ := store.LastIndex(); store.GetLog(last, &l) == nil {
		logs = append(logs, foundLog{cfg.Dir, logs[0].member, last, l.Term, store.GetLog})
	}
	return logs, store
}

// findSources lists the states in a folder. It takes all tables, because the file that names the current one may be lost.
func findSources(cfg Config, logs []foundLog) (found []*Source) {
	kept := snapshots.ListReadable(filepath.Join(cfg.Dir, snapFolder))
	add := func(kind, dir string, open func() (state.Reader, io.Closer, error)) {
		found = append(found, &Source{Kind: kind, Path: dir, replica: cfg.Dir, snapshots: kept, open: open})
	}
	open := func(dir string) (state.Reader, io.Closer, error) {
		t, err := openStoppedTable(cfg, dir)
		return t, t, err
	}
	tables, _ := os.ReadDir(filepath.Join(cfg.Dir, stateFolder))
	for _, e := range tables {
		if dir := filepath.Join(cfg.Dir, stateFolder, e.Name()); e.IsDir() && len(e.Name()) == stateDigits {
			add(tableSource, dir, func() (state.Reader, io.Closer, error) { return open(dir) })
		}
	}
	for _, one := range kept {
		add(snapshotSource, filepath.Dir(one.CheckpointDir()), func() (state.Reader, io.Closer, error) {
			// Pebble would not miss one of its write-ahead logs.
			if size, err := (bundle.Folder{Dir: one.CheckpointDir(), Key: cfg.Key}).Size(); err != nil || size < one.Size {
				return nil, nil, cmp.Or(err, errors.New("some of its files are missing or truncated"))
			}
			return open(one.CheckpointDir())
		})
	}
	if slices.ContainsFunc(logs, func(l foundLog) bool { return l.get(1, &raft.Log{}) == nil }) {
		add(logSource, cfg.Dir, func() (state.Reader, io.Closer, error) { return table.NewMemory(), io.NopCloser(nil), nil })
	}
	return found
}

// measure replays the logs in memory.
func (s *Source) measure(ctx context.Context, logs []foundLog) error {
	base, closer, err := s.open()
	if err != nil {
		return err
	}
	defer closer.Close()
	_, err = s.replay(ctx, newOverlay(borrowed{base}), logs)
	s.isTooLong = protocol.KindOf(err) == protocol.LimitExceeded
	if s.isTooLong {
		return nil
	}
	return err
}

// replay applies all entries that continue the state in t. logs has the newest log first, as an election would choose.
func (s *Source) replay(ctx context.Context, t state.Table, logs []foundLog) (*state.Machine, error) {
	machine, err := state.Open(t)
	if err != nil {
		return nil, err
	}
	applied, appliedTerm := machine.Applied()
	s.Index, s.Term = applied, appliedTerm
	for _, one := range s.snapshots {
		if one.StateIndex == applied && one.StateTerm == appliedTerm && one.Index > s.Index {
			s.Index, s.Term = one.Index, one.Term
		}
	}
	for ctx.Err() == nil {
		s.Version = machine.Version()
		members, err := state.MetaMembers(t)
		if err != nil {
			return nil, err
		}
		l := s.nextEntry(logs, members)
		if l == nil {
			return machine, nil
		}
		if l.Type == raft.LogCommand {
			if _, err := machine.Apply(l.Index, l.Term, l.Data); err != nil {
				return nil, err
			}
		}
		s.Index, s.Term = l.Index, l.Term
	}
	return nil, ctx.Err()
}

// nextEntry returns the entry after s.Index, or nil. Two logs that have an entry of the same index and term agree up to
// it, but only within one Raft group. Each recovery starts a group with new member ids.
func (s *Source) nextEntry(logs []foundLog, members []*record.MetaMember) *raft.Log {
	for _, log := range logs {
		isOwn := log.replica == s.replica
		if !isOwn && !slices.ContainsFunc(members, func(m *record.MetaMember) bool { return m.GetId() == log.member }) {
			continue
		}
		var last, next raft.Log
		err := log.get(s.Index, &last)
		if err == nil && last.Term != s.Term || err != nil && !isOwn {
			continue
		}
		if !last.AppendedAt.IsZero() {
			s.Written = last.AppendedAt
		}
		if log.get(s.Index+1, &next) == nil && next.Index == s.Index+1 && next.Term >= s.Term {
			return &next
		}
	}
	return nil
}
