package miniomode

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
	"github.com/ashlar/ashlar/protocol"
)

// AllowReset begins a new store if all folders were emptied, which is how test setups reset MinIO.
func (s *Start) AllowReset(cfg *machine.Config) error {
	if cfg.Format || disks.HasAnyStore(s.Disks) {
		return nil
	}
	for _, disk := range s.Disks {
		// Check the parent directory too: `ashlar server` may have stored its data directly in the data folder, not in
		// this subfolder.
		if err := cmp.Or(disks.CheckMounted(cfg.Memory, disk), disks.CheckMounted(cfg.Memory, filepath.Dir(disk))); err != nil {
			return err
		}
	}
	isKept := func(dir string) bool { return !disks.WasEmptied(cfg.Memory, dir) }
	if !s.MayHaveOtherFolders && !slices.ContainsFunc(s.Disks, isKept) {
		cfg.Format = true
		s.Warnings = append(s.Warnings, "the store of an earlier start is no longer in "+strings.Join(s.Disks, " ")+"; starting with an empty one")
	}
	return nil
}

// SetAsideIfChosen sets the store aside if the user has chosen to begin the move again.
func (s *Start) SetAsideIfChosen() error {
	if !s.WantsAgain() {
		return nil
	}
	if s.MayHaveOtherFolders {
		return protocol.Errorf(protocol.InvalidArgument, "this store may have other machines or metadata folders, so it is not set aside automatically; "+
			"rename those folders and %s, and start once with --format", strings.Join(s.Disks, " "))
	}
	return s.SetAside()
}

// Serve is server.Run. If that refuses an outdated store that has never served a client, it starts with a new one.
func (s *Start) Serve(ctx context.Context, cfg server.Config) error {
	refusal := server.Run(ctx, cfg)
	if refusal == nil || s.MayHaveOtherFolders {
		return refusal
	}
	if err := s.SetAsideUnserved(refusal); err != nil {
		return err
	}
	cfg.Machine.Logger.Warn("Ashlar's store is set aside, and the move begins again; `ashlar doctor` names its folders", "why", refusal)
	if err := s.AllowReset(&cfg.Machine); err != nil {
		return err
	}
	return server.Run(ctx, cfg)
}
