package replica

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver/replica/logstore"
	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/metaserver/state"
)

// Applied entries and snapshots only repeat what the table has. If they are damaged, a start takes a new snapshot and
// compacts the log past the damage. That is an ordinary compaction: the member forgets no vote and no entry that it has
// acknowledged, so it keeps its identity. scrub.go does the same while raft runs.

// repair is the plan for that.
type repair struct {
	// cause is nil if nothing is damaged.
	cause error
	// through is the last entry to delete.
	through uint64
	// snapshot is the last entry of the new snapshot, and group its configuration; zero if none is needed.
	snapshot uint64
	group    logstore.Committed
}

// planRepair reads the log, and changes nothing. It returns the damage as an error if the table cannot replace it. It
// skips the old entries that a leader has kept for other members. Their damage is found if they are sent (scrub.go).
func (r *Replica) planRepair(g *generation) (p repair, err error) {
	newest, _ := r.snapshots.Newest()
	p.through, p.cause = r.logs.FindDamageFrom(newest.Index - min(newest.Index, defaultTrailingLogs))
	if p.cause != nil && metadamage.Of(p.cause) == nil {
		return p, p.cause
	}
	first, _ := r.logs.FirstIndex()
	last, _ := r.logs.LastIndex()
	applied, appliedTerm := g.machine.Applied()
	lostSnapshot, err := r.snapshots.Damage()
	p.cause = cmp.Or(p.cause, err)
	if first > newest.Index+1 {
		p.through = max(p.through, first-1)
		p.cause = cmp.Or(p.cause, metadamage.New(metadamage.Snapshot, filepath.Join(r.cfg.Dir, snapFolder),
			fmt.Errorf("the log begins at entry %d, and no snapshot covers the entries before it", first)))
	}
	switch {
	case p.cause == nil:
		return p, nil
	case max(applied, lostSnapshot) > max(last, newest.Index):
		return p, p.cause
	case p.through == 0 || p.through < newest.Index:
		return p, nil
	case p.through == newest.Index:
		// Only that entry could show that the later ones are left from before a leader's snapshot (clearForeignLog).
		if applied > newest.Index || last == newest.Index || r.termOf(newest.Index+1) == newest.Term {
			return p, nil
		}
		return p, p.cause
	case p.through > applied, p.through < applied && r.termOf(applied) != appliedTerm:
		return p, p.cause
	}
	p.group = r.findCommittedGroup(p.through, applied)
	if p.group.Index == 0 {
		return p, p.cause
	}
	p.snapshot = max(applied, p.group.Index)
	return p, nil
}

// termOf returns 0 if the log lacks the entry.
func (r *Replica) termOf(index uint64) uint64 {
	var l raft.Log
	if r.logs.GetLog(index, &l) != nil {
		return 0
	}
	return l.Term
}

// findCommittedGroup returns the configuration at the entry applied, or a later committed one that the log has. It
// returns zero if that may be in the entries up to damaged.
func (r *Replica) findCommittedGroup(damaged, applied uint64) logstore.Committed {
	for i := applied; i > damaged; i-- {
		var l raft.Log
		if r.logs.GetLog(i, &l) != nil {
			return logstore.Committed{}
		}
		if l.Type == raft.LogConfiguration {
			return logstore.Committed{Index: i, Term: l.Term, Configuration: l.Data}
		}
	}
	saved := r.logs.Committed()
	if saved.Index > applied && (saved.Term == 0 || r.termOf(saved.Index) != saved.Term) {
		return logstore.Committed{}
	}
	return saved
}

// repairFromTable can be repeated after a crash at any point.
func (r *Replica) repairFromTable(g *generation) error {
	p, err := r.planRepair(g)
	if err != nil || p.cause == nil {
		return err
	}
	// After a killed process, the table's last batches may be only in the page cache.
	if err := g.table.Sync(); err != nil {
		return err
	}
	if err := r.snapshots.RemoveDamaged(); err != nil {
		return err
	}
	if p.snapshot > 0 {
		if err := r.snapshotTable(g, p.snapshot, p.group); err != nil {
			return err
		}
	}
	if err := r.logs.DeleteRange(0, p.through); err != nil {
		return err
	}
	r.reportRepair(p.cause)
	return nil
}

// snapshotTable takes a snapshot at the committed entry index, before raft runs.
func (r *Replica) snapshotTable(g *generation, index uint64, group logstore.Committed) error {
	applied, term := g.machine.Applied()
	for i := applied + 1; i <= index; i++ {
		var l raft.Log
		err := r.logs.GetLog(i, &l)
		if err == nil && l.Type == raft.LogCommand {
			_, err = g.machine.Apply(l.Index, l.Term, l.Data)
		}
		if err != nil {
			return g.applyError(err)
		}
		term = l.Term
	}
	c, err := newCheckpoint(g, r.snapshots)
	if err != nil {
		return err
	}
	defer c.Release()
	sink, err := r.snapshots.Create(1, index, term, raft.DecodeConfiguration(group.Configuration), group.Index, nil)
	if err != nil {
		return err
	}
	if err := c.Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// openPastDamage lets a read-only replica do without the entries that p would replace by a snapshot.
func (r *Replica) openPastDamage(g *generation, p repair) {
	applied, _ := g.machine.Applied()
	r.committed.learn(p.group.Index, raft.DecodeConfiguration(p.group.Configuration).Servers)
	r.progress.publish(applied, g.machine)
}

// assumeRepair changes the evidence of a stopped replica to what its next start will make of it.
func (e *evidence) assumeRepair(cfg Config, log *logstore.Store, machine *state.Machine) (err error) {
	r := &Replica{cfg: cfg, logs: log}
	r.snapshots, err = snapshots.Open(snapshots.Config{Dir: filepath.Join(cfg.Dir, snapFolder), ReadOnly: true, AllowDamage: true})
	if err != nil {
		return err
	}
	p, err := r.planRepair(&generation{machine: machine})
	if err != nil || p.snapshot == 0 {
		return err
	}
	e.snapshot, e.hasSnapshot = snapshots.Snapshot{Index: e.applied, Term: e.appliedTerm, StateIndex: e.applied, StateTerm: e.appliedTerm}, true
	for _, m := range membersOf(raft.DecodeConfiguration(p.group.Configuration).Servers) {
		e.snapshot.Servers = append(e.snapshot.Servers, snapshots.Server{ID: m.ID, Address: m.RaftAddress, Voter: m.Voter})
	}
	return nil
}

func (r *Replica) reportRepair(cause error) {
	r.cfg.Logger.Warn("damaged metadata was replaced from the metadata table, and nothing is lost; the disk may be failing", "damage", cause)
	if r.cfg.OnRepair != nil {
		r.cfg.OnRepair(cause)
	}
}

func committedOf(s snapshots.Snapshot) logstore.Committed {
	return logstore.Committed{Index: s.ConfigurationIndex, Configuration: raft.EncodeConfiguration(s.Configuration())}
}
