package snapshots

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/protocol"
)

// Checkpoint is a checkpoint of the state that is to be added to the store: its folder, and
// the last entry that the state has applied.
type Checkpoint struct {
	Dir         string
	Index, Term uint64
	// Level is the feature level of the state.
	Level uint32
}

// Sink is a snapshot that is being made. Raft uses it from one goroutine.
type Sink struct {
	store *Store
	dir   string
	one   Snapshot
	// pipe and unpacked are for a leader's stream. Its bytes are written to pipe, and
	// unpacked returns the error of unpacking them.
	pipe     *io.PipeWriter
	unpacked chan error
	// tables has the ids of a stream's tables by their names, if it can be resumed (resume.go).
	tables  map[string]string
	adopted bool
	ended   bool
	err     error
}

// ID returns the id that the snapshot has after Close.
func (k *Sink) ID() string { return k.one.ID }

func (k *Sink) checkpointDir() string { return filepath.Join(k.dir, "checkpoint") }

func (k *Sink) files() bundle.Folder {
	return bundle.Folder{Dir: k.checkpointDir(), Key: k.store.cfg.Key, Resume: &bundle.Resume{Verified: k.keepTable}}
}

// AddCheckpoint moves a checkpoint into the snapshot. It must be on the same file system.
func (k *Sink) AddCheckpoint(c Checkpoint) error {
	if err := os.Rename(c.Dir, k.checkpointDir()); err != nil {
		return err
	}
	k.one.StateIndex, k.one.StateTerm, k.adopted = c.Index, c.Term, true
	k.one.setLevel(c.Level)
	return nil
}

// Write unpacks the next bytes of a leader's stream.
func (k *Sink) Write(p []byte) (int, error) {
	if k.pipe == nil {
		if err := os.Mkdir(k.checkpointDir(), 0o700); err != nil {
			return 0, err
		}
		k.store.receiving.Add(1)
		r, w := io.Pipe()
		k.pipe, k.unpacked = w, make(chan error, 1)
		go func() {
			err := k.unpack(bufio.NewReader(r))
			_ = r.CloseWithError(err)
			k.unpacked <- err
		}()
	}
	return k.pipe.Write(p)
}

func (k *Sink) unpack(r *bufio.Reader) (err error) {
	k.tables, err = readTableList(r)
	if err != nil {
		return err
	}
	h, err := k.files().Unpack(r, func(h bundle.Header) error {
		if h.Cluster != k.one.Cluster {
			return protocol.Errorf(protocol.WrongCluster, "the snapshot belongs to another cluster, %s", h.Cluster)
		}
		if h.Index != k.one.Index || h.Term != k.one.Term {
			return protocol.Errorf(protocol.Corrupt, "snapshot of entry %d, term %d, announced as %d, term %d", h.Index, h.Term, k.one.Index, k.one.Term)
		}
		return k.removeOtherKept()
	})
	k.one.StateIndex, k.one.StateTerm = h.StateIndex, h.StateTerm
	k.one.setLevel(h.Level)
	return err
}

// Close makes the snapshot durable and adds it to the store. If that fails, it leaves
// nothing but the kept tables.
func (k *Sink) Close() error {
	if k.ended {
		return k.err
	}
	k.ended = true
	k.err = k.finish()
	if k.err != nil {
		_ = os.RemoveAll(k.dir)
	}
	return k.err
}

func (k *Sink) finish() (err error) {
	if k.pipe != nil {
		defer k.store.receiving.Add(-1)
		_ = k.pipe.Close()
		if err := <-k.unpacked; err != nil {
			return err
		}
	} else if !k.adopted {
		return protocol.Errorf(protocol.Corrupt, "the snapshot has no metadata table")
	}
	if !k.adopted {
		if err := k.completeReceived(); err != nil {
			return fmt.Errorf("the received snapshot is refused: %w", err)
		}
	}
	if k.one.Size, err = k.files().Size(); err != nil {
		return err
	}
	if k.one, err = k.store.add(k.dir, k.one); err != nil {
		return err
	}
	if k.adopted {
		k.store.cfg.Covered(k.one.Index, k.one.Term)
	}
	return nil
}

// completeReceived adds the kept tables and checks the result. The stream's hashes do not cover what has happened to the
// files on the sender's disk.
func (k *Sink) completeReceived() error {
	if err := k.store.checkTables(k.checkpointDir()); err != nil {
		return err
	}
	if err := k.linkKept(); err != nil || k.store.cfg.Check == nil {
		return err
	}
	err := k.store.cfg.Check(k.checkpointDir(), k.one.StateIndex)
	if err != nil {
		k.store.removeKept() // one of them may be the cause
	}
	return err
}

// Cancel deletes the unfinished snapshot, except for the kept tables. After Close it changes nothing.
func (k *Sink) Cancel() error {
	if k.ended {
		return nil
	}
	k.ended, k.err = true, protocol.Errorf(protocol.Canceled, "snapshot given up")
	if k.pipe != nil {
		_ = k.pipe.CloseWithError(k.err)
		<-k.unpacked
		k.store.receiving.Add(-1)
	}
	return errors.Join(os.RemoveAll(k.dir))
}
