package metaserver

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// [Run] erases the keys and the metadata of a removed server. Its folder may be a mount point, and an empty one would
// let old settings begin a second cluster, or join again. So the folder keeps its identity, and gets removedFile. That
// file is the commit point: every later start finishes the erasure, and ends.

const (
	removedFile = "ashlar-removed.txt"
	// askRemovedTimeout bounds how long a removed server looks for a leader.
	askRemovedTimeout = 5 * time.Second
)

// isCoveredByCluster reports whether the leader confirms that the cluster needs nothing of this removed server.
func (s *Server) isCoveredByCluster(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askRemovedTimeout)
	defer cancel()
	others := newPeerClient(savedPeers{Cluster: s.Cluster()}, s.otherAdminAddresses(ctx), s.cfg.trust)
	defer others.close()
	var status pb.ClusterStatus
	err := retryUntilDone(ctx, func() error {
		if _, err := others.listMembers(ctx); err != nil {
			return err
		}
		return others.rpc.Call(ctx, others.leaderClient, protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, &status)
	})
	return err == nil && MayDiscard(s.Status().Version, pbversion.From(status.GetVersion()))
}

// closeRemoved closes a server that has ended with ErrRemoved, and erases its folder if that is safe.
func (s *Server) closeRemoved(ctx context.Context) error {
	isCovered := s.isCoveredByCluster(ctx)
	err := s.closeInTime(ctx)
	if err == nil && isCovered {
		err = durablefile.Replace(filepath.Join(s.cfg.Dir, removedFile), []byte("The cluster has removed this metaserver.\n"))
	}
	if err == nil && isCovered {
		return s.cfg.eraseIfRemoved()
	}
	s.cfg.Logger.Warn("the folder keeps its keys and its metadata, which may have writes that the cluster lacks; erase it if nothing is missing",
		"folder", s.cfg.Dir, "error", err)
	return s.fatal
}

// eraseIfRemoved returns nil unless the folder has removedFile. It then erases what is left, and returns Removed.
func (cfg Config) eraseIfRemoved() error {
	if _, err := os.Stat(filepath.Join(cfg.Dir, removedFile)); err != nil {
		return nil
	}
	failed := eraseKeys(cfg.Dir)
	entries, err := os.ReadDir(cfg.Dir)
	failed = errors.Join(failed, err)
	for _, e := range entries {
		isDamaged, _ := filepath.Match(damagedName+".damaged-*", e.Name())
		if isDamaged || e.Name() == replicaFolder || e.Name() == successorFolder {
			failed = errors.Join(failed, os.RemoveAll(filepath.Join(cfg.Dir, e.Name())))
		}
	}
	if failed = errors.Join(failed, durablefile.SyncDir(cfg.Dir)); failed != nil {
		return protocol.Errorf(protocol.Removed, "the metaserver in %s %w, but its keys and metadata could not be erased, so erase that folder: %w",
			cfg.Dir, ErrRemoved, failed)
	}
	return protocol.Errorf(protocol.Removed,
		"the metaserver in %s %w, and its keys and metadata are erased; to join again, move this folder away, then start with --join and the admin address of another metaserver",
		cfg.Dir, ErrRemoved)
}
