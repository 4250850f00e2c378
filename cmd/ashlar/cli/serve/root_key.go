package serve

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"

	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

// bindEncryption adds the flags of a server for encryption at rest.
func bindEncryption(f *pflag.FlagSet, root *atrest.Settings, declared *bool) {
	f.StringVar(&root.File, "root-key-file", "", "`file` with the root key, from ashlar root-key new; new folders are then encrypted")
	f.StringVar(&root.Command, "root-key-command", "", "`command` that prints the root key; it runs without a shell, and is retried until it succeeds")
	f.StringVar(&root.OldFile, "old-root-key-file", "", "`file` with the previous root key; one start with both keys rotates it")
	f.BoolVar(declared, "disks-are-encrypted", false, "declare that the system encrypts the disks, as with LUKS or ZFS; Ashlar cannot check this")
}

// loadRoleKeys reads the root keys of a metaserver or blockserver that is about to create newFolders.
func loadRoleKeys(ctx context.Context, a *app.App, root atrest.Settings, newFolders []string, log *slog.Logger) (atrest.Keys, error) {
	keys, err := dropDestroyedKey(root.WithCredential(a.Env), log).Load(ctx, log)
	if err != nil {
		return keys, err
	}
	return keys, keys.Root.CheckApart(newFolders...)
}

// dropDestroyedKey lets a server start whose settings still name the old root key of a rotation that is complete. A folder
// that needs that key refuses the start itself.
func dropDestroyedKey(root atrest.Settings, log *slog.Logger) atrest.Settings {
	hasNewKey := root.File != "" || root.Command != ""
	if _, err := os.Stat(root.OldFile); root.OldFile == "" || !hasNewKey || !errors.Is(err, fs.ErrNotExist) {
		return root
	}
	// This error does not show a key that was given in the place of its file.
	if _, err := atrest.ReadRootKey(root.OldFile); errors.Is(err, fs.ErrNotExist) {
		log.Warn("the old root key is gone, so no folder is rotated; if the rotation is complete, remove --old-root-key-file", "file", root.OldFile)
		root.OldFile = ""
	}
	return root
}

// listNewFolders returns the blockserver's data folders that are certainly unused so far. If other folders hold data,
// an empty one may be the mount point of a dead disk, so it is left to the block store, which checks it if no disk is
// missing.
func listNewFolders(cfg blockserver.Config) []string {
	if !cfg.Format && disks.HasAnyStore(disks.PathsOf(cfg.Data)) { // It does not wait for a disk that hangs.
		return nil
	}
	return withoutStores(disks.PathsOf(cfg.Data)...)
}

func withoutStores(folders ...string) []string {
	return slices.DeleteFunc(slices.Clone(folders), disks.HasStore)
}
