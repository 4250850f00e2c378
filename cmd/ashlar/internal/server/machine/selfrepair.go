package machine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/metadamage"
	"github.com/ashlar/ashlar/protocol"
)

// damageNote is a file in a metaserver's folder. It says that the server has met damage, which opening the table may not
// show, so the next start reads all of it.
const damageNote = "ashlar-damage.txt"

var errNeedsConsent = errors.New("a rebuild may lose changes")

// repairAtStart repairs what provably loses nothing, before any role starts. It refuses to start a single machine whose
// metadata needs any other rebuild: outdated metadata would count its versions up until it looks current.
func (m *Machine) repairAtStart() error {
	if _, err := m.finishRebuild(); err != nil || m.cfg.Restore.From != "" {
		return err
	}
	ctx := context.Background()
	x := m.examine(false)
	for _, r := range x.repairs {
		_ = m.applyRepair(r) // the other disks run without this one
	}
	x.repairs = nil
	for _, c := range x.metas {
		if c.IsRecovering && !m.cfg.ReplaceRunningCluster {
			return m.refuseRebuildOfRunning(ctx)
		}
		if c.Damage == nil && x.obstacle == nil && !x.needsRebuild() {
			_ = c.disk.writes.Do(diskTimeout, func() error {
				return errors.Join(os.Remove(filepath.Join(c.disk.file(metaFolder), damageNote)), os.Remove(c.disk.file(lossReport+plannedSuffix)))
			})
		}
	}
	m.learnPeers(x)
	// A late disk or another machine may have more. Without any folder, the blockservers serve a restore.
	if !x.needsRebuild() || x.hasOtherMachines || len(m.cfg.Lost) > 0 || m.findMetaFolder() == nil || x.missesMetadata() {
		if err := x.noteDamagedTables(); err != nil {
			m.log.Error("a damaged metadata table may stay in use", "error", err)
		}
		return nil
	}
	found := x.describe()
	faults := strings.Join(found.Faults, "; ")
	err := errNeedsConsent
	out := &Rebuilt{Faults: found.Faults}
	if !found.MayLose {
		m.log.Warn("the metadata is being rebuilt from its other files", "faults", faults)
		err = m.rebuild(ctx, x, out, func(r *Rebuilt) error {
			if len(r.Losses) > 0 {
				return errNeedsConsent
			}
			return nil
		})
	}
	switch {
	case err == nil:
		m.log.Warn("the metadata was rebuilt, and nothing is lost; check the disk", "source", out.Chosen.Kind, "version", out.Chosen.Version, "old_folders", out.OldFolders)
		return nil
	case errors.Is(err, errNeedsConsent):
		return metadamage.New(metadamage.History, "",
			fmt.Errorf("%s. The blocks are not affected. `ashlar rebuild` takes the newest metadata on these disks, and says what that lacks", faults))
	case protocol.KindOf(err) == protocol.Disk && slices.ContainsFunc(x.metas, func(c examinedMeta) bool { return c.Damage == nil }):
		m.log.Error("the metadata was not rebuilt", "error", err)
		_, err = m.finishRebuild()
		return err // the other voter may still serve reads
	}
	return protocol.Errorf(protocol.KindOf(err), "%s. The rebuild has failed: %w", faults, err)
}

// noteDamagedTables keeps the metaservers with a damaged table from starting, so that the others replace them. Such a
// table may open, and lack rows. A leader on it would hide objects, and delete their blocks.
func (x *examined) noteDamagedTables() (failed error) {
	for _, c := range x.metas {
		if damage := metadamage.Of(c.Damage); damage == nil || damage.Part != metadamage.Table {
			continue
		}
		c.disk.tableDamage.Store(&c.Damage)
		if err := c.disk.writeDamageNote(c.Damage); err != nil {
			failed = protocol.Errorf(protocol.Disk, "%s, and that cannot be recorded; make the disk writable, and try again: %w", protocol.AsError(c.Damage).Detail, err)
		}
	}
	return failed
}

func (d *disk) writeDamageNote(cause error) error {
	note := filepath.Join(d.file(metaFolder), damageNote)
	return d.write(diskTimeout, func() error { return replaceAsOwner(d.path, note, []byte(cause.Error()+"\n")) })
}

// refuseDamagedTable returns what noteDamagedTables has recorded, until that folder is gone.
func (d *disk) refuseDamagedTable() error {
	if damage := d.tableDamage.Load(); damage != nil && exists(filepath.Join(d.file(metaFolder), damageNote)) {
		return *damage
	}
	d.tableDamage.Store(nil)
	return nil
}

// stopForRebuild notes damage that a running metaserver has met. It ends the machine if that has no other metaserver,
// because only the next start can repair it.
func (m *Machine) stopForRebuild(d *disk, cause error) {
	if metadamage.Of(cause) == nil {
		return
	}
	err := d.writeDamageNote(cause)
	if err == nil && !m.hasPeers(d) {
		m.fail(protocol.Errorf(protocol.Corrupt, "%w. The next start repairs it, or says what `ashlar rebuild` would lose", cause))
	}
}
