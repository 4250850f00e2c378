package replica

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// diskTable is a *table.Pebble. A field of that type would make the compiler instantiate Pebble's generic types again
// in every package that uses a Replica or its Config.
type diskTable interface {
	View() state.View
	Err() error
	Flush()
	ShortenLog(context.Context) error
	Size() uint64
	Sync() error
	Checkpoint(dir string) error
	Close() error
}

// generation is one open state database. Restoring a Raft snapshot creates a new one, and the old one stays open until
// its last reader is done.
type generation struct {
	dir     string
	table   diskTable
	machine *state.Machine
	// refs counts the shared read views (type moment) of this database. The current database has one extra reference,
	// so that it stays open without readers.
	refs int
	// remove means that the folder is deleted when refs becomes 0.
	remove bool
	// fileIDs has the ids of the table files that the last backup has seen, by name.
	fileIDs atomic.Pointer[map[string]protocol.ID]
}

// close closes a state database that has no readers. It does nothing for nil.
func (g *generation) close() error {
	if g == nil {
		return nil
	}
	return g.table.Close()
}

// moment is a point-in-time view of a state database, shared by all readers that arrive between two applied batches.
type moment struct {
	state.View
	of   *generation
	refs int

	// The cluster's row is decoded at its first use: from encoded, or from the view if that is nil.
	encoded state.EncodedCluster
	decode  sync.Once
	cluster *record.Cluster
	err     error
}

// ClusterRow implements state.Moment.
func (m *moment) ClusterRow() (*record.Cluster, error) {
	m.decode.Do(func() {
		if m.encoded != nil {
			m.cluster, m.err = m.encoded.Decode()
		} else {
			m.cluster, m.err = state.ClusterRow(m.View)
		}
	})
	return m.cluster, m.err
}

// states holds the current state database, and counts the readers of each open one. Only raft's FSM goroutine replaces
// the database or uses its state machine.
type states struct {
	mu      sync.Mutex
	current *generation
	shared  *moment
	// cluster caches the current database's encoded cluster record. It is nil if unknown, for example while a batch is
	// being applied.
	cluster state.EncodedCluster
	closed  bool
	// open counts the open state databases. idle is closed once close has been called and the last of them is closed.
	open int
	idle chan struct{}
	errs []error

	onFailedRead func(error) error
}

func newStates(g *generation, onFailedRead func(error) error) *states {
	g.refs = 1
	return &states{current: g, onFailedRead: onFailedRead, open: 1, idle: make(chan struct{})}
}

// view returns a view of the current state.
func (s *states) view() (state.View, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errClosed()
	}
	if s.shared == nil {
		s.shared = &moment{View: watchedView{s.current.table.View(), s.onFailedRead}, encoded: s.cluster, of: s.current, refs: 1}
		s.current.refs++
	}
	s.shared.refs++
	return &reading{moment: s.shared, states: s}, nil
}

// beginApply is called before a batch changes the table.
func (s *states) beginApply() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cluster = nil
}

// publishApplied makes the next reader see the last batch. It is called after the batch was
// written, and before any proposer gets its result.
func (s *states) publishApplied() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cluster = s.current.machine.EncodedCluster()
	s.releaseShared()
}

func (s *states) releaseShared() {
	if m := s.shared; m != nil {
		s.shared = nil
		s.releaseMoment(m)
	}
}

func (s *states) releaseMoment(m *moment) {
	if m.refs--; m.refs == 0 {
		s.errs = append(s.errs, m.View.Close())
		s.releaseGeneration(m.of)
	}
}

// releaseGeneration drops one reference to the state database g, and closes g if that was the last.
func (s *states) releaseGeneration(g *generation) {
	if g.refs--; g.refs > 0 {
		return
	}
	s.errs = append(s.errs, g.table.Close())
	if g.remove {
		s.errs = append(s.errs, os.RemoveAll(g.dir))
	}
	if s.open--; s.open == 0 && s.closed {
		close(s.idle)
	}
}

// replace makes g the current state database. The old one's folder is deleted when its last reader is done.
func (s *states) replace(g *generation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g.refs = 1
	s.open++
	old := s.current
	s.current, s.cluster = g, nil
	s.releaseShared()
	old.remove = true
	s.releaseGeneration(old)
}

// lastReads is how much longer close waits for running reads after its caller has given up. Reads normally finish far
// sooner, and the database cannot be reopened until they have.
const lastReads = time.Second

// close refuses new readers. It waits until all readers and tables are closed, or until
// lastReads after giveUp was closed.
func (s *states) close(giveUp <-chan struct{}) error {
	s.mu.Lock()
	if !s.closed {
		s.closed = true
		s.releaseShared()
		s.releaseGeneration(s.current)
	}
	s.mu.Unlock()
	select {
	case <-s.idle:
	case <-giveUp:
		select {
		case <-s.idle:
		case <-time.After(lastReads):
			return protocol.Errorf(protocol.Unavailable, "replica: views are still open")
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.errs...)
}

// flush writes the state's changes from memory to disk, so that the space of deleted rows
// can be freed.
func (s *states) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.current.table.Flush()
	}
}

// reading is one reader's handle on a shared view (moment).
type reading struct {
	*moment
	states *states
	once   sync.Once
}

// Close releases this reader's reference to the shared view. It is idempotent.
func (v *reading) Close() error {
	v.once.Do(func() {
		v.states.mu.Lock()
		defer v.states.mu.Unlock()
		v.states.releaseMoment(v.moment)
	})
	return nil
}

func errClosed() error { return protocol.Errorf(protocol.Unavailable, "replica: closed") }
