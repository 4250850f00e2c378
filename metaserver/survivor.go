package metaserver

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Recovery from a survivor: most members of a group are lost for ever, and one of the
// others begins a new group of the same cluster.
//
//  1. The folder of a new member, the successor, is built beside the survivor's folder,
//     which does not change.
//  2. The successor's new server id and the recovery generation to start are written to the identity file. This is the
//     commit point. From then on every restart continues the recovery, with or without the flags, and the old member
//     never runs again.
//  3. The successor's folder replaces the old one.
//  4. As after a restore from a backup, the new Raft group starts a new recovery generation before it serves any
//     client.
//
// The new server id fences off the lost Raft members: one that comes back still tries to reach the old id.
const (
	replicaFolder   = "replica"
	successorFolder = "successor"
	inspectedFolder = "inspected"
)

// mostSkipped bounds the random amount by which a recovery raises the recovery generation (an epoch number). If two
// surviving metaservers are recovered at the same time, they thus get different generations, and blockservers obey the
// higher one.
const mostSkipped = 1 << 12

// beginRecovery starts a new Raft group from a surviving metaserver's folder, or returns an error that says what would
// be lost.
func (id identity) beginRecovery(ctx context.Context, cfg Config, own ports) (identity, error) {
	switch {
	case id.Generation > 0:
		return id, nil
	case id.Recovered && !cfg.RecoverAgain:
		cfg.Logger.Warn("this server has recovered already and starts normally; start it once without --recover-from-survivor")
		return id, nil
	case !id.Formed:
		return id, protocol.Errorf(protocol.InvalidArgument, "%s never was a member of a group that runs: there is nothing to recover from it", cfg.Dir)
	}
	cfg.Join = slices.Concat(cfg.Join, id.Join)
	next := id
	next.Format = max(id.Format, featurelevel.Floor)
	next.Server, next.Bootstrap, next.Join, next.Restored, next.Formed = securerandom.ID(), false, nil, true, false
	l, err := next.buildSuccessor(ctx, cfg, own)
	if err == nil {
		err = l.refuseRecovery(cfg.AcceptLoss)
	}
	if err != nil {
		return id, errors.Join(err, os.RemoveAll(filepath.Join(cfg.Dir, successorFolder)))
	}
	next.Generation = l.highest + 1 + rand.Uint32N(mostSkipped)
	next.Lossless = l.mayCollectGarbage()
	if l.isLossless() {
		cfg.Logger.Info("recovers from this metaserver, which has every committed entry",
			"version", l.survivor.Version, "generation", next.Generation, "silent_blockservers", l.silent)
	} else {
		cfg.Logger.Warn("recovering from this metaserver's copy of the metadata", "loss", l.String(), "generation", next.Generation)
	}
	return next, next.save(cfg.Dir)
}

// buildSuccessor builds the folder of the new Raft member that replaces the survivor. It returns what may have been
// lost with the other members.
func (id identity) buildSuccessor(ctx context.Context, cfg Config, own ports) (l loss, err error) {
	rc := cfg.Replica
	rc.Dir = filepath.Join(cfg.Dir, successorFolder)
	rc.Listener, rc.Advertise, rc.Cluster, rc.ID, rc.Logger = own.raft.Listener, own.raft.advertise, id.Cluster, id.Server.String(), cfg.Logger
	if err := os.RemoveAll(rc.Dir); err != nil {
		return l, protocol.Errorf(protocol.Disk, "recovery: %w", err)
	}
	var metaservers []*record.MetaMember
	var nodes []*record.Node
	l.survivor, err = replica.BuildSuccessor(rc, filepath.Join(cfg.Dir, replicaFolder), func(r state.Reader) error {
		row, err := state.ClusterRow(r)
		l.highest = state.HighestGeneration(row)
		if err == nil {
			metaservers, err = state.MetaMembers(r)
		}
		if err == nil {
			nodes, err = state.Nodes(r)
		}
		if err != nil {
			return err
		}
		l.askBlockservers(ctx, cfg, id.Cluster, nodes)
		if len(l.silentNodes) > 0 && !cfg.RecoverAgain { // that caller knows what is lost
			l.cost, err = damage.CountAll(damage.Pages(state.DamageWithout(r, l.silentNodes)).Objects())
		}
		return err
	})
	if err != nil {
		return l, err
	}
	if w := rc.Witness; w != nil {
		l.isBehindMachine = w.IsAheadOf(readonly.Position{Generation: l.survivor.Version.Generation, Index: l.survivor.Index})
	}
	if !cfg.RecoverAgain { // that caller has looked already
		l.findNewerBackup(ctx, cfg, nodes)
	}
	l.askMetaservers(ctx, cfg, own.admin, metaservers)
	l.replaces = cfg.ReplaceRunningCluster
	l.witness = findWitness(ctx, id.Cluster, cfg.trust, nodes, func(_ context.Context, st *pb.BlockserverStatus) bool {
		return st.GetHighestSeen().GetGeneration() < l.survivor.Version.Generation
	})
	if ctx.Err() != nil {
		return l, protocol.Errorf(protocol.Canceled, "nothing was done: the start was interrupted before the other servers could respond: %w",
			context.Cause(ctx))
	}
	return l, errors.Join(durablefile.SyncDir(rc.Dir), durablefile.SyncDir(cfg.Dir))
}

// adoptSuccessor replaces the surviving member's replica folder with the one built for the new Raft group. It can be
// repeated after a crash at any point.
func adoptSuccessor(dir string) error {
	built, used := filepath.Join(dir, successorFolder), filepath.Join(dir, replicaFolder)
	if _, err := os.Stat(built); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err := errors.Join(os.RemoveAll(used), os.Rename(built, used), durablefile.SyncDir(dir)); err != nil {
		return protocol.Errorf(protocol.Disk, "recovery: %w", err)
	}
	return nil
}
