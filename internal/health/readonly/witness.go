package readonly

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// saveEvery bounds how old the file is after a crash, and so which rollbacks of a disk go unnoticed.
	saveEvery = time.Minute
	// saveTimeout bounds the wait for the file before and after a change of the configuration.
	saveTimeout = 3 * time.Second
	// fileFormat is the whole content of the file, and maxFile bounds it.
	fileFormat, maxFile = "generation %d entry %d.\n", 64
)

// Position is an entry of the Raft log.
type Position struct {
	Generation uint32
	Index      uint64
}

func (p Position) isBefore(q Position) bool {
	return p.Generation < q.Generation || p.Generation == q.Generation && p.Index < q.Index
}

// Witness remembers, outside the disks of a machine, how far the log of its metaservers has come. One of two voters
// cannot tell from its own folder that the other has continued without it. It is safe for concurrent use.
type Witness struct {
	path   string
	member func(id string) (isLocal bool, fault string)
	shown  atomic.Uint64
	wake   chan struct{}

	mu sync.Mutex
	// reached is zero while nothing is known. isLoaded means that no leader has confirmed it in this process.
	reached  Position
	isLoaded bool
	// changes counts the running calls of DuringChange. isEmpty means that Save has emptied the file for them, and has
	// not begun to fill it again.
	changes int
	isEmpty bool

	waits  hung.Guard
	saving sync.Mutex
	saved  Position
}

// OpenWitness reads the file at path. With "", the witness knows only what happens in this process. member reports
// whether a metaserver belongs to this machine, and the fault of its disk, if any, as a cause for Refuse.
func OpenWitness(path string, member func(id string) (isLocal bool, fault string)) *Witness {
	w := &Witness{path: path, member: member, wake: make(chan struct{}, 1), isLoaded: true}
	// A file that cannot be written may have missed changes.
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return w
	}
	defer f.Close()
	var p Position
	if _, err := fmt.Fscanf(io.LimitReader(f, maxFile), fileFormat, &p.Generation, &p.Index); err == nil {
		w.reached, w.saved = p, p
	}
	return w
}

// KnowsLog reports whether the witness has a position.
func (w *Witness) KnowsLog() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.reached != Position{}
}

// IsAheadOf reports whether a log that ends at end lacks an entry which this machine has seen.
func (w *Witness) IsAheadOf(end Position) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return end.isBefore(w.reached)
}

// Fault returns what is known to be wrong with the disk of a metaserver, or "".
func (w *Witness) Fault(id string) string {
	_, fault := w.member(id)
	return fault
}

// Note records the position of a leader. The first one replaces what the file had, even if it is lower: the operator
// may have put back all disks.
func (w *Witness) Note(p Position) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isLoaded {
		w.saveSoon()
	}
	if w.isLoaded || w.reached.isBefore(p) {
		w.reached, w.isLoaded = p, false
	}
}

// Admit returns nil if a voter whose log ends at end may serve reads without the voter other. From then on, no voter
// with a shorter log is admitted. lastCommand is the last entry that such reads show.
func (w *Witness) Admit(other string, end Position, lastCommand uint64) error {
	if isLocal, _ := w.member(other); !isLocal {
		return errors.New("the other voter is on another machine, and may have continued alone")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.reached == Position{}:
		return errors.New("this machine has no record of how far the log had come, so the other voter may have continued alone")
	case end.isBefore(w.reached):
		return fmt.Errorf("its log ends at entry %d of generation %d, and this machine has seen entry %d of generation %d",
			end.Index, end.Generation, w.reached.Index, w.reached.Generation)
	case end != w.reached || lastCommand != w.shown.Load():
		w.reached = end
		w.shown.Store(lastCommand)
		w.saveSoon()
	}
	return nil
}

// Shown returns the last entry that a read without a leader has shown in this process.
func (w *Witness) Shown() uint64 { return w.shown.Load() }

func (w *Witness) saveSoon() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// DuringChange calls change while the file is empty, so that NoteDurably does not wait for it. If the file does not
// respond, change is not called: after a crash, the old position would admit a voter that change has removed.
func (w *Witness) DuringChange(change func() error) error {
	err := w.addChanges(1)
	defer func() { _ = w.addChanges(-1) }() // an empty file is safe
	if err != nil {
		return protocol.Errorf(protocol.Unavailable, "the group was not changed, because %s cannot be written: %w; "+
			"check that file system, or set XDG_CONFIG_HOME to another one", w.path, err)
	}
	return change()
}

func (w *Witness) addChanges(n int) error {
	w.mu.Lock()
	w.changes += n
	w.mu.Unlock()
	err := w.waits.Do(saveTimeout, func() error { w.Save(); return nil })
	if err != nil {
		w.saveSoon()
	}
	return err
}

// NoteDurably is like Note, and returns when the file has no earlier position.
func (w *Witness) NoteDurably(p Position) {
	w.Note(p)
	w.mu.Lock()
	isEmpty := w.isEmpty
	w.mu.Unlock()
	if !isEmpty {
		w.Save()
	}
}

// Save makes the position durable. If it cannot, or during a change, it empties the file, so that the next process
// knows nothing.
func (w *Witness) Save() {
	w.saving.Lock()
	defer w.saving.Unlock()
	w.mu.Lock()
	p, isChanging, wasEmpty := w.reached, w.changes > 0, w.isEmpty
	w.isEmpty = wasEmpty && isChanging
	w.mu.Unlock()
	switch {
	case w.path == "":
	case isChanging && !wasEmpty:
		w.write(Position{}, nil)
		w.mu.Lock()
		w.isEmpty = true
		w.mu.Unlock()
	case !isChanging && p != w.saved:
		w.write(p, fmt.Appendf(nil, fileFormat, p.Generation, p.Index))
	}
}

func (w *Witness) write(p Position, text []byte) {
	w.saved = Position{}
	if durablefile.Replace(w.path, text) == nil {
		w.saved = p
		return
	}
	if f, err := os.OpenFile(w.path, os.O_RDWR|os.O_TRUNC, 0); err == nil {
		_ = errors.Join(f.Sync(), f.Close())
	}
}

// KeepSaved calls Save now and then, until ctx is done.
func (w *Witness) KeepSaved(ctx context.Context) {
	tick := time.NewTicker(saveEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-w.wake:
		}
		w.Save()
	}
}
