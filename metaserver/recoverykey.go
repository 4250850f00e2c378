package metaserver

import (
	"context"
	"errors"
	"io"

	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// Backup writes a snapshot of the metadata to w, followed by the cluster's encrypted secrets. It contains every write
// that was acknowledged before the call. Only the leader can make a backup.
func (s *Server) Backup(ctx context.Context, w io.Writer) error {
	if err := s.replica.Backup(ctx, w); err != nil {
		return err
	}
	return s.WriteSecrets(ctx, w)
}

// WriteSecrets writes the end of a backup: the cluster's encrypted secrets, if it has a recovery key.
func (s *Server) WriteSecrets(ctx context.Context, w io.Writer) error {
	return s.secrets.Seal(ctx, s.replica, s.Cluster(), w)
}

// BackupKey returns the name of the recovery key that decrypts the secrets in a backup by this server. It is empty if
// the cluster has no recovery key, or no secrets.
func (s *Server) BackupKey(ctx context.Context) (string, error) {
	return s.secrets.BackupKey(ctx, s.replica)
}

// openSecrets decrypts the secrets in the backup that this folder is restored from. It returns nil if there is no
// restore, or the operator has neither the recovery key nor a spare copy. It runs before anything is changed.
func (cfg *Config) openSecrets(ctx context.Context) (*record.Secrets, error) {
	id, err := loadIdentity(cfg.Dir)
	isEmpty := errors.Is(err, errNoIdentity)
	begins := isEmpty || err == nil && id.Restored && !id.Formed && id.Generation == 0
	if begins && cfg.RestoreFrom != "" {
		if err := cfg.unlockBackup(ctx); err != nil {
			return nil, err
		}
	}
	switch {
	case !begins:
		return nil, nil
	case cfg.RecoveryKey == nil:
		return credentials.DecodeSpare(cfg.SpareSecrets), nil
	case cfg.RestoreFrom == "" && isEmpty:
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"a recovery key opens the secrets in a backup, and no backup is named; add --restore-from, or leave out --recovery-key-file")
	case cfg.RestoreFrom == "":
		return nil, nil // the next check says what is missing
	}
	if err := cfg.checkRestoreGeneration(); err != nil {
		return nil, err
	}
	backup, err := cfg.checkBackup()
	if err != nil {
		return nil, err
	}
	switch key := cfg.backup.key; { // the key that has opened an encrypted file
	case key == nil:
	case backup.Secrets == nil:
		cfg.Logger.Warn("the recovery key opens this backup, but it has no secrets. Unless you have your own CA, the cluster makes a new CA: all servers and clients have to join again, and each key of a client needs a new secret")
		return nil, nil
	case backup.Secrets.KeyName() != key.Name() && cfg.WithoutSecrets:
		return nil, nil
	case backup.Secrets.KeyName() != key.Name():
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"the recovery key that ends in %s opens this file, but the CA in it needs the one that ends in %s. "+
				"Run `ashlar rebuild` again, which writes the file for that key. If that key is lost, add --without-secrets; the restore then makes a new CA", key.Name(),
			backup.Secrets.KeyName())
	}
	if backup.Secrets == nil {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"this backup has no secrets, so a recovery key cannot be used: the cluster had none when the backup was made. Start without the recovery key. Unless you have your own CA, the cluster then makes a new one, and all servers and clients join again")
	}
	text, err := cfg.RecoveryKey(ctx)
	if err != nil {
		return nil, err
	}
	secrets, err := credentials.Unseal(cfg.secretsFolder(), backup.Secrets, text)
	if err != nil {
		return nil, err
	}
	return secrets, cfg.refuseUnencrypted(secrets.GetEncryptionRequired())
}
