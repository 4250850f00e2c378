package replica

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// Survivor describes the folder of one member whose group has lost its majority.
type Survivor struct {
	Cluster protocol.ID
	// ID is the member's id. Members is its group according to its log.
	ID      string
	Members []Member
	// MayBeUndone is set if the Raft configuration entry that Members comes from may have been overwritten in the
	// group's log. That requires a leader elected without the entry, which is possible only if the group previously had
	// more than two voters.
	MayBeUndone bool
	// Index and Term are those of the last entry in the member's log, and Version is the metadata version after that
	// entry. Of two surviving members, the one with the higher Term has the newer log, even if its Index is lower. Only
	// the one with the lower Term can have trailing entries that the group has discarded.
	Index, Term uint64
	Version     protocol.Version
	// Written is when the leader wrote the last entry, by its wall clock, for display. It is zero if the log does not
	// record it.
	Written time.Time
}

// Voters counts the voters among Members.
func (s Survivor) Voters() (n int) {
	for _, m := range s.Members {
		if m.Voter {
			n++
		}
	}
	return n
}

// Describe reads the log in cfg.Dir, on which no replica may run. cfg needs Dir and Cluster.
func Describe(cfg Config) (s Survivor, err error) {
	cfg.ReadOnly = cfg.ReadOnly || readonly.IsFile(filepath.Join(cfg.Dir, logFile))
	r := &Replica{cfg: cfg.withDefaultLimits(), progress: &progress{}, ended: make(chan struct{})}
	defer func() { err = errors.Join(err, r.closeDisk(nil)) }()
	if err = r.openDisk(); err != nil {
		return s, err
	}
	return r.describeLog()
}

// BuildSuccessor makes cfg.Dir the folder of a new replica, which is the only voter of a
// new group. cfg.Dir must be empty or missing. The argument from is the folder of the
// survivor. The new state is the survivor's state after all entries in its log. These
// include entries that may not be committed, because they may have been acknowledged.
// BuildSuccessor calls the function look with the new state.
//
// No replica may run on the survivor's folder, which is not changed. cfg needs Dir, ID,
// Cluster and Advertise. After an error, delete cfg.Dir.
func BuildSuccessor(cfg Config, from string, look func(state.Reader) error) (s Survivor, err error) {
	if cfg, err = cfg.withDefaults(); err != nil {
		return s, err
	}
	if entries, err := systemfile.ReadDirWithout(cfg.Dir); err == nil && len(entries) > 0 {
		return s, protocol.Errorf(protocol.InvalidArgument, "%s is not empty", cfg.Dir)
	}
	before := cfg
	before.Dir, before.ID = from, ""
	old := &Replica{cfg: before, progress: &progress{}, ended: make(chan struct{})}
	next := &Replica{cfg: cfg, progress: &progress{}, ended: make(chan struct{})}
	defer func() { err = errors.Join(err, next.closeDisk(nil), old.closeDisk(nil)) }()
	if err = old.openDisk(); err != nil {
		return s, err
	}
	if s, err = old.describeLog(); err != nil {
		return s, err
	}
	if err = next.openDisk(); err != nil {
		return s, err
	}
	var c snapshots.Checkpoint
	if c, s.Version, err = old.replay(next, s.Index, look); err != nil {
		return s, err
	}
	term := old.logs.Term()
	return s, next.addFirstSnapshot(s.Index, term, func(k *snapshots.Sink) error { return k.AddCheckpoint(c) })
}

// describeLog returns what is in the log, and the group according to its last
// configuration.
func (r *Replica) describeLog() (s Survivor, err error) {
	s = Survivor{Cluster: r.Cluster(), ID: r.id}
	committed := r.committed.newest()
	s.Members = membersOf(committed.servers)
	if one, ok := r.snapshots.Newest(); ok {
		s.Index, s.Term, s.Written = one.Index, one.Term, time.UnixMilli(one.TakenUnixMS)
	}
	first, _ := r.logs.FirstIndex()
	last, _ := r.logs.LastIndex()
	// A read-only replica may have damaged entries among the applied ones.
	if applied, term := r.states.current.machine.Applied(); r.cfg.ReadOnly && applied > s.Index {
		s.Index, s.Term = applied, term
	}
	for i := max(first, s.Index+1); i <= last && last > 0; i++ {
		var l raft.Log
		if err := r.logs.GetLog(i, &l); err != nil {
			return s, err
		}
		if l.Type == raft.LogConfiguration && i > committed.index {
			s.MayBeUndone = s.Voters() > 2
			s.Members = membersOf(raft.DecodeConfiguration(l.Data).Servers)
		}
		s.Index, s.Term = i, l.Term
		if !l.AppendedAt.IsZero() {
			s.Written = l.AppendedAt
		}
	}
	return s, nil
}

// Inspect calls look with the state after all entries of the log in cfg.Dir, on which no replica may run. cfg needs Dir
// and Cluster. The state is built in the folder scratch, on the same file system, which is then deleted.
func Inspect(cfg Config, scratch string, look func(state.Reader) error) (err error) {
	r := &Replica{cfg: cfg.withDefaultLimits(), progress: &progress{}, ended: make(chan struct{})}
	defer func() { err = errors.Join(err, r.closeDisk(nil)) }()
	if err = errors.Join(os.RemoveAll(scratch), r.openDisk()); err != nil {
		return err
	}
	s, err := r.describeLog()
	if err != nil {
		return err
	}
	return r.replayCopy(scratch, s.Index, look, func(*generation) error { return nil })
}

// replay applies the log up to entry last to a copy of the state. It makes a checkpoint of
// the result in the folder of the next replica.
func (r *Replica) replay(next *Replica, last uint64, look func(state.Reader) error) (c snapshots.Checkpoint, at protocol.Version, err error) {
	err = r.replayCopy(filepath.Join(next.cfg.Dir, "replay"), last, look, func(g *generation) error {
		c.Dir, c.Level, at = next.snapshots.ScratchPath(), g.machine.Level(), g.machine.Version()
		c.Index, c.Term = g.machine.Applied()
		return errors.Join(g.table.Checkpoint(c.Dir), durablefile.SyncDir(next.cfg.Dir))
	})
	return c, at, err
}

// replayCopy applies the log up to entry last to a copy of the state in the folder copied. It calls look and keep with the
// result, and deletes the folder.
func (r *Replica) replayCopy(copied string, last uint64, look func(state.Reader) error, keep func(*generation) error) (err error) {
	if err = r.states.current.table.Checkpoint(copied); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(copied)) }()
	g, err := (&folder{dir: filepath.Dir(copied), options: r.folder.options}).openState(filepath.Base(copied))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.close()) }()
	applied, _ := g.machine.Applied()
	for i := applied + 1; i <= last; i++ {
		var l raft.Log
		if err = r.logs.GetLog(i, &l); err != nil {
			return err
		}
		if l.Type != raft.LogCommand {
			continue
		}
		if _, err = g.machine.Apply(l.Index, l.Term, l.Data); err != nil {
			return err
		}
	}
	v := g.table.View()
	if err = errors.Join(look(v), v.Close()); err != nil {
		return err
	}
	return keep(g)
}

// addFirstSnapshot makes a state the first snapshot of an empty folder. index is the last
// entry that the snapshot covers, and its only voter is this replica. Later entries will
// have at least this term. The next start restores the snapshot, because the state in the
// folder is older.
func (r *Replica) addFirstSnapshot(index, term uint64, fill func(*snapshots.Sink) error) error {
	self := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(r.id), Address: raft.ServerAddress(r.cfg.Advertise)}}}
	sink, err := r.snapshots.Create(1, index, term, self, index, nil)
	if err != nil {
		return err
	}
	if err := fill(sink.(*snapshots.Sink)); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	if err := r.logs.SetUint64([]byte("CurrentTerm"), term); err != nil {
		return err
	}
	if r.logs.Term() < term {
		return protocol.Errorf(protocol.Disk, "a new folder: the term could not be saved")
	}
	return nil
}
