package metaserver

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These methods are for a program that runs a server in its own process and makes or reads
// backups. It cannot use the client port for that: the port refuses requests for the bucket
// of the backups.

// Backups returns the coordinator that decides when a metadata backup is needed, and records its start and end in the
// Raft log.
func (s *Server) Backups() *dispatch.Backups { return s.dispatcher.Backups() }

// OpenBackup takes a snapshot of the metadata for a backup in parts. It works only on the leader.
func (s *Server) OpenBackup(ctx context.Context) (*replica.BackupParts, error) {
	return s.replica.OpenBackup(ctx)
}

// BackupSize returns about how many bytes a backup by this server would have now.
func (s *Server) BackupSize() (uint64, error) { return s.replica.BackupSize() }

// ReadState calls read with a linearizable view of the metadata. It works only on the leader.
func (s *Server) ReadState(ctx context.Context, read func(state.Reader) error) error {
	v, err := s.replica.View(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if err != nil {
		return err
	}
	return errors.Join(read(v), v.Close())
}

// Lookup finds an object in any bucket, including the one of the backups. It works only on
// the leader.
func (s *Server) Lookup(ctx context.Context, q *pb.LookupRequest) (ans *pb.LookupAnswer, err error) {
	err = s.ReadState(ctx, func(r state.Reader) error {
		ans, err = state.LookupObject(r, q)
		return err
	})
	return ans, err
}

// LastBackup returns the newest complete backup that the cluster stores of its metadata,
// and the current version of the metadata. It works only on the leader.
func (s *Server) LastBackup(ctx context.Context) (last api.Backup, now protocol.Version, err error) {
	err = s.ReadState(ctx, func(r state.Reader) error {
		row, err := state.ClusterRow(r)
		if err != nil {
			return err
		}
		now = state.PresentVersion(row)
		last, err = api.LastBackup(r)
		return err
	})
	return last, now, err
}

// BackupSetup returns the configuration (nodes, encryption, keys) that a metadata backup by this server would now
// depend on.
func (s *Server) BackupSetup() (api.BackupSetup, error) {
	var ca []byte
	if s.authority != nil && s.authority.Authority() != nil {
		ca = s.authority.Authority().Certificates()[0].Raw
	}
	return readStale(s.replica, func(r state.Reader) (api.BackupSetup, error) { return api.ReadBackupSetup(r, ca) })
}

// BackupSetupChange returns a non-empty fingerprint if a configuration change calls for a new metadata backup (see
// [api.BackupSetup.Change]), or if the backups have lost blocks. It reads only local state.
func (s *Server) BackupSetupChange() (string, error) {
	last, err := readStale(s.replica, api.LastBackup)
	if err != nil {
		return "", err
	}
	setup, err := s.BackupSetup()
	if err != nil {
		return "", err
	}
	if change := setup.Change(last, s.dispatcher.IsAnswering); change != "" {
		return change, nil
	}
	return readStale(s.replica, func(r state.Reader) (string, error) {
		if lost, _, err := s.Backups().CountLostBlocks(r); lost == 0 {
			return "", err
		}
		return "lost blocks", nil
	})
}
