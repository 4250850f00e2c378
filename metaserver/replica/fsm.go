package replica

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/metaserver/replica/logstore"
	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// fsm hands committed entries to the state machine. Raft calls it from one goroutine, the applier; only FSMSnapshot
// runs concurrently.
type fsm struct {
	states    *states
	folder    *folder
	snapshots *snapshots.Store
	logs      *logstore.Store
	progress  *progress
	committed *committed
	// fatal stops the replica permanently with an error, which healthy returns from then on.
	fatal   func(error)
	healthy func() error
	// replace stops the current raft and starts a new one. Until that runs, the port is
	// closed.
	replace func()
}

var _ raft.BatchingFSM = (*fsm)(nil)

// applied is the response in an entry's future: one result for each command, or the failure that
// ended the replica.
type applied struct {
	results []*record.Result
	err     error
}

// Apply applies one entry.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries in order. Each becomes one atomic batch in the state, together
// with the entry's index and term, so entries that were applied before are skipped. Readers
// see the new state before any proposer gets its result.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	out := make([]any, len(logs))
	f.states.beginApply()
	for i, l := range logs {
		switch l.Type {
		case raft.LogCommand:
			out[i] = f.applyEntry(l)
		case raft.LogConfiguration:
			f.committed.learn(l.Index, raft.DecodeConfiguration(l.Data).Servers)
			if err := f.logs.SetCommitted(logstore.Committed{Index: l.Index, Term: l.Term, Configuration: l.Data}); err != nil {
				f.fatal(err)
			}
		}
	}
	f.states.publishApplied()
	m := f.states.current.machine
	end := logs[len(logs)-1]
	f.progress.publish(end.Index, m)
	return out
}

func (f *fsm) applyEntry(l *raft.Log) applied {
	if err := f.healthy(); err != nil {
		return applied{err: err}
	}
	results, err := f.states.current.machine.Apply(l.Index, l.Term, l.Data)
	if err != nil {
		err = f.states.current.applyError(err)
		f.fatal(err)
		return applied{err: err}
	}
	return applied{results: results}
}

// applyError marks a failure to apply an entry as damage, if the content of the table is to blame.
func (g *generation) applyError(err error) error {
	if errors.Is(err, state.ErrDiverged) || protocol.KindOf(err) == protocol.Corrupt {
		return metadamage.Classify(metadamage.Table, g.dir, err)
	}
	return cmp.Or(g.table.Err(), err)
}

// Snapshot takes a checkpoint of the state, exactly as the entries applied so far have left
// it. It only makes hard links, so it costs little.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.healthy(); err != nil {
		return nil, err
	}
	return newCheckpoint(f.states.current, f.snapshots)
}

func newCheckpoint(g *generation, store *snapshots.Store) (raft.FSMSnapshot, error) {
	c := &checkpoint{snapshots.Checkpoint{Dir: store.ScratchPath()}}
	c.Index, c.Term = g.machine.Applied()
	c.Level = g.machine.Level()
	if err := g.table.Checkpoint(c.Dir); err != nil {
		return nil, err
	}
	return c, nil
}

// Restore replaces the state by a snapshot that has just arrived, unless the state is
// already as new. It also deletes the log if that does not match the snapshot. It reads
// only the header of the stream, because the snapshot store already has the bytes, verified
// and durable. If the process crashes in the middle, the next start does the rest.
func (f *fsm) Restore(r io.ReadCloser) error {
	h, err := bundle.ReadHeader(r)
	if err != nil {
		return err
	}
	if err := f.healthy(); err != nil {
		return err
	}
	one, ok := f.snapshots.Find(h.Index, h.Term)
	if !ok {
		return protocol.Errorf(protocol.NotFound, "restore: no snapshot of entry %d, term %d", h.Index, h.Term)
	}
	if err := f.logs.SetCommitted(committedOf(one)); err != nil {
		return err
	}
	if have, _ := f.states.current.machine.Applied(); have < one.StateIndex {
		g, err := f.folder.installSnapshot(one)
		if err != nil {
			return err
		}
		f.states.replace(g)
	}
	f.logs.SetSnapshot(one.Index, one.Term)
	f.committed.learn(one.ConfigurationIndex, one.Configuration().Servers)
	f.progress.publish(one.Index, f.states.current.machine)
	stale, err := clearForeignLog(f.logs, one.Index, one.Term)
	if stale && err == nil {
		f.replace()
		return errReplaced
	}
	return err
}

// checkpoint is a Pebble checkpoint that is about to be added to the snapshot store.
type checkpoint struct{ snapshots.Checkpoint }

// Persist adds the checkpoint to the snapshot store. All its files are durable already.
func (c *checkpoint) Persist(s raft.SnapshotSink) error {
	k, ok := s.(*snapshots.Sink)
	if !ok {
		return protocol.Errorf(protocol.Internal, "snapshot: the sink belongs to another snapshot store")
	}
	return k.AddCheckpoint(c.Checkpoint)
}

// Release removes the checkpoint if it was not added to the store.
func (c *checkpoint) Release() { _ = os.RemoveAll(c.Dir) }

// progress tracks the last applied log index and metadata version, and wakes the goroutines that wait for a later
// version.
type progress struct {
	mu      sync.Mutex
	index   uint64
	version protocol.Version
	// mirror is the member that the applied state waits for, and stored how far each member has come (mirror.go).
	mirror            string
	stored            map[string]storedLog
	mirrorLacksBlocks bool
	wake              chan struct{}
}

func (p *progress) publish(index uint64, m *state.Machine) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.index, p.version, p.mirror = max(p.index, index), m.Version(), m.AwaitedMember()
	p.mirrorLacksBlocks = m.HasUnmirroredBlocks()
	p.wakeWaiters()
}

// wakeWaiters must be called with mu held.
func (p *progress) wakeWaiters() {
	if p.wake != nil {
		close(p.wake)
		p.wake = nil
	}
}

func (p *progress) read() (uint64, protocol.Version) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.index, p.version
}

// awaitVersion returns once version has been reached, or with ctx's error.
func (p *progress) awaitVersion(ctx context.Context, version protocol.Version) error {
	return p.await(ctx, func() bool { return !p.version.Less(version) })
}

// awaitIndex returns once the command at index has been applied, or with ctx's error.
func (p *progress) awaitIndex(ctx context.Context, index uint64) error {
	return p.await(ctx, func() bool { return p.index >= index })
}

// await calls isReached with mu held.
func (p *progress) await(ctx context.Context, isReached func() bool) error {
	for {
		p.mu.Lock()
		if isReached() {
			p.mu.Unlock()
			return nil
		}
		if p.wake == nil {
			p.wake = make(chan struct{})
		}
		wake := p.wake
		p.mu.Unlock()
		select {
		case <-wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
