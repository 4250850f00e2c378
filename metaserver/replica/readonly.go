package replica

import (
	"errors"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver/replica/logstore"
	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/protocol"
)

// openDiskReadOnly is openDisk for Config.ReadOnly. It makes the same checks, and repairs nothing.
func (r *Replica) openDiskReadOnly() (err error) {
	r.folder = newFolder(r.cfg, r.fail)
	r.folder.options.ReadOnly = true
	name, err := r.folder.currentName()
	if err != nil {
		return err
	}
	if err := r.cfg.checkVotesKept(name); err != nil {
		return err
	}
	r.logs, err = logstore.OpenReadOnly(logstore.Config{
		Path: filepath.Join(r.cfg.Dir, logFile), Segments: filepath.Join(r.cfg.Dir, logFolder), Key: r.cfg.Key, Logger: r.cfg.Logger, OnFatal: r.fail,
		AllowDamage: true,
	})
	if err != nil {
		return err
	}
	r.snapshots, err = snapshots.Open(snapshots.Config{Dir: filepath.Join(r.cfg.Dir, snapFolder), Key: r.cfg.Key, Cluster: r.Cluster, ReadOnly: true, AllowDamage: true})
	if err != nil {
		return err
	}
	if err := r.chooseIdentity(); err != nil {
		return err
	}
	g, err := r.folder.openState(name)
	if err != nil {
		return err
	}
	r.states = newStates(g, r.giveWayAfterRead)
	p, err := r.planRepair(g)
	if err != nil {
		return err
	}
	if p.snapshot > 0 {
		r.openPastDamage(g, p)
		return nil
	}
	e, err := r.collectEvidence(g)
	if err != nil {
		return err
	}
	switch restore, err := checkHistory(e); {
	case err != nil:
		return metadamage.New(metadamage.History, r.cfg.Dir, err)
	case restore:
		return protocol.Errorf(protocol.Disk, "%s is read-only, and has not finished installing a snapshot; copy the disk to a writable one", r.cfg.Dir)
	}
	r.progress.publish(e.applied, g.machine)
	return r.learnConfigurations(e.snapshot.Index, e.applied)
}

// startIdleRaft gives a read-only replica a raft that has no group and no network. A member that cannot store a vote or
// an entry must look dead to the others.
func (r *Replica) startIdleRaft(rc *raft.Config) error {
	v, err := r.ViewAlone()
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%s is read-only, and %s", r.cfg.Dir, protocol.AsError(err).Detail)
	}
	r.fixedServers = r.replayed.result.servers
	memory := raft.NewInmemStore()
	_, nowhere := raft.NewInmemTransport("")
	node, err := raft.NewRaft(rc, &fsm{healthy: errClosed}, memory, memory, raft.NewDiscardSnapshotStore(), nowhere)
	r.engine.raft.Store(node)
	return errors.Join(err, v.Close())
}
