package server

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

// loadRootKey sets the keys of the machine. A key service may be down for long, and no disk opens without it.
func (s *runningServer) loadRootKey(ctx context.Context, address string) error {
	if s.cfg.Machine.Keys.Root != nil {
		return nil
	}
	load := func(ctx context.Context) (err error) {
		s.cfg.Machine.Keys, err = s.cfg.RootKey.Load(ctx, s.logger)
		return err
	}
	if s.cfg.RootKey.Command == "" {
		return load(ctx)
	}
	return s.waitBehindPlaceholder(ctx, address, load)
}

// loadRoleKeys reads the root keys of a metaserver or blockserver that is about to create newFolders.
func loadRoleKeys(ctx context.Context, root atrest.Settings, newFolders []string, log *slog.Logger) (atrest.Keys, error) {
	keys, err := DropDestroyedKey(root, log).Load(ctx, log)
	if err != nil {
		return keys, err
	}
	return keys, keys.Root.CheckApart(newFolders...)
}

// DropDestroyedKey lets a server start whose settings still name the old root key of a rotation that is complete. A folder
// that needs that key refuses the start itself.
func DropDestroyedKey(root atrest.Settings, log *slog.Logger) atrest.Settings {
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
