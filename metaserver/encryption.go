package metaserver

import (
	"context"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/joining"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A data folder is encrypted from its creation or never (package atrest). Its identity file names its key, so a folder
// that has lost its key files is not mistaken for an unencrypted one. Raft entries and snapshots are sent decrypted,
// over TLS, so a group can mix unencrypted and encrypted members, each with its own key.

// slotEvery is the interval between checks for a new recovery key.
const slotEvery = 500 * time.Millisecond

// unlock decrypts the folder's key, and writes nothing.
func (cfg *Config) unlock(ctx context.Context) error {
	id, err := loadIdentity(cfg.Dir)
	isNew := errors.Is(err, errNoIdentity)
	if err != nil && !isNew {
		return err
	}
	cfg.folder, err = atrest.OpenFolder(atrest.Dir(cfg.Dir), cfg.Keys)
	if errors.Is(err, atrest.ErrLocked) && cfg.RecoverFromSurvivor && cfg.RecoveryKey != nil {
		var key sealed.Key
		if key, err = cfg.askRecoveryKey(ctx); err == nil {
			cfg.Keys.Recovery = key.Private()
			cfg.folder, err = atrest.OpenFolder(atrest.Dir(cfg.Dir), cfg.Keys)
		}
	}
	if err == nil && !isNew {
		err = cfg.folder.CheckID(cfg.Dir, id.KeyID)
	}
	cfg.Replica.Key = cfg.folder.Key()
	switch {
	case err != nil:
		return err
	case cfg.folder != nil || isNew && cfg.Keys.Root != nil:
		cfg.encryption, cfg.OwnAuthority = pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED, true
		cfg.rootKeyOnDisk = cfg.Keys.Root.IsOnDiskOf(cfg.Dir)
	case cfg.DisksAreEncrypted:
		cfg.encryption = pb.EncryptionState_ENCRYPTION_STATE_DECLARED
	case cfg.Keys.Root != nil:
		return atrest.RefusePlain(cfg.Dir, "let a metaserver with the root key and an empty folder join")
	}
	return nil
}

func (cfg Config) encrypts() bool {
	return cfg.encryption == pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED
}

func (cfg Config) isPlain() bool { return cfg.encryption == pb.EncryptionState_ENCRYPTION_STATE_PLAIN }

func (cfg Config) secretsFolder() credentials.Folder {
	return credentials.Folder{Dir: cfg.Dir, Key: cfg.folder.Key()}
}

// checkEncryptionHasTLS refuses encryption without TLS, which would protect no secret and have no recovery key.
func (s *Server) checkEncryptionHasTLS() error {
	if s.cfg.encrypts() && (s.cfg.trust == nil && s.authority == nil || s.cfg.Insecure) {
		return joining.NeedToken(protocol.Errorf(protocol.InvalidArgument,
			"an encrypted folder needs TLS, and no --insecure; move the cluster to TLS first, and join it with a --token or a certificate"))
	}
	return nil
}

// openCreatedKey loads the encryption key of a data folder that was created during this startup.
func (s *Server) openCreatedKey() (err error) {
	if s.cfg.encrypts() && s.cfg.folder == nil {
		s.cfg.folder, err = atrest.OpenFolder(atrest.Dir(s.cfg.Dir), s.cfg.Keys)
		s.cfg.Replica.Key = s.cfg.folder.Key()
	}
	return err
}

// updateKeyFiles completes a key rotation, and repairs a damaged key file. The replica has locked the folder. A full
// disk must not stop the server, unless the operator would then wrongly believe that the old root key can be deleted.
func (s *Server) updateKeyFiles() error {
	err := s.cfg.folder.Update()
	if err != nil && (s.cfg.Keys.OldRoot != nil || s.cfg.Keys.Recovery != nil) {
		return protocol.Errorf(protocol.Disk, "%s still needs its old key, because its key files cannot be written: %w", s.cfg.Dir, err)
	}
	if err != nil {
		s.cfg.Logger.Warn("a damaged key file was not repaired; the server tries again", "error", err)
	}
	s.cfg.Keys.LogRotation(s.cfg.Logger, nil)
	s.cfg.secretsFolder().SealSupplied(s.cfg.Logger)
	return nil
}

// refuseUnencrypted returns an error if the data folder is unencrypted although the cluster requires encryption at
// rest.
func (cfg Config) refuseUnencrypted(required bool) error {
	if err := state.CheckEncryption(&record.Cluster{EncryptionRequired: required}, "this metaserver", cfg.encryption); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%s: %s", cfg.Dir, protocol.AsError(err).Detail)
	}
	return nil
}

// refusePlainState calls refuseUnencrypted with the EncryptionRequired setting from r's metadata.
func (cfg Config) refusePlainState(r *replica.Replica) error {
	if !cfg.isPlain() {
		return nil
	}
	row, err := readStale(r, state.ClusterRow)
	return cfg.refuseUnencrypted(err == nil && row.GetEncryptionRequired())
}

// discardRestored deletes the metadata that a refused restore has left in an unencrypted folder.
func (s *Server) discardRestored() error {
	if !s.isRestoring() || s.identity.Generation > 0 {
		return nil
	}
	return os.RemoveAll(filepath.Join(s.cfg.Dir, replicaFolder))
}

// beginJoin prevents changes to the CA and to the encryption requirement until end is called.
func (s *Server) beginJoin(ctx context.Context, shown []*x509.Certificate) (end func(), err error) {
	release, err := s.authority.BeginJoin(ctx, shown)
	if err != nil {
		return nil, err
	}
	s.joins.RLock()
	return func() {
		s.joins.RUnlock()
		release()
	}, nil
}

func readStale[T any](r *replica.Replica, read func(state.Reader) (T, error)) (value T, err error) {
	v, err := r.View(context.Background(), pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return value, err
	}
	value, err = read(v)
	return value, errors.Join(err, v.Close())
}

// foundsEncrypted reports whether this server is bootstrapping a cluster that requires encryption. Its ports stay
// closed until that is done, so that no unencrypted server joins first.
func (s *Server) foundsEncrypted() bool {
	return s.identity.Bootstrap && !s.identity.Formed && s.cfg.encrypts()
}

func (s *Server) requireEncryptionAtFounding(ctx context.Context) error {
	if !s.foundsEncrypted() {
		return nil
	}
	return s.proposeCommand(ctx, &record.Command{Body: &record.Command_RequireEncryption{RequireEncryption: &record.RequireEncryption{}}})
}

// member returns s.self() with the folder's encryption state, the access flags and the zone added.
func (s *Server) member() admin.Member {
	m := s.self()
	m.AccessFlags, m.Zone = s.cfg.accessFlags(), s.cfg.Zone
	m.Encryption, m.RootKeyOnDisk = s.cfg.encryption, s.cfg.rootKeyOnDisk
	if public := s.cfg.folder.Recovery(); len(public) > 0 {
		m.RecoveryKey = sealed.NameOf(public)
	}
	return m
}

// keepRecoverySlot wraps the folder key for each new recovery key, until ctx ends. It first waits until the state has
// caught up with the log, because a replay passes through superseded recovery keys, which must not unlock the folder
// again.
func (s *Server) keepRecoverySlot(ctx context.Context) {
	select {
	case <-s.ready:
	case <-ctx.Done():
		return
	}
	last, warned := s.replica.Status().LastLog, false
	for {
		if st := s.replica.Status(); st.AppliedIndex >= min(last, st.LastLog) {
			key, err := readStale(s.replica, state.RecoveryKey)
			if err == nil {
				err = s.cfg.folder.SetRecovery(key.GetPublicKey())
			}
			if err != nil && !warned && ctx.Err() == nil {
				s.cfg.Logger.Warn("the recovery key does not open this folder yet; the server tries again", "error", err)
			}
			warned = err != nil
		}
		if !sleep.ToTick(ctx, slotEvery) {
			return
		}
	}
}
