package backup

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
)

// Written describes a backup that the leader has sent.
type Written struct {
	replica.CheckedBackup
	// Public is the public recovery key for which it is encrypted, or nil.
	Public []byte
	// HasAuthority says that the cluster makes its own certificates.
	HasAuthority bool
}

// Write copies the metadata from the leader at addr to out. It encrypts that of an encrypted cluster, unless plain is set.
func Write(ctx context.Context, c *admin.Client, addr string, out io.Writer, plain bool) (b Written, err error) {
	leader, err := c.Hello(ctx, addr)
	if err != nil {
		return b, err
	}
	b.HasAuthority = leader.Authority
	if b.Public, err = keyOfBackup(leader, plain); err != nil {
		return b, err
	}
	err = sealed.WriteFile(out, b.Public, leader.Cluster, func(w io.Writer) (err error) {
		b.CheckedBackup, err = c.Backup(ctx, addr, w)
		if err == nil && b.Public != nil && b.Secrets != nil && !bytes.Equal(b.Secrets.Public(), b.Public) {
			err = protocol.Errorf(protocol.Changed, "the cluster got another recovery key during the backup; run the command again")
		}
		return err
	})
	return b, err
}

// keyOfBackup returns the public half of the recovery key for which the file is encrypted, or nil for a plain file.
func keyOfBackup(leader admin.Hello, plain bool) ([]byte, error) {
	switch {
	case plain || !leader.Encrypted:
		return nil, nil
	case leader.FeatureLevel == 0:
		return nil, protocol.Errorf(protocol.Unavailable, "the leader cannot tell at present whether the cluster is encrypted; run the command again")
	case leader.RecoveryPublicKey == "":
		return nil, protocol.Errorf(protocol.PreconditionFailed,
			"the cluster is encrypted, but has no recovery key to encrypt the file for; run `ashlar cluster recovery-key` first, or add --plain")
	}
	return hex.DecodeString(leader.RecoveryPublicKey)
}

// CreateFile makes a new file with what write produces. After an error there is no file.
func CreateFile(path string, write func(io.Writer) error) (size int64, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.part")
	if err != nil {
		return 0, app.WithHint(protocol.Errorf(protocol.Disk, "backup: %w", err), "name a file in a writable folder, or - for standard output")
	}
	err = write(f)
	size, seek := f.Seek(0, io.SeekCurrent)
	if err = errors.Join(err, seek, f.Sync(), f.Close()); err == nil {
		err = publishBackup(f.Name(), path)
	}
	if err != nil {
		return 0, errors.Join(err, os.Remove(f.Name()))
	}
	return size, nil
}

// publishBackup gives a complete file its final name, durably, unless that name exists.
func publishBackup(from, to string) error {
	if err := os.Link(from, to); err != nil {
		return protocol.Errorf(protocol.Disk, "backup: %w", err)
	}
	if err := os.Remove(from); err != nil {
		return protocol.Errorf(protocol.Disk, "backup: %w", err)
	}
	if err := durablefile.SyncDir(filepath.Dir(to)); err != nil {
		return protocol.Errorf(protocol.Disk, "backup: %w", err)
	}
	return nil
}
