package backup

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// slotBlocksTimeout bounds by how much readSlotBlocks delays a backup.
const slotBlocksTimeout = 2 * time.Second

// chooseSlot returns the rotation slot for the next backup, given the slot of the last one. After a restore, and until
// garbage collection resumes, it avoids overwriting the newest backup from before that restore, because the operator
// may have restored an older file by mistake.
func (k *keeper) chooseSlot(ctx context.Context, last int, generation uint32) (int, error) {
	spared := k.spareRegular(last)
	if generation <= 1 {
		return nextSlot(last, spared), nil
	}
	c, err := k.openClient(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { _ = c.Close() }()
	status, err := c.Status(ctx)
	if err != nil || status.GetPausedClasses()&(1<<state.ClassDelete) == 0 {
		return nextSlot(last, spared), err
	}
	var newest protocol.Version
	for _, n := range status.GetNodes() {
		if !n.GetReachable() {
			continue
		}
		manifests, err := k.readSlots(ctx, n.GetAddress())
		if err != nil {
			return 0, err
		}
		for slot, m := range manifests {
			if v := m.Version; v.Generation < generation && newest.Less(v) {
				newest, spared = v, slot
			}
		}
	}
	return nextSlot(last, spared), nil
}

func nextSlot(last, spared int) int {
	next := (last + 1) % protocol.BackupSlots
	if next == spared {
		return (next + 1) % protocol.BackupSlots
	}
	return next
}

// spareRegular returns the slot that a backup for ended access must not take, or -1 for any other backup. Otherwise a
// few revocations after an attack would replace every backup from before it.
func (p *pace) spareRegular(last int) int {
	if p.change != api.AccessEnded {
		return -1
	}
	if !p.wasForAccess {
		p.regularSlot = last
	}
	return p.regularSlot
}

// readSlotBlocks returns the blocks of the newest backup in a rotation slot, if they fit into one batch of a block list
// (see clear). It is best effort, and skips blockservers that fail.
func (k *keeper) readSlotBlocks(ctx context.Context, slot int) (blocks []protocol.Hash) {
	ctx, cancel := context.WithTimeout(ctx, slotBlocksTimeout)
	defer cancel()
	c, err := k.openClient(ctx)
	if err != nil {
		return nil
	}
	defer func() { _ = c.Close() }()
	status, err := c.Status(ctx)
	if err != nil {
		return nil
	}
	var newest protocol.Manifest
	for _, n := range status.GetNodes() {
		if !n.GetReachable() {
			continue
		}
		if manifests, err := k.readSlots(ctx, n.GetAddress()); err == nil && newest.Version.Less(manifests[slot].Version) {
			newest = manifests[slot]
		}
		if len(newest.Blocks) > protocol.MaxBlocksPerPage {
			return nil
		}
	}
	for _, b := range newest.Blocks {
		blocks = append(blocks, b.Hash)
	}
	return blocks
}

// readSlots returns a blockserver's backup manifest for each rotation slot. A missing or unparsable manifest is the
// zero value.
func (k *keeper) readSlots(ctx context.Context, address string) (manifests [protocol.BackupSlots]protocol.Manifest, err error) {
	ctx, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	source, err := inventory.OpenServer(ctx, address, k.server.Trust())
	if err != nil {
		return manifests, err
	}
	defer func() { _ = source.Close() }()
	for slot := range manifests {
		content, err := source.ReadManifest(ctx, slot)
		if err != nil && protocol.KindOf(err) != protocol.NotFound {
			return manifests, err
		}
		if m, err := protocol.ParseManifest(content); err == nil {
			manifests[slot] = m
		}
	}
	return manifests, nil
}
