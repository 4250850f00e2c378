package replica

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A backup file contains a Raft snapshot stream (package bundle), optionally followed by the cluster's encrypted
// secrets (package sealed). A replica restored from it has the same state, and starts a new Raft group as its only
// voter.

// Backup streams a snapshot that contains every write acknowledged before the call. Only the leader can guarantee that;
// other replicas return NotLeader.
func (r *Replica) Backup(ctx context.Context, w io.Writer) error {
	_, stream, err := r.openFreshSnapshot(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if err != nil {
		return err
	}
	_, err = io.Copy(w, stream)
	return errors.Join(err, stream.Close())
}

// openFreshSnapshot opens a snapshot that is at least as new as a View with these arguments.
func (r *Replica) openFreshSnapshot(ctx context.Context, level pb.Level, least protocol.Version) (one snapshots.Snapshot, stream io.ReadCloser, err error) {
	v, err := r.View(ctx, level, least)
	if err != nil {
		return one, nil, err
	}
	// Raft's own applied index is no use here. It also counts entries that leave the state
	// unchanged, and the state in a snapshot never reaches it.
	row, err := state.ClusterRow(v)
	if err = errors.Join(err, v.Close()); err != nil {
		return one, nil, err
	}
	applied := row.GetAppliedIndex()
	r.shortenTableLog(ctx)
	if err := r.Snapshot(); err != nil {
		return one, nil, err
	}
	one, ok := r.snapshots.Newest()
	if !ok || one.StateIndex < applied {
		return one, nil, protocol.Errorf(protocol.Unavailable, "backup: no snapshot holds entry %d yet; try again", applied)
	}
	_, stream, err = r.snapshots.Open(one.ID)
	return one, stream, err
}

// flushWait bounds how long a backup waits for the table to flush.
const flushWait = 10 * time.Second

// shortenTableLog spares this backup and the next ones a long write-ahead log. They are complete without that.
func (r *Replica) shortenTableLog(ctx context.Context) {
	if _, short, _ := r.DiskRoom(); short {
		return // A flush that does not fit would soon stall all writes.
	}
	ctx, cancel := context.WithTimeout(ctx, flushWait)
	defer cancel()
	_ = r.useState(func(g *generation) { _ = g.table.ShortenLog(ctx) })
}

// BackupSize returns about how many bytes a backup would have now.
func (r *Replica) BackupSize() (size uint64, err error) {
	err = r.useState(func(g *generation) { size = g.table.Size() })
	return size, err
}

// useState keeps the current state database open while use runs.
func (r *Replica) useState(use func(*generation)) error {
	v, err := r.states.view()
	if err != nil {
		return err
	}
	use(v.(*reading).of)
	return v.Close()
}

// CheckedBackup describes a backup that was read to its end.
type CheckedBackup struct {
	Cluster protocol.ID
	// Size is the length of the snapshot with which the backup begins.
	Size int64
	// Secrets are those of the cluster; nil if the backup has none.
	Secrets *sealed.Secrets
	// Level is the feature level of the metadata; 0 for level 1.
	Level uint32
}

// CheckBackup reads a backup to its end. It returns Corrupt if any byte differs from what was written.
func CheckBackup(r io.Reader) (b CheckedBackup, err error) {
	h, size, rest, err := bundle.Verify(r)
	if err != nil {
		return b, err
	}
	b.Cluster, b.Size, b.Level = h.Cluster, size, h.Level
	b.Secrets, err = sealed.Read(h.Cluster, rest)
	return b, err
}

// Restore makes cfg.Dir the folder of a replica whose state is that of the snapshot in a backup. The
// replica is the only voter of a new group. cfg.Dir must be empty or missing. cfg needs
// Dir, ID, Cluster and Advertise. After an error, the content of the folder is useless.
func Restore(cfg Config, backup io.Reader) error {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return err
	}
	if entries, err := systemfile.ReadDirWithout(cfg.Dir); err == nil && len(entries) > 0 {
		return protocol.Errorf(protocol.InvalidArgument, "restore: %s is not empty", cfg.Dir)
	}
	r := &Replica{cfg: cfg, progress: &progress{}, ended: make(chan struct{})}
	if err = r.openDisk(); err == nil {
		err = r.readBackup(backup)
	}
	return errors.Join(err, r.closeDisk(nil))
}

// readBackup makes the backup this folder's first snapshot.
func (r *Replica) readBackup(backup io.Reader) error {
	in := bufio.NewReader(backup)
	head, err := in.Peek(bundle.HeaderSize)
	if err != nil {
		return protocol.Errorf(protocol.Corrupt, "restore: this is not a backup: %w", err)
	}
	h, err := bundle.ReadHeader(bytes.NewReader(head))
	if err != nil {
		return err
	}
	return r.addFirstSnapshot(h.Index, h.Term, func(k *snapshots.Sink) error {
		_, err := io.Copy(k, in)
		return err
	})
}
