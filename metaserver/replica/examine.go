package replica

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver/replica/logstore"
	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
)

// examineCache is the cache of a table that is read once, in bytes.
const examineCache = 16 << 20

// Condition describes the folder of a stopped replica, as far as it can be read.
type Condition struct {
	// Survivor is set as far as the log tells. Its Version is zero if it is unknown.
	Survivor
	// Damage is why a replica cannot run on the folder, or nil.
	Damage error
	// HasLogEnd means that Index is the last entry that the member has stored, and nothing in the folder says otherwise.
	HasLogEnd bool
	// Metaservers and Nodes are rows of the table.
	Metaservers []*record.MetaMember
	Nodes       []*record.Node
}

// Examine reads the folder cfg.Dir, and changes nothing. With readAll, it checks the whole table. An
// error means that the folder could not be judged. cfg needs Dir, Cluster and Key.
func Examine(cfg Config, readAll bool) (c Condition, err error) {
	cfg = cfg.withDefaultLimits()
	note := func(part metadamage.Part, cause error) {
		if isObstacle(cause) {
			err = cmp.Or(err, cause)
		} else {
			c.Damage = cmp.Or(c.Damage, metadamage.New(part, cfg.Dir, cause))
		}
	}
	var e evidence
	t, tableErr := openCurrentTable(cfg)
	var machine *state.Machine
	if tableErr == nil {
		defer t.Close()
		changes := newOverlay(t.View())
		defer changes.Close()
		machine, tableErr = state.Open(changes)
		if tableErr == nil {
			e.applied, e.appliedTerm = machine.Applied()
			tableErr = c.readTable(changes, readAll)
		}
	}
	note(metadamage.Table, tableErr)
	if all := snapshots.ListReadable(filepath.Join(cfg.Dir, snapFolder)); len(all) > 0 {
		e.snapshot, e.hasSnapshot = all[0], true
	}
	files := stoppedLogConfig(cfg)
	files.AllowDamage = true
	log, logErr := openStoppedLog(files)
	if logErr != nil {
		note(metadamage.Log, logErr)
		return c, err
	}
	defer log.Close()
	c.Cluster, c.ID, _ = log.Identity()
	e.first, _ = log.FirstIndex()
	e.last, _ = log.LastIndex()
	if tableErr == nil {
		note(metadamage.Log, e.assumeRepair(cfg, log, machine))
	}
	if tableErr != nil || e.applied < e.snapshot.StateIndex {
		machine = nil
	}
	note(metadamage.Log, c.readLog(log, &e, machine))
	needsSnapshot, historyErr := checkHistory(e)
	note(metadamage.History, historyErr)
	if needsSnapshot && tableErr == nil {
		note(metadamage.Snapshot, c.readSnapshot(cfg, e.snapshot, readAll))
	}
	if c.ID == "" || c.Index == 0 {
		note(metadamage.Log, errors.New("it has no entries, or does not name its member"))
	}
	c.HasLogEnd = c.Index > 0 && c.Index >= max(e.last, e.applied)
	return c, err
}

// isObstacle reports whether err says nothing about the content of files.
func isObstacle(err error) bool {
	for _, cause := range []error{fs.ErrPermission, syscall.ENOMEM, syscall.EMFILE, syscall.ENFILE, syscall.ENOSPC, syscall.EROFS, syscall.ENODEV} {
		if errors.Is(err, cause) {
			return true
		}
	}
	return protocol.KindOf(err) == protocol.Unsupported || logstore.IsInUse(err)
}

func openStoppedTable(cfg Config, dir string) (*table.Pebble, error) {
	return table.OpenPebble(table.PebbleConfig{Dir: dir, Key: cfg.Key, ReadOnly: true, CacheBytes: examineCache})
}

func openCurrentTable(cfg Config) (*table.Pebble, error) {
	f := newFolder(cfg, nil)
	name, err := f.currentName()
	if err != nil {
		return nil, err
	}
	if name == "" {
		return nil, protocol.Errorf(protocol.Corrupt, "%s is missing", filepath.Join(stateFolder, currentFile))
	}
	return openStoppedTable(cfg, filepath.Join(f.dir, name))
}

func stoppedLogConfig(cfg Config) logstore.Config {
	return logstore.Config{Path: filepath.Join(cfg.Dir, logFile), Segments: filepath.Join(cfg.Dir, logFolder), Key: cfg.Key, Logger: cfg.Logger}
}

func openStoppedLog(files logstore.Config) (*logstore.Store, error) {
	if info, err := os.Stat(files.Path); err != nil {
		return nil, err
	} else if info.Size() == 0 {
		return nil, protocol.Errorf(protocol.Corrupt, "%s is empty", logFile)
	}
	return logstore.Inspect(files)
}

func (c *Condition) readTable(r state.Reader, readAll bool) (err error) {
	if c.Metaservers, err = state.MetaMembers(r); err != nil {
		return err
	}
	if c.Nodes, err = state.Nodes(r); err != nil || !readAll {
		return err
	}
	if err := r.Scan(nil, nil, func(_, _ []byte) bool { return true }); err != nil || len(c.Metaservers) == 0 {
		return err
	}
	return state.Check(r)
}

// readSnapshot reads the snapshot that the next start would install.
func (c *Condition) readSnapshot(cfg Config, s snapshots.Snapshot, readAll bool) error {
	t, err := openStoppedTable(cfg, s.CheckpointDir())
	if err != nil {
		return err
	}
	defer t.Close()
	row, err := state.ClusterRow(t)
	if err != nil {
		return err
	}
	if applied := row.GetAppliedIndex(); applied != s.StateIndex {
		return protocol.Errorf(protocol.Corrupt, "it ends at entry %d instead of %d", applied, s.StateIndex)
	}
	return c.readTable(t, readAll)
}

// readLog reads the entries after the snapshot, and applies them to machine, which may be nil.
func (c *Condition) readLog(log *logstore.Store, e *evidence, machine *state.Machine) error {
	c.Index, c.Term, c.Members = e.snapshot.Index, e.snapshot.Term, membersOf(e.snapshot.Configuration().Servers)
	for i := max(e.first, e.snapshot.Index+1); i <= e.last; i++ {
		var l raft.Log
		if err := log.GetLog(i, &l); err != nil {
			return err
		}
		c.Index, c.Term = i, l.Term
		if i == e.applied {
			e.logTerm = l.Term
		}
		switch {
		case l.Type == raft.LogConfiguration:
			c.MayBeUndone = i > e.applied && c.Voters() > 2
			c.Members = membersOf(raft.DecodeConfiguration(l.Data).Servers)
		case l.Type == raft.LogCommand && machine != nil:
			if _, err := machine.Apply(l.Index, l.Term, l.Data); protocol.KindOf(err) == protocol.LimitExceeded {
				machine = nil
			} else if err != nil {
				return err
			}
		}
	}
	if machine != nil {
		c.Version = machine.Version()
	}
	return nil
}
