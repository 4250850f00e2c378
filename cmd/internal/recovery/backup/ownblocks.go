package backup

import (
	"context"

	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// ownBlocks is the set of the blocks of backups, which no user's object needs. It grows with the metadata, so it is
// kept in the temporary table of the unpacked backup.
type ownBlocks struct{ table state.Table }

// ownKey returns the row key that marks h as a block of a backup. Its first byte is used by no metadata table.
func ownKey(h protocol.Hash) []byte { return append([]byte{0xff}, h[:]...) }

// collect adds the blocks in the manifests of known, and those of the reserved bucket in the backup itself.
func (o ownBlocks) collect(ctx context.Context, view state.Reader, sources []inventory.Source, known []protocol.Manifest) error {
	from := &fetcher{sources: sources}
	for _, m := range known {
		if err := o.add(m.Index); err != nil {
			return err
		}
		// An old backup's block index may be gone. Its remaining blocks are then reported as written after the backup
		// being restored (Loss.Newer).
		if err := from.visitBackupBlocks(ctx, m, o.add); err != nil && protocol.KindOf(err) != protocol.NotFound {
			return err
		}
	}
	return state.ScanBackupObjects(view, func(_ string, object *record.Object) error { return o.add(listBlocks(object.GetBlocks())) })
}

func (o ownBlocks) add(blocks []protocol.ManifestBlock) error {
	for _, b := range blocks {
		if err := o.table.Write([]state.Mutation{{Key: ownKey(b.Hash), Value: []byte{1}}}); err != nil {
			return err
		}
	}
	return nil
}

func (o ownBlocks) has(h protocol.Hash) (bool, error) {
	_, found, err := o.table.Get(ownKey(h))
	return found, err
}
