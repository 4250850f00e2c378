package machine

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/livecluster"
	"github.com/ashlar/ashlar/metaserver"
)

// Restore asks for a new group of metaservers that begins from a backup.
type Restore struct {
	// From is the file of the backup; "" means no restore.
	From string
	// Generation is the new recovery generation, a counter that each restore raises. RecoveryKey supplies the key that
	// decrypts the backup's secrets. See metaserver.Config.
	Generation  uint32
	RecoveryKey func(context.Context) (string, error)
	// WithoutSecrets is as in metaserver.Config.
	WithoutSecrets bool
}

// checkRestore refuses a metadata restore that would be ignored, would run without the cluster's data disks, or would
// reuse a recovery generation (a counter that each restore must raise).
func (m *Machine) checkRestore() error {
	r, wanted := m.disks.Record(), m.cfg.Restore
	if wanted.From == "" {
		return nil
	}
	switch d := m.disks.FindMetaFolder(); {
	case m.IsNew():
		return refuse("--restore-from needs the disks of a machine of the cluster, because a backup has no blocks; these folders are new")
	case d != nil && (r.Restored == 0 || r.Restored != wanted.Generation):
		return refuse("%s has metadata, which a restore does not overwrite. To test a backup, run `ashlar cluster drill`. `ashlar rebuild --data` repairs damaged metadata. To go back to the backup anyway, move the folder %s away on each disk of each machine",
			d.File(disks.MetaFolder), disks.MetaFolder)
	case d == nil && r.RestoreEnded != 0 && wanted.Generation <= r.RestoreEnded:
		return refuse("this machine has restored a backup into generation %d already, and now has no folder %s; a second restore could start a second cluster beside the one that runs. "+
			"Start without --restore-from, --restore-generation and --recovery-key-file. If all metadata is lost again, restore with the higher generation that `ashlar rebuild` prints", r.RestoreEnded, disks.MetaFolder)
	}
	return nil
}

// restoreCluster starts the first metaserver of a new Raft group from a backup. Rerunning the command resumes an
// interrupted restore.
func (m *Machine) restoreCluster(ctx context.Context) error {
	wanted := m.cfg.Restore
	d, before := m.disks.FindMetaFolder(), m.disks.Record()
	if d != nil && m.disks.Record().RestoreEnded == wanted.Generation {
		return nil
	}
	if d == nil {
		d = m.disks.ChooseForFirstMetaserver()
		if err := m.disks.Update(func(r *disks.Record) {
			r.Restored = wanted.Generation
			for i := range r.Disks {
				r.Disks[i].Meta = disks.MetaEntry{}
			}
		}); err != nil {
			return err
		}
	} else if slices.ContainsFunc(m.disks.All(), func(other *disks.Disk) bool { return other != d && other.HasMetaFolder() }) {
		return nil // others have joined, so the restore has ended
	}
	if err := m.disks.AssignMetaNumber(d); err != nil {
		return err
	}
	spareSecrets := m.disks.ReadSpareSecrets()
	s, err := m.startMetaserver(ctx, d, func(cfg *metaserver.Config) {
		cfg.RestoreFrom, cfg.RestoreGeneration, cfg.RecoveryKey, cfg.Join = wanted.From, wanted.Generation, wanted.RecoveryKey, nil
		cfg.WithoutSecrets = wanted.WithoutSecrets
		cfg.SpareSecrets = spareSecrets
		cfg.ReplaceRunningCluster = m.cfg.ReplaceRunningCluster
	})
	if errors.Is(err, livecluster.ErrHasLeader) {
		return cmp.Or(m.disks.Update(func(r *disks.Record) { r.Restored, r.Disks = before.Restored, before.Disks }), err)
	}
	if err != nil {
		return err
	}
	m.keepMetaserver(d, s)
	return nil
}

// recordRestoreEnd notes that the last restore is complete, if a metaserver of this machine has formed its group.
func (m *Machine) recordRestoreEnd() error {
	if r := m.disks.Record(); r.RestoreEnded == r.Restored {
		return nil
	}
	if !slices.ContainsFunc(m.disks.All(), func(d *disks.Disk) bool { return metaserver.IsFormed(d.File(disks.MetaFolder)) }) {
		return nil
	}
	return m.disks.Update(func(r *disks.Record) { r.RestoreEnded = r.Restored })
}
