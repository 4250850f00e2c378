package metaserver

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This file starts a cluster from a backup of its metadata. Until that is complete, the server serves no client, and no
// other server can join. So the new group's first action is to raise the recovery generation, which fences off the old
// cluster (reclamation.md, Generation). An interrupted restore starts over from the backup, since no write was
// acknowledged yet.

// checkRestoreGeneration checks that the operator has specified the recovery generation (epoch) that the restore
// starts. The server cannot choose it: if the same backup was restored before, the backup's generation plus one is
// already in use, and blockservers could not tell the two restored clusters apart.
func (cfg Config) checkRestoreGeneration() error {
	if cfg.RestoreGeneration > protocol.MaxGeneration {
		return protocol.Errorf(protocol.InvalidArgument,
			"--restore-generation must be at most %d, not %d; a blockserver that has seen a higher one is damaged or reports a wrong number, and has to be left out",
			uint32(protocol.MaxGeneration), cfg.RestoreGeneration)
	}
	if cfg.RestoreGeneration > 0 {
		return nil
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"--restore-from needs --restore-generation: a number above every generation that this cluster has been in; \"highest_seen\" in each blockserver's /v1/status, and the version of `ashlar status`, begin with the current one")
}

// isRestoring reports whether this folder began from a backup and is not complete yet.
func (s *Server) isRestoring() bool { return s.identity.Restored && !s.identity.Formed }

// restore makes the replica's folder from the backup. It reads the whole backup before it
// removes what an earlier try has left.
func (s *Server) restore(rc replica.Config) error {
	if s.cfg.RestoreFrom == "" {
		return protocol.Errorf(protocol.InvalidArgument,
			"the restore of a backup into %s was not finished; start once more with --restore-from and --restore-generation", s.cfg.Dir)
	}
	if err := s.cfg.checkRestoreGeneration(); err != nil {
		return err
	}
	backup, err := s.cfg.checkBackup()
	if err != nil {
		return err
	}
	if backup.Cluster != s.identity.Cluster {
		return protocol.Errorf(protocol.WrongCluster, "the backup is of cluster %s, and %s was restored from one of cluster %s",
			backup.Cluster, s.cfg.Dir, s.identity.Cluster)
	}
	if backup.Secrets != nil && s.cfg.restored == nil {
		_, err := s.secrets.Sealer()
		if lost := lostWithoutKey(s.authority.IsNew(), s.cfg.trust != nil, err == nil); lost != "" {
			s.cfg.Logger.Warn("this start has no recovery key, so the secrets in the backup cannot be decrypted: "+lost+
				". If you have the recovery key, stop this server, delete its folder, and start with --recovery-key-file",
				"recovery_key_ends_in", backup.Secrets.KeyName())
		}
	}
	if err := os.RemoveAll(rc.Dir); err != nil {
		return protocol.Errorf(protocol.Disk, "restore: %w", err)
	}
	// The earlier try may have had a backup of another feature level.
	s.identity.Format = max(backup.Level, featurelevel.Floor)
	if err := s.identity.save(s.cfg.Dir); err != nil {
		return err
	}
	return s.cfg.backup.read(func(r io.Reader) error { return replica.Restore(rc, io.LimitReader(r, backup.Size)) })
}

// lostWithoutKey says what a restored cluster lacks if the secrets in its backup are not decrypted; "" if it lacks
// nothing. isNew: the cluster creates a new CA. protectsKeys: the folder has the file that protects access key secrets.
func lostWithoutKey(isNew, hasTLS, protectsKeys bool) string {
	switch {
	case isNew:
		return "the cluster has a new CA, so all servers and clients have to join again, and each key of a client needs a new secret"
	case !hasTLS:
		return "the cluster has no TLS, so servers and clients that use it cannot join"
	case !protectsKeys:
		return "each key of a client needs a new secret, unless you put your copy of " + credentials.SecretsFile +
			" into the folder of each metaserver. Servers and clients keep their certificates"
	}
	return ""
}

// startRestoredGroup raises the recovery generation, and removes the members of the old Raft group.
func (s *Server) startRestoredGroup(ctx context.Context) error {
	if err := s.startGeneration(ctx); err != nil {
		return err
	}
	if err := s.keepShownRecoveryKey(ctx); err != nil {
		return err
	}
	rows, err := s.memberRows(ctx)
	if err != nil {
		return err
	}
	for _, m := range rows {
		if err := s.forgetMember(ctx, m.GetId()); err != nil {
			return err
		}
	}
	return nil
}

// losslessLevel is the feature level from which apply checks the versions that nodes have seen after a lossless
// recovery.
const losslessLevel = 3

// startGeneration proposes the restored group's first log entry, which raises the recovery generation.
func (s *Server) startGeneration(ctx context.Context) error {
	v, err := s.replica.View(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if err != nil {
		return err
	}
	cluster, err := state.ClusterRow(v)
	authorities, unread := state.Authorities(v)
	if err = errors.Join(err, unread, v.Close()); err != nil {
		return err
	}
	// A recovery from a surviving metaserver has saved its target recovery generation in the identity file. The target
	// is above the survivor's generation, so if the metadata already has it, an earlier run of this server has
	// completed this step.
	asked, generation := s.asked, s.cfg.RestoreGeneration
	if s.identity.Generation > 0 {
		asked, generation = true, s.identity.Generation
	}
	if asked && generation == cluster.GetGeneration() {
		return nil // an earlier try succeeded, although its outcome was unknown
	}
	s.asked = true
	start := &record.StartGeneration{Generation: generation, PausedClasses: state.HeldByRestore, ForgetAuthorities: s.authority == nil || s.authority.IsNew()}
	hasSpareCA := s.authority != nil && s.cfg.restored != nil && s.cfg.RecoveryKey == nil
	if hasSpareCA && !credentials.IsCurrent(s.authority.Authority(), authorities) {
		start.ForgetAuthorities = true // The CA was replaced between the backup and the spare copy.
	}
	if s.identity.Lossless && cluster.GetSettings().GetFeatureLevel() >= losslessLevel {
		start.Lossless, start.PausedClasses = true, 0
	}
	err = s.proposeCommand(ctx, &record.Command{Body: &record.Command_StartGeneration{StartGeneration: start}})
	if err == nil && !start.Lossless {
		lost := "restored from a backup: what was acknowledged after it is lost"
		if s.identity.Generation > 0 {
			lost = "recovered from a survivor: what it lacks is lost"
		}
		s.cfg.Logger.Warn(lost+", and nothing is deleted until `ashlar gc resume`", "backup", s.cfg.RestoreFrom, "generation", generation)
	}
	if protocol.KindOf(err) == protocol.PreconditionFailed {
		return protocol.Errorf(protocol.InvalidArgument, "restore: %w", err)
	}
	return err
}
