package credentials

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The secrets of a cluster are files in its metaservers' folders: the CA, and the key that encrypts access keys. They
// are in no log and no snapshot. The leader adds them to each backup, encrypted to the cluster's recovery key (package
// sealed). A restore with this key recreates the files.

// Seal writes the end of a backup to w: the encrypted secrets. It writes nothing if there is no recovery key.
func (s *Secrets) Seal(ctx context.Context, r Replica, cluster protocol.ID, w io.Writer) error {
	key, secrets, err := s.secretsToSeal(ctx, r)
	if err != nil || key == nil {
		return err
	}
	if secrets.SizeVT() == 0 {
		s.Logger.Warn("the backup has no secrets, because the folder of this metaserver has none", "file", SecretsFile)
		return nil
	}
	end, err := sealed.Seal(key.GetPublicKey(), cluster, secrets)
	if err == nil {
		_, err = w.Write(end)
	}
	return err
}

// BackupKey returns the name of the recovery key that decrypts the secrets in a backup by this server. It is empty if
// the cluster has no recovery key, or no secrets.
func (s *Secrets) BackupKey(ctx context.Context, r Replica) (string, error) {
	key, secrets, err := s.secretsToSeal(ctx, r)
	if err != nil || secrets.SizeVT() == 0 {
		return "", err
	}
	return key.GetName(), nil
}

// secretsToSeal returns the cluster's recovery key, and the secrets that a backup encrypts to it; nil if there is no
// key. It reads the secrets first, so that a superseded recovery key cannot decrypt newer secrets.
func (s *Secrets) secretsToSeal(ctx context.Context, r Replica) (*record.RecoveryKey, *record.Secrets, error) {
	secrets, err := s.readSecrets()
	if err != nil {
		return nil, nil, err
	}
	v, err := r.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return nil, nil, err
	}
	key, err := state.RecoveryKey(v)
	cluster, unread := state.ClusterRow(v)
	if err = errors.Join(err, unread, v.Close()); err != nil || len(key.GetPublicKey()) == 0 {
		return nil, nil, err
	}
	secrets.EncryptionRequired = secrets.SizeVT() > 0 && cluster.GetEncryptionRequired()
	return key, secrets, nil
}

// readSecrets reads the secrets in the folder of a metaserver.
func (f Folder) readSecrets() (*record.Secrets, error) {
	out := &record.Secrets{}
	for name, into := range map[string]*[]byte{AuthorityFile: &out.Authority, SecretsFile: &out.SecretsKey} {
		text, err := f.read(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, protocol.Errorf(protocol.Disk, "the secrets for the backup: %w", err)
		}
		*into = text
	}
	return out, nil
}

// CheckRecoveryKey returns the name of the recovery key with this public half.
func (s *Secrets) CheckRecoveryKey(public []byte) (name string, err error) {
	if !s.TLS {
		return "", protocol.Errorf(protocol.Unsupported, "this cluster has no TLS, so it has no secrets that a backup could contain, and needs no recovery key")
	}
	if _, err := s.Sealer(); err != nil {
		return "", err
	}
	return sealed.CheckPublic(public)
}

// Unseal decrypts the secrets of a backup that is to be restored into f. It refuses a folder with different secrets,
// and changes nothing.
func Unseal(f Folder, box *sealed.Secrets, recoveryKey string) (*record.Secrets, error) {
	key, err := sealed.ParseKey(recoveryKey)
	if err != nil {
		return nil, err
	}
	secrets, err := box.Open(key)
	if err != nil {
		return nil, err
	}
	if len(secrets.GetAuthority()) > 0 {
		if _, err := authority.Parse(secrets.GetAuthority()); err != nil {
			return nil, err
		}
	}
	present, err := f.readSecrets()
	if err != nil {
		return nil, err
	}
	if differ(present.GetAuthority(), secrets.GetAuthority()) || differ(present.GetSecretsKey(), secrets.GetSecretsKey()) {
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"%s has another %s or %s than the backup; remove it to use the one in the backup, or start without the recovery key",
			f.Dir, AuthorityFile, SecretsFile)
	}
	return secrets, nil
}

// differ reports whether a file that exists is not the one from the backup.
func differ(present, restored []byte) bool { return present != nil && !bytes.Equal(present, restored) }

// SaveSecretsKey restores the key file that encrypts access key secrets, if the backup has it. Otherwise they were
// encrypted with a secret of the backup's CA, and a cluster that now uses an external CA creates the key file from that
// secret.
func SaveSecretsKey(f Folder, restored *record.Secrets, hasOwnAuthority bool) error {
	text := restored.GetSecretsKey()
	if old := restored.GetAuthority(); len(text) == 0 && len(old) > 0 && !hasOwnAuthority {
		a, err := authority.Parse(old)
		if err == nil {
			text, err = a.Secret()
		}
		if err != nil {
			return err
		}
	}
	if len(text) == 0 {
		return nil
	}
	return f.write(SecretsFile, text)
}
