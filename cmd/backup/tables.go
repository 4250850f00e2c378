package backup

import (
	"context"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// tableBlockSize is large, because every backup lists all blocks.
	tableBlockSize = 4 << 20
	// mostListedInParts keeps the manifest short, which every blockserver gets. Only the changes of an index are stored.
	mostListedInParts = 2000
	// maxEndedGraces bounds the blocks of deleted table files that skip their grace period. Each costs a log entry.
	maxEndedGraces = 10_000
)

// storeParts stores a snapshot without the table files that the cluster has already, and returns all its blocks.
func (k *keeper) storeParts(ctx context.Context, c *client.Client, p place, version protocol.Version) ([]protocol.ManifestBlock, error) {
	parts, err := k.server.OpenBackup(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = parts.Close() }()
	files := parts.Tables()
	for i, name := range files {
		files[i] = tablePrefix + name + "-" + parts.IDs[i].String()
	}
	if err := k.retireOthers(ctx, c, files); err != nil {
		return nil, err
	}
	blocks, err := k.store(ctx, c, headName(p.slot), parts.WriteHead, p.head, client.WithBlockSize(k.blockSize))
	if err != nil {
		return nil, err
	}
	// This is read again after the head, because a deposed leader may have retired more (catalog.mayBeUsed).
	_, reusable, err := k.findReusable(ctx)
	if err != nil {
		return nil, err
	}
	throttle := k.server.Backups().Yielding(ctx, io.Discard)
	hashes := make([]protocol.Hash, len(files))
	for i, file := range files {
		t, isStored := reusable[file]
		own := listBlocks(t.blocks)
		if !isStored {
			t.hash, own, err = k.storeTable(ctx, c, file+"/"+version.String(), parts, i, throttle)
		}
		if err != nil {
			return nil, err
		}
		hashes[i] = t.hash
		blocks = append(blocks, own...)
	}
	writeTail := func(w io.Writer) error {
		if err := parts.WriteTail(io.MultiWriter(throttle, w), hashes); err != nil {
			return err
		}
		return k.server.WriteSecrets(ctx, w)
	}
	tail, err := k.store(ctx, c, objectName(p.slot), writeTail, p.object, client.CutByContent(), client.WithBlockSize(k.blockSize))
	return append(blocks, tail...), err
}

// storeTable stores the table file with this index. It cuts at fixed offsets, so a file that is stored again replaces
// the lost blocks of earlier backups too.
func (k *keeper) storeTable(
	ctx context.Context, c *client.Client, name string, parts *replica.BackupParts, index int, throttle io.Writer,
) (protocol.Hash, []protocol.ManifestBlock, error) {
	var hash protocol.Hash
	write := func(w io.Writer) (err error) {
		hash, err = parts.WriteTable(io.MultiWriter(throttle, w), index)
		return err
	}
	describe := func() (map[string]string, error) { return map[string]string{hashMetadata: hash.String()}, nil }
	blocks, err := k.store(ctx, c, name, write,
		client.IfAbsent(), client.WithBlockSize(tableBlockSize), client.WithoutDigest(), client.WithFinalMetadata(describe))
	return hash, blocks, err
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

// retireOthers retires the objects that a backup of these table files does not use.
func (k *keeper) retireOthers(ctx context.Context, c *client.Client, files []string) error {
	all, reusable, err := k.findReusable(ctx)
	if err != nil {
		return err
	}
	needed := map[string]string{}
	for _, file := range files {
		needed[file] = reusable[file].name
	}
	for _, t := range all.tables {
		if needed[path.Dir(t.name)] == t.name || all.isRetired(t) {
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
