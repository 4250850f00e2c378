package replica

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/metaserver/replica/logstore"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// rule is a part of a rule for linearizable reads or for the mirror (doc.go) that mutation tests can switch off.
type rule uint8

const (
	inEveryQuorum rule = iota + 1
	wholeLog
	witnessed
	changeNotedFirst
	shownStays

	askedAfter
	fromMajority
	noHigherTerm
	ownEntryFirst
	sameVoters
	commitApplied

	resultMirrored
	viewMirrored
	pauseLogged
	aloneMirrored
)

// replayed is the effect of the entries that the table lacks. It is immutable.
type replayed struct {
	// extend turns a view of the table into the state at the end of the log, also after the table has applied some of the
	// entries. A field with the B-tree's generic type would make every importer compile that again.
	extend      func(base state.View) state.View
	generation  uint32
	lastCommand uint64
	// servers is the last configuration in the log, and mayBeUndone is as in Survivor.
	servers     []raft.Server
	mayBeUndone bool
}

// replayCache has the result of the last replay, and the log for which it holds.
type replayCache struct {
	mu                         sync.Mutex
	index, term, configuration uint64
	result                     *replayed
	err                        error
}

// ViewAlone returns a linearizable view without a leader, which the caller closes. The error is Unavailable unless this
// member provably has every acknowledged write. It needs Config.Witness.
func (r *Replica) ViewAlone() (state.View, error) {
	if err := r.checkServing(); err != nil {
		return nil, err
	}
	v, err := r.viewWholeLog()
	if err != nil {
		return nil, protocol.Errorf(protocol.Unavailable, "metaserver %s cannot serve reads without a leader: %w", r.id, err)
	}
	return v, nil
}

func (r *Replica) viewWholeLog() (state.View, error) {
	c := &r.replayed
	c.mu.Lock()
	defer c.mu.Unlock()
	// The view comes first, so that it has no entry beyond index. Under the lock, it is not older than that of the replay.
	base, err := r.states.view()
	if err != nil {
		return nil, err
	}
	committed := r.committed.newest()
	index, term := r.lastEntry()
	// lastEntry falls back to the snapshot if it cannot read the log, and the replica learns of that failure only later.
	if err := r.logs.Err(); err != nil {
		return nil, errors.Join(err, base.Close())
	}
	// The log does not change without a leader, so a passing error would stay in the cache for the whole outage.
	mayPass := c.err != nil && protocol.KindOf(c.err) != protocol.LimitExceeded
	if mayPass || c.index == 0 || c.index != index || c.term != term || c.configuration != committed.index {
		c.index, c.term, c.configuration = index, term, committed.index
		c.result, c.err = r.replayInMemory(base, committed, index)
	}
	err = c.err
	if err == nil {
		err = r.checkMayReadAlone(c.result, index)
	}
	if err != nil {
		return nil, errors.Join(err, base.Close())
	}
	if !r.leftOut.enforces(wholeLog) {
		return base, nil
	}
	return c.result.extend(base), nil
}

func (r *Replica) replayInMemory(base state.View, committed configuration, last uint64) (*replayed, error) {
	table := newOverlay(base)
	machine, err := state.Open(table)
	if err != nil {
		return nil, err
	}
	applied, _ := machine.Applied()
	snapshot, _ := r.snapshots.Newest()
	if applied < snapshot.StateIndex || last < max(applied, snapshot.Index) {
		return nil, errors.New("it has not finished installing a snapshot")
	}
	result := &replayed{extend: table.layOver, servers: committed.servers}
	for i := max(applied, snapshot.Index) + 1; i <= last; i++ {
		var l raft.Log
		err := r.logs.GetLog(i, &l)
		switch {
		case err != nil:
		case l.Type == raft.LogCommand:
			_, err = machine.Apply(l.Index, l.Term, l.Data)
		case l.Type == raft.LogConfiguration && i > committed.index:
			result.mayBeUndone = len(votersOf(result.servers)) > 2
			result.servers = raft.DecodeConfiguration(l.Data).Servers
		}
		if err != nil {
			return nil, err
		}
	}
	result.generation = machine.Version().Generation
	result.lastCommand, _ = machine.Applied()
	return result, nil
}

func (r *Replica) checkMayReadAlone(log *replayed, last uint64) error {
	voters := votersOf(log.servers)
	switch {
	case r.cfg.Witness == nil:
		return errors.New("it is not run by `ashlar server`")
	case log.generation == 0:
		return errors.New("it has no metadata yet")
	case (!hasServer(voters, r.id) || len(voters) > 2 || log.mayBeUndone) && r.leftOut.enforces(inEveryQuorum):
		return errors.New("the other voters can commit without it")
	}
	for _, other := range voters {
		if string(other.ID) != r.id && r.leftOut.enforces(witnessed) {
			return r.cfg.Witness.Admit(string(other.ID), readonly.Position{Generation: log.generation, Index: last}, log.lastCommand)
		}
	}
	return nil
}

// checkNotOvertaken fails on a leader that has not yet applied an entry which the other voter has shown to a reader.
func (r *Replica) checkNotOvertaken() error {
	if r.cfg.Witness == nil || !r.leftOut.enforces(shownStays) {
		return nil
	}
	if applied, _ := r.progress.read(); applied < r.cfg.Witness.Shown() {
		return protocol.Errorf(protocol.Unavailable, "this leader has not yet applied all that the other voter has served; try again")
	}
	return nil
}

// witnessedLog tells Config.Witness of a leader's change of the configuration before it stores it. The change takes
// effect when it is stored, and may let the leader commit without the other voter.
type witnessedLog struct {
	*logstore.Store
	r *Replica
}

func (w witnessedLog) StoreLogs(logs []*raft.Log) error {
	r := w.r
	if r.cfg.Witness == nil || !r.joined.Load() || r.raftNode().State() != raft.Leader || !r.leftOut.enforces(changeNotedFirst) {
		return w.Store.StoreLogs(logs)
	}
	for _, l := range logs {
		if l.Type == raft.LogConfiguration && len(votersOf(r.committed.newest().servers)) <= 2 {
			r.cfg.Witness.NoteDurably(readonly.Position{Generation: r.Version().Generation, Index: l.Index})
		}
	}
	return w.Store.StoreLogs(logs)
}

// changeConfiguration calls begin, and waits for that change. A hung witness must refuse it here: raft adopts a
// configuration even if StoreLogs fails, and all writes wait while StoreLogs does.
func (r *Replica) changeConfiguration(ctx context.Context, begin func() raft.IndexFuture) error {
	change := func() error { return r.awaitConfiguration(ctx, begin()) }
	if r.cfg.Witness == nil || len(votersOf(r.committed.newest().servers)) > 2 {
		return change()
	}
	return r.cfg.Witness.DuringChange(change)
}

// Stalled returns how long the current write to the log had taken at the last periodic check, without the pauses of this
// process; 0 if there is none.
func (r *Replica) Stalled() time.Duration {
	return min(r.logs.Stalled(), time.Duration(r.watcher.stalled.Load()))
}
