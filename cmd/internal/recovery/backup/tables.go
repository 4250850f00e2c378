package backup

import (
	"cmp"
	"context"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/backup/backupparts"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// tableBlockSize is large, because every backup lists all blocks.
	tableBlockSize = 4 << 20
	// mostListed keeps the manifest short, which every blockserver gets. Only the changes of an index are stored.
	mostListed = 2000
	// maxEndedGraces bounds the blocks of deleted table files that skip their grace period. Each costs a log entry.
	maxEndedGraces = 10_000
)

// storeParts stores a snapshot without the table files that the cluster has already, and returns all its blocks.
func (k *keeper) storeParts(ctx context.Context, c *client.Client, p place, version protocol.Version) ([]protocol.ManifestBlock, error) {
	all, reusable, err := k.findReusable(ctx)
	if err != nil {
		return nil, err
	}
	otherSizes := k.findOtherSizes(all)
	maps.DeleteFunc(reusable, func(_ string, t storedTable) bool { return k.checkNotDamaged(listBlocks(t.blocks)) != nil })
	parts, member, err := k.openParts(ctx, c, version, all, reusable)
	if err != nil {
		return nil, err
	}
	defer func() {
		if parts.IsBroken && member != k.server.ID() {
			k.source.broken++
		}
		_ = parts.Close()
	}()
	reused := map[string]bool{}
	for _, file := range parts.Files {
		if t, isStored := reusable[tablePrefix+file]; isStored {
			reused[t.name] = true
		}
	}
	if err := retireOthers(ctx, c, all, reused); err != nil {
		return nil, err
	}
	blocks, err := k.store(ctx, c, headName(p.slot), parts.CopyPart, p.head, client.WithBlockSize(k.blockSize))
	if err != nil {
		return nil, err
	}
	if err := k.checkNotRetired(ctx, reused); err != nil {
		return nil, err
	}
	throttle := k.server.Backups().Yielding(ctx, io.Discard)
	for _, file := range parts.Files {
		t, isStored := reusable[tablePrefix+file]
		own := listBlocks(t.blocks)
		if !isStored {
			size := cmp.Or(otherSizes[tablePrefix+file], tableBlockSize)
			own, err = k.storeTable(ctx, c, tablePrefix+file+"/"+version.String(), size, parts, member, throttle)
		}
		if err != nil {
			return nil, err
		}
		blocks = append(blocks, own...)
	}
	writeTail := func(w io.Writer) error {
		if err := parts.CopyPart(io.MultiWriter(throttle, w)); err != nil {
			return err
		}
		return k.server.WriteSecrets(ctx, w)
	}
	tail, err := k.store(ctx, c, objectName(p.slot), writeTail, k.chooseCut(p.object)...)
	if err != nil {
		return nil, err
	}
	k.source = source{}
	blocks = append(blocks, tail...)
	return blocks, k.checkNotDamaged(blocks)
}

// findOtherSizes returns a block size for each table file with an unconfirmed block, by its name without the version.
// It is smaller than any that has given such a block, so deduplication finds none of them.
func (k *keeper) findOtherSizes(all catalog) map[string]int {
	sizes := map[string]int{}
	for _, t := range all.tables {
		if blocks := listBlocks(t.blocks); k.checkNotDamaged(blocks) != nil {
			file := path.Dir(t.name)
			sizes[file] = max(min(int(blocks[0].Size)-1, cmp.Or(sizes[file], tableBlockSize)), client.MinBlockSize)
		}
	}
	return sizes
}

// checkNotRetired must follow the head, because a deposed leader may have retired more until then (catalog.mayBeUsed).
func (k *keeper) checkNotRetired(ctx context.Context, reused map[string]bool) error {
	return k.server.ReadState(ctx, func(r state.Reader) error {
		all, err := readCatalog(r)
		left := slices.DeleteFunc(all.listCurrent(), func(t storedTable) bool { return !reused[t.name] })
		if err == nil && len(left) < len(reused) {
			err = protocol.Errorf(protocol.Changed, "an earlier leader has retired table files that this backup uses; the next one stores them again")
		}
		return err
	})
}

// storeTable stores the next table file of parts. It cuts at fixed offsets, so a file that is stored again replaces
// the lost blocks of earlier backups too.
func (k *keeper) storeTable(
	ctx context.Context, c *client.Client, name string, size int, parts *backupparts.Reader, member string, throttle io.Writer,
) ([]protocol.ManifestBlock, error) {
	var hash protocol.Hash
	write := func(w io.Writer) (err error) {
		hash, err = parts.CopyTable(io.MultiWriter(throttle, w))
		return err
	}
	describe := func() (map[string]string, error) {
		return map[string]string{hashMetadata: hash.String(), memberMetadata: member}, nil
	}
	return k.store(ctx, c, name, write,
		client.IfAbsent(), client.WithBlockSize(size), client.WithoutDigest(), client.WithFinalMetadata(describe))
}

func (k *keeper) findReusable(ctx context.Context) (all catalog, reusable map[string]storedTable, err error) {
	err = k.server.ReadState(ctx, func(r state.Reader) error {
		if all, err = readCatalog(r); err != nil {
			return err
		}
		reusable, err = all.findReusable(r)
		return err
	})
	return all, reusable, err
}

// retireOthers retires the table files that a backup does not reuse.
func retireOthers(ctx context.Context, c *client.Client, all catalog, reused map[string]bool) error {
	for _, t := range all.listCurrent() {
		if reused[t.name] {
			continue
		}
		_, err := c.Put(ctx, protocol.BackupBucket, retiredPrefix+t.name, strings.NewReader(""), client.WithContentType(protocol.TypeBackup))
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteUnusedTables deletes the table files that no slot needs, and returns some of their blocks. With mayResume, those
// stay that an interrupted attempt has stored, and that the next one may use.
func (k *keeper) deleteUnusedTables(ctx context.Context, mayResume bool) (blocks []protocol.Hash, err error) {
	var all catalog
	err = k.server.ReadState(ctx, func(r state.Reader) error {
		all, err = readCatalog(r)
		return err
	})
	if err != nil {
		return nil, err
	}
	var items []*pb.DeleteItem
	kept := map[string]bool{}
	for _, t := range all.tables {
		isResumed := mayResume && !all.isRetired(t)
		if isResumed || all.mayBeUsed(t) {
			kept[t.name] = true
			continue
		}
		items = append(items, &pb.DeleteItem{Name: t.name})
		for h := range slices.Chunk(t.blocks.GetHashes(), protocol.HashSize) {
			blocks = append(blocks, protocol.Hash(h))
		}
	}
	for name := range all.others {
		if table, isMarker := strings.CutPrefix(name, retiredPrefix); isMarker && !kept[table] {
			items = append(items, &pb.DeleteItem{Name: name})
		}
	}
	return blocks[:min(len(blocks), maxEndedGraces)], k.server.Backups().Delete(ctx, items)
}

// abandonParts deletes what an attempt has stored that does not fit, because clients need that space. After an error,
// the next attempt does it.
func (k *keeper) abandonParts(ctx context.Context, slot int) {
	_, _ = k.clear(ctx, headName(slot))
	_, _ = k.deleteUnusedTables(ctx, false)
}
