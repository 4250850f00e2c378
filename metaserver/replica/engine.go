package replica

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/metaserver/replica/logstore"
)

// engine is the raft instance with its transport. It is replaced if it is wedged or needs other timeouts, or when a
// snapshot from the leader shows that the local log has diverged. The log is then deleted, but the old instance still
// remembers its last entry, so it would vote for members that lack committed entries, and forever reject the entries
// after the snapshot. A new instance knows only the snapshot.
type engine struct {
	notify chan bool
	raft   atomic.Pointer[raft.Raft]
	// acked records the entries that followers have acknowledged. It is kept when raft is replaced.
	acked link.Ledger
	// hasLongTimeouts is set while all voters are in this process (together.go).
	hasLongTimeouts atomic.Bool

	// mu guards transport, and keeps replacing and closing from running at the same time.
	mu        sync.Mutex
	transport *link.Transport
	closed    bool
	replacing sync.WaitGroup
}

// raftNode returns the current raft.
func (r *Replica) raftNode() *raft.Raft { return r.engine.raft.Load() }

// startRaft starts raft on the folder as it is now.
func (r *Replica) startRaft() error {
	rc, err := r.cfg.raftConfig(r.id, r.engine.notify, r.engine.hasLongTimeouts.Load())
	if err != nil {
		return err
	}
	transport := link.NewTransport(&raft.NetworkTransportConfig{
		Stream: r.layer.Stream(), MaxPool: MaxConnectionsPerMember, MaxRPCsInFlight: 1,
		Timeout: r.cfg.DialTimeout, Logger: newRaftLogger(r.cfg.Logger), ServerAddressProvider: link.ByID{},
	}, r.id, r.logs.Term, &r.engine.acked)
	if r.cfg.ReadOnly {
		r.engine.transport = transport
		if err := r.startIdleRaft(rc); err != nil {
			return errors.Join(err, transport.Close())
		}
		return nil
	}
	machine := &fsm{
		states: r.states, folder: r.folder, snapshots: r.snapshots, logs: r.logs, progress: r.progress, committed: &r.committed,
		fatal: r.fail, healthy: r.checkHealthy, replace: r.replaceDivergedRaft,
	}
	r.logs.StartAnswering()
	node, err := raft.NewRaft(rc, machine, retainingLog{failStopLog{witnessedLog{r.logs, r}}}, r.logs, r.snapshots, trackedTransport{transport, r})
	if err != nil {
		return errors.Join(err, transport.Close())
	}
	r.engine.transport = transport
	r.engine.raft.Store(node)
	return nil
}

// failStopLog keeps a failed log from ending the process, which also serves other disks: raft panics if it cannot read
// a committed entry. A failed log returns only after the port is closed, and a failed replica applies nothing, so the
// empty entry that raft gets instead has no effect.
type failStopLog struct{ witnessedLog }

func (l failStopLog) GetLog(index uint64, out *raft.Log) error {
	err := l.Store.GetLog(index, out)
	if err == nil || !l.HasReleasedCallers() || l.Err() == nil {
		return err
	}
	l.r.fail(l.Err())
	*out = raft.Log{Index: index, Type: raft.LogNoop}
	return nil
}

// replaceDivergedRaft is called from the FSM goroutine.
func (r *Replica) replaceDivergedRaft() {
	r.cfg.Logger.Warn("the local log has diverged from the leader's snapshot; raft restarts from the snapshot")
	r.replaceRaft()
}

// replaceWedgedRaft ends a transfer that raft has never finished. That instance would refuse all entries in each term that
// it leads (https://github.com/hashicorp/raft/issues/696).
func (r *Replica) replaceWedgedRaft() {
	r.cfg.Logger.Warn("raft still waits for a leadership transfer of an earlier term; it restarts")
	r.replaceRaft()
}

// replaceRaft restarts raft. The old instance must no longer reach other members, so the Raft port is muted until the new
// one runs.
func (r *Replica) replaceRaft() {
	unmute := r.layer.Mute()
	r.engine.replacing.Go(func() {
		r.engine.mu.Lock()
		defer r.engine.mu.Unlock()
		if r.engine.closed {
			return
		}
		err := errors.Join(r.raftNode().Shutdown().Error(), r.engine.transport.Close())
		if err = errors.Join(err, r.startRaft()); err != nil {
			r.fail(err)
			return
		}
		unmute()
	})
}

// stopRaft stops raft permanently.
func (r *Replica) stopRaft() error {
	r.engine.mu.Lock()
	r.engine.closed = true
	err := errors.Join(r.raftNode().Shutdown().Error(), r.engine.transport.Close())
	r.engine.mu.Unlock()
	r.engine.replacing.Wait()
	return err
}

// clearForeignLog deletes the Raft log if it may have diverged from the applied snapshot at index and term: the log
// either ends before index, or has an entry of another term at index. stale reports the second case, in which a running
// raft instance must be replaced.
func clearForeignLog(logs *logstore.Store, index, term uint64) (stale bool, err error) {
	relation, err := logs.CompareWithSnapshot(index, term)
	if err != nil || relation == logstore.Same {
		return false, err
	}
	return relation == logstore.Another, logs.Clear()
}

// errReplaced is the error for a leader whose snapshot makes this member replace raft.
var errReplaced = errors.New("the snapshot is installed; raft restarts from it")
