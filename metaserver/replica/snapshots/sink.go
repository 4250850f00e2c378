package snapshots

import (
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
	adopted  bool
	ended    bool
	err      error
}

// ID returns the id that the snapshot has after Close.
func (k *Sink) ID() string { return k.one.ID }

func (k *Sink) checkpointDir() string { return filepath.Join(k.dir, "checkpoint") }

func (k *Sink) files() bundle.Folder {
	return bundle.Folder{Dir: k.checkpointDir(), Key: k.store.cfg.Key}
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
		r, w := io.Pipe()
		k.pipe, k.unpacked = w, make(chan error, 1)
		go func() {
			err := k.unpack(r)
			_ = r.CloseWithError(err)
			k.unpacked <- err
		}()
	}
	return k.pipe.Write(p)
}

func (k *Sink) unpack(r io.Reader) error {
	h, err := k.files().Unpack(r, func(h bundle.Header) error {
		if h.Cluster != k.one.Cluster {
			return protocol.Errorf(protocol.WrongCluster, "the snapshot belongs to another cluster, %s", h.Cluster)
		}
		if h.Index != k.one.Index || h.Term != k.one.Term {
			return protocol.Errorf(protocol.Corrupt, "snapshot of entry %d, term %d, announced as %d, term %d", h.Index, h.Term, k.one.Index, k.one.Term)
		}
		return nil
	})
	k.one.StateIndex, k.one.StateTerm = h.StateIndex, h.StateTerm
	k.one.setLevel(h.Level)
	return err
}

// Close makes the snapshot durable and adds it to the store. If that fails, it leaves
// nothing.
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
		_ = k.pipe.Close()
		if err := <-k.unpacked; err != nil {
			return err
		}
	} else if !k.adopted {
		return protocol.Errorf(protocol.Corrupt, "the snapshot has no metadata table")
	}
	// The stream's hashes do not cover what has happened to the files on the sender's disk.
	if check := k.store.cfg.Check; check != nil && !k.adopted {
		if err := check(k.checkpointDir(), k.one.StateIndex); err != nil {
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

// Cancel deletes the unfinished snapshot. After Close it changes nothing.
func (k *Sink) Cancel() error {
	if k.ended {
		return nil
	}
	k.ended, k.err = true, protocol.Errorf(protocol.Canceled, "snapshot given up")
	if k.pipe != nil {
		_ = k.pipe.CloseWithError(k.err)
		<-k.unpacked
	}
	return errors.Join(os.RemoveAll(k.dir))
}
