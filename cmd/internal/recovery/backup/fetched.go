package backup

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
)

// Fetched is a verified and unpacked backup. Whether the cluster is encrypted is known only after unpacking, so the
// temporary files are always encrypted, under a key that exists only in memory.
type Fetched struct {
	folder  *spill.Folder
	key     *atrest.Key
	checked replica.CheckedBackup
	db      *table.Pebble
}

const fetchedPurpose = "fetched backup"

// Fetch reads the backup that m describes into a temporary folder beside path. If no source has a block, the error is
// NotFound and names the block. The caller must call Close.
func Fetch(ctx context.Context, sources []inventory.Source, m protocol.Manifest, path string) (*Fetched, error) {
	fill := func(w io.Writer) error { return Copy(ctx, w, sources, m) }
	return fetch(ctx, path, fill, func(r io.Reader) (replica.CheckedBackup, error) { return checkAgainst(r, m) })
}

// FetchNewest is Fetch for the first backup of found that is complete. It calls skipped for each one before that.
func FetchNewest(
	ctx context.Context, sources []inventory.Source, found []protocol.Manifest, path string, skipped func(protocol.Manifest, error),
) (*Fetched, protocol.Manifest, error) {
	last := error(protocol.Errorf(protocol.NotFound,
		"these blockservers have no backup of the metadata: the cluster never made one, or others have it; name all that are left, or give a file from `ashlar cluster backup` to `ashlar metaserver --restore-from`"))
	for _, m := range found {
		fetched, err := Fetch(ctx, sources, m, path)
		if err == nil || ctx.Err() != nil {
			return fetched, m, err
		}
		skipped(m, err)
		last = err
	}
	return nil, protocol.Manifest{}, last
}

// FetchStream is Fetch for the decrypted content of a backup file.
func FetchStream(ctx context.Context, r io.Reader, path string) (*Fetched, error) {
	return fetch(ctx, path, func(w io.Writer) error {
		_, err := io.Copy(w, cancelable{ctx, r})
		return err
	}, replica.CheckBackup)
}

// cancelable is a reader that fails once its context is done, because a large backup takes minutes to read.
type cancelable struct {
	ctx context.Context
	r   io.Reader
}

func (c cancelable) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}

func fetch(ctx context.Context, path string, fill func(io.Writer) error, check func(io.Reader) (replica.CheckedBackup, error)) (*Fetched, error) {
	folder, err := spill.MakeFolder(filepath.Dir(path), filepath.Base(path)+".*.part")
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "cannot create a temporary folder for the backup; choose a folder that you may write: %w", err)
	}
	f := &Fetched{folder: folder, key: atrest.NewKey()}
	if err = f.download(fill); err == nil {
		err = f.unpack(ctx, check)
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = spill.Explain(filepath.Dir(path), err)
	}
	if err != nil {
		return nil, errors.Join(cmp.Or(ctx.Err(), err), f.Close())
	}
	return f, nil
}

func (f *Fetched) streamFile() string { return filepath.Join(f.folder.Path, "stream") }

func (f *Fetched) download(fill func(io.Writer) error) error {
	file, err := os.OpenFile(f.streamFile(), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "write the backup: %w", err)
	}
	w := f.key.NewWriter(file, fetchedPurpose)
	if err = fill(w); err == nil {
		err = w.Close()
	}
	return errors.Join(err, file.Close())
}

func (f *Fetched) readStream(use func(io.Reader) error) error {
	file, err := os.Open(f.streamFile())
	if err != nil {
		return protocol.Errorf(protocol.Disk, "read the backup: %w", err)
	}
	defer file.Close()
	return use(f.key.NewReader(file, fetchedPurpose))
}

func (f *Fetched) unpack(ctx context.Context, check func(io.Reader) (replica.CheckedBackup, error)) error {
	err := f.readStream(func(r io.Reader) (err error) {
		f.checked, err = check(cancelable{ctx, r})
		return err
	})
	if err != nil {
		return err
	}
	return f.readStream(func(r io.Reader) (err error) {
		f.db, err = unpackState(io.LimitReader(cancelable{ctx, r}, f.checked.Size), bundle.Folder{Dir: filepath.Join(f.folder.Path, "state"), Key: f.key})
		return err
	})
}

// Checked returns the backup's cluster id and its encrypted secrets.
func (f *Fetched) Checked() replica.CheckedBackup { return f.checked }

// Table returns the temporary copy of the metadata. It is valid until Close.
func (f *Fetched) Table() state.Table { return f.db }

// DropSecrets removes the cluster's encrypted secrets from the backup.
func (f *Fetched) DropSecrets() { f.checked.Secrets = nil }

// Encryption reports whether the file of this backup has to be encrypted, and returns the public half of the recovery key
// that was valid when it was made; nil if there was none.
func (f *Fetched) Encryption() (isEncrypted bool, public []byte, err error) {
	if isEncrypted, err = state.IsEncrypted(f.db); err != nil {
		return false, nil, err
	}
	if f.checked.Secrets != nil {
		return isEncrypted, f.checked.Secrets.Public(), nil
	}
	key, err := state.RecoveryKey(f.db)
	return isEncrypted, key.GetPublicKey(), err
}

// Save writes the backup durably into a new file for `ashlar metaserver --restore-from`. The file is encrypted for this
// public recovery key, or unencrypted if public is nil. After an error there is no file.
func (f *Fetched) Save(path string, public []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "cannot create the backup file, which must not exist yet: %w", err)
	}
	err = sealed.WriteFile(file, public, f.checked.Cluster, func(w io.Writer) error {
		return f.readStream(func(r io.Reader) error {
			if f.checked.Secrets == nil {
				r = io.LimitReader(r, f.checked.Size)
			}
			_, err := io.Copy(w, r)
			return err
		})
	})
	if err = errors.Join(err, file.Sync(), file.Close(), durablefile.SyncDir(filepath.Dir(path))); err != nil {
		return errors.Join(protocol.Errorf(protocol.Disk, "write the backup: %w", err), os.Remove(path))
	}
	return nil
}

// FindLosses compares the backup with the blocks of the sources. It ignores blocks that belong to metadata backups,
// including the backups in known.
func (f *Fetched) FindLosses(ctx context.Context, sources []inventory.Source, known []protocol.Manifest, tell Teller) (Loss, error) {
	return findLosses(ctx, f.folder.Path, f.db, f.checked.Secrets, sources, known, tell)
}

// Close deletes the temporary files.
func (f *Fetched) Close() (err error) {
	if f.db != nil {
		err = f.db.Close()
	}
	return errors.Join(err, f.folder.Remove())
}
