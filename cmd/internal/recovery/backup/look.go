package backup

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Loss says what will be missing after the metadata is restored from a backup.
type Loss struct {
	// Version is the log version of the metadata in the backup, and Nodes the number of blockservers that it lists.
	Version protocol.Version `json:"version"`
	Nodes   int              `json:"nodes"`
	// Blocks counts the referenced blocks in the backup.
	Blocks uint64 `json:"blocks"`
	// Decodable counts the referenced blocks that no blockserver has, but that the restored cluster will rebuild from
	// erasure-coded stripes. Salvageable counts those that only `ashlar salvage` can rebuild.
	Decodable   uint64 `json:"decodable_blocks"`
	Salvageable uint64 `json:"salvageable_blocks"`
	// Missing counts the referenced blocks that no blockserver has and that cannot be rebuilt. Unreadable counts the
	// objects that need one of them.
	Missing    uint64 `json:"missing_blocks"`
	Unreadable uint64 `json:"unreadable_objects"`
	// Newer counts the blocks that the backup does not know, because they were stored
	// after it or were being uploaded when it was made. Newer parity is among them. NewerBytes
	// is their stored size.
	Newer      uint64 `json:"newer_blocks"`
	NewerBytes uint64 `json:"newer_stored_bytes"`
	// RecoveryKey has the last characters of the recovery key that decrypts the backup's secrets; empty if it has none.
	RecoveryKey string `json:"recovery_key_ends_in,omitempty"`
}

// Teller holds the callbacks for each block or object that restoring a backup would lose. Any of them may be nil.
type Teller struct {
	Missing    func(h protocol.Hash, size uint32)
	Newer      func(h protocol.Hash, size uint32, version protocol.Version, source inventory.Source)
	Unreadable func(bucket, name string)
	// UnreadableVersion, if set, takes the place of Unreadable for a noncurrent version.
	UnreadableVersion func(bucket, name, id string)
	// Salvageable is called for a block that needs `ashlar salvage`.
	Salvageable func(h protocol.Hash)
	// Filter, if set, sees each block first. If it returns false, the block neither counts as
	// missing, nor is it tried as parity. An error ends the comparison.
	Filter func(inventory.Block) (bool, error)
	// Dismiss, if set, sees each block that has no file and is not decodable. If it returns true, the block
	// counts neither as missing nor as salvageable.
	Dismiss func(h protocol.Hash) bool
}

// scanRows is how many objects are read at a time.
const scanRows = 10_000

// FindLossesOf is FindLosses for a temporary table, to which it adds rows. It keeps files in the folder scratch.
func FindLossesOf(ctx context.Context, db *table.Pebble, scratch string, search Search, tell Teller) (Loss, error) {
	return findLosses(ctx, scratch, db, nil, search.Usable, search.Manifests, tell)
}

// findLosses keeps long lists of blocks in temporary files in the folder scratch.
func findLosses(
	ctx context.Context, scratch string, db *table.Pebble, secrets *sealed.Secrets, sources []inventory.Source, known []protocol.Manifest, tell Teller,
) (loss Loss, err error) {
	if secrets != nil {
		loss.RecoveryKey = secrets.KeyName()
	}
	view := db.View()
	defer func() { err = errors.Join(err, view.Close()) }()
	row, err := state.ClusterRow(view)
	if err != nil {
		return loss, err
	}
	loss.Version = state.PresentVersion(row)
	nodes, err := state.Nodes(view)
	if err != nil {
		return loss, err
	}
	for _, n := range nodes {
		if n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			loss.Nodes++
		}
	}
	own := ownBlocks{db}
	if err := own.collect(ctx, view, sources, known); err != nil {
		return loss, err
	}
	records := inventory.RecordsOf(func(_ context.Context, q *pb.BlockListRequest) (*pb.BlockListAnswer, error) {
		return state.ListBlocks(view, q)
	})
	// A block file that the metadata does not record, and whose version is below the watermark (too old for an upload
	// in progress), is an orphan of an upload from before the backup. It does not count as lost data.
	watermark := pbversion.From(row.GetWatermark())
	gaps, missing := inventory.NewGaps(scratch, sources), spill.New(scratch)
	defer func() { err = errors.Join(err, gaps.Close(), missing.Close()) }()
	for b, err := range inventory.Compare(ctx, records, sources) {
		if err != nil {
			return loss, err
		}
		if isOwn, err := own.has(b.Hash); err != nil {
			return loss, err
		} else if isOwn {
			continue
		}
		isNoted := true
		if tell.Filter != nil {
			if isNoted, err = tell.Filter(b); err != nil {
				return loss, err
			}
		}
		if isNoted {
			gaps.Note(b)
		}
		switch good := inventory.BestCopy(b.Copies); {
		case b.Record.GetReferences() > 0:
			loss.Blocks++
		case b.Record == nil && good != nil && !pbversion.From(good.GetVersion()).Less(watermark):
			loss.Newer++
			loss.NewerBytes += uint64(good.GetStoredSize())
			if tell.Newer != nil {
				tell.Newer(b.Hash, good.GetPlainSize(), pbversion.From(good.GetVersion()), sources[good.Source])
			}
		}
	}
	for gap, err := range gaps.Judge(ctx) {
		if err != nil {
			return loss, err
		}
		if gap.Fate != inventory.Decodable && tell.Dismiss != nil && tell.Dismiss(gap.Hash) {
			continue
		}
		switch gap.Fate {
		case inventory.Decodable:
			loss.Decodable++
		case inventory.Salvageable:
			loss.Salvageable++
			if tell.Salvageable != nil {
				tell.Salvageable(gap.Hash)
			}
		case inventory.Lost:
			loss.Missing++
			missing.Put(slices.Clone(gap.Hash[:]), nil)
			if tell.Missing != nil {
				tell.Missing(gap.Hash, gap.Size)
			}
		}
	}
	if loss.Missing == 0 {
		return loss, nil
	}
	return loss, findUnreadable(ctx, view, missing, func(h *pb.Holder) {
		loss.Unreadable++
		if h.GetKind() == state.HolderNoncurrent && tell.UnreadableVersion != nil {
			tell.UnreadableVersion(h.GetBucket(), h.GetName(), h.GetVersionId())
		} else if tell.Unreadable != nil {
			tell.Unreadable(h.GetBucket(), h.GetName())
		}
	})
}

// unpackedCache is the database cache for an unpacked backup, including its memtables. It is small, because most rows
// are read sequentially, and a command aims to stay below 96 MiB.
const unpackedCache, unpackedMemTable = 16 << 20, 1 << 20

// unpackState unpacks a snapshot into a new folder, and opens it. After an error, the folder is gone.
func unpackState(snapshot io.Reader, into bundle.Folder) (db *table.Pebble, err error) {
	if err := os.Mkdir(into.Dir, 0o700); err != nil {
		return nil, protocol.Errorf(protocol.Disk, "unpack the backup: %w", err)
	}
	if _, err = into.Unpack(snapshot, func(bundle.Header) error { return nil }); err == nil {
		db, err = table.OpenPebble(table.PebbleConfig{Dir: into.Dir, Key: into.Key, CacheBytes: unpackedCache, MemTableBytes: unpackedMemTable})
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(into.Dir))
	}
	return db, nil
}

// findUnreadable calls found for each object that needs a block of missing.
func findUnreadable(ctx context.Context, view state.Reader, missing *spill.Table, found func(*pb.Holder)) error {
	var after []byte
	for {
		page, err := state.FindObjectsWith(view, after, scanRows, func(h protocol.Hash) (bool, error) {
			_, isMissing := missing.Get(h[:])
			return isMissing, cmp.Or(missing.Err(), ctx.Err())
		})
		if err != nil {
			return err
		}
		for _, h := range page.Holders {
			found(h)
		}
		if after = page.Next; after == nil {
			return nil
		}
	}
}
