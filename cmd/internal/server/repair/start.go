package repair

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/protocol"
)

// StartOptions is what a repair must know of the server that starts.
type StartOptions struct {
	BasePort int
	Witness  *readonly.Witness
	// ReplacesRunning lets a rebuilt metaserver start although its cluster still has a leader.
	ReplacesRunning bool
}

// AtStart repairs what provably loses nothing, before any role starts on an open set. It refuses to start a single
// machine whose metadata needs any other rebuild: outdated metadata would count its versions up until it looks current.
func AtStart(set *disks.Set, start StartOptions) error {
	rp := newRepairer(set)
	rp.basePort, rp.witness = start.BasePort, start.Witness
	return rp.repairAtStart(start.ReplacesRunning)
}

var errNeedsConsent = errors.New("a rebuild may lose changes")

func (rp *repairer) repairAtStart(replacesRunning bool) error {
	_, err := rp.finishRebuild()
	if err != nil || rp.disks.Config().IsRestore {
		return err
	}
	ctx := context.Background()
	x := rp.examine(false)
	for _, r := range x.repairs {
		_ = rp.applyRepair(r) // the other disks run without this one
	}
	x.repairs = nil
	for _, c := range x.metas {
		if c.IsRecovering && !replacesRunning {
			return rp.refuseRebuildOfRunning(ctx)
		}
		if c.Damage == nil && x.obstacle == nil && !x.needsRebuild() {
			removeNotes(c.disk)
		}
	}
	rp.learnPeers(x)
	v := x.judge(verdict.Request{Purpose: verdict.ToRepair, Disks: ListLostDisks(rp.disks)})
	if v.Action == verdict.GoOn {
		err = x.noteDamagedTables()
		if err != nil {
			rp.log.Error("a damaged metadata table may stay in use", "error", err)
		}
		return nil
	}
	if v.Action != verdict.DraftRebuild || x.awaitsConsent() {
		return refuseWithoutConsent(x.describe().Faults)
	}
	return rp.rebuildIfLossless(ctx, x)
}

// removeNotes deletes what earlier starts have noted about damage that is gone. The files rarely exist.
func removeNotes(d *disks.Disk) {
	_ = d.Writes.Do(disks.Timeout, func() error {
		return errors.Join(os.Remove(damageNoteOf(d)), os.Remove(d.File(plannedReport)))
	})
}

// rebuildIfLossless rebuilds the metadata, and refuses the start if the draft shows a loss.
func (rp *repairer) rebuildIfLossless(ctx context.Context, x *examined) error {
	out := &Rebuilt{Faults: x.describe().Faults}
	faults := strings.Join(out.Faults, "; ")
	rp.log.Warn("the metadata is being rebuilt from its other files", "faults", faults)
	err := rp.rebuild(ctx, x, out, func(r *Rebuilt) error {
		if len(r.Losses) > 0 {
			return errNeedsConsent
		}
		return nil
	})
	hasIntactMetaserver := slices.ContainsFunc(x.metas, func(c examinedMeta) bool { return c.Damage == nil })
	switch {
	case err == nil:
		rp.log.Warn("the metadata was rebuilt, and nothing is lost; check the disk",
			"source", out.Chosen.Kind, "version", out.Chosen.Version, "old_folders", out.OldFolders)
		return nil
	case errors.Is(err, errNeedsConsent):
		return refuseWithoutConsent(out.Faults)
	case protocol.KindOf(err) == protocol.Disk && hasIntactMetaserver:
		// That one may still serve reads, unless the rebuild has passed its commit point.
		rp.log.Error("the metadata was not rebuilt", "error", err)
		_, err = rp.finishRebuild()
		return err
	}
	return protocol.Errorf(protocol.KindOf(err), "%s. The rebuild has failed: %w", faults, err)
}

func refuseWithoutConsent(faults []string) error {
	return metadamage.New(metadamage.History, "", fmt.Errorf(
		"%s. The blocks are not affected. `ashlar rebuild` takes the newest metadata on these disks, and says what that lacks", strings.Join(faults, "; ")))
}

// ListLostDisks returns the disks in Config.Lost that a start has yet to give up, or whose metaserver it has yet to remove.
// The flag may stay in a script, so its other names must have no effect.
func ListLostDisks(set *disks.Set) []string {
	r := set.Record()
	return slices.DeleteFunc(slices.Clone(set.Config().Lost), func(id string) bool {
		before := disks.FindEntry(r.Lost, id)
		isUnremoved := before != nil && before.Meta.ID != ""
		return !isUnremoved && disks.FindEntry(r.Disks, id) == nil
	})
}

// awaitsConsent reports whether an earlier draft has shown a loss. Each start would otherwise build it again.
func (x *examined) awaitsConsent() bool {
	return slices.ContainsFunc(x.metas, func(c examinedMeta) bool { return disks.Exists(c.disk.File(plannedReport)) })
}

// noteDamagedTables keeps the metaservers with a damaged table from starting, so that the others replace them. Such a
// table may open, and lack rows. A leader on it would hide objects, and delete their blocks.
func (x *examined) noteDamagedTables() (failed error) {
	for _, c := range x.metas {
		if !hasDamagedTable(c.Condition) {
			continue
		}
		err := c.disk.NoteDamagedTable(c.Damage)
		if err != nil {
			failed = protocol.Errorf(protocol.Disk, "%s, and that cannot be recorded; make the disk writable, and try again: %w", protocol.AsError(c.Damage).Detail, err)
		}
	}
	return failed
}
