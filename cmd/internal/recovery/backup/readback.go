package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// readBackPeriod is the time in which all blocks of the newest backup are read back once.
	readBackPeriod = 24 * time.Hour
	// requestedBytes is how much a backup reads back at least if an operator has asked for it.
	requestedBytes = 5 << 20
	// Reading back delays a backup by at most half the interval, and one that somebody waits for by shortReadBack. The
	// rest is read later.
	shortReadBack = 10 * time.Second
	// lossWait bounds the wait until the log has a loss that reading back has found, and lossPoll is its pace.
	lossWait = 15 * time.Second
	lossPoll = 200 * time.Millisecond
	// ring is the number of positions. The position of a block is the first 63 bits of its hash.
	ring = 1 << 63
)

// cursor says how far the blocks of the backups were read back. It goes round the ring once in each period, so it needs
// no list of what was read, and a new leader continues where the last one stopped.
type cursor struct {
	position uint64
	// due is the time at which the cursor had to reach position.
	due time.Time
}

func (c cursor) distanceTo(h protocol.Hash) uint64 {
	return (binary.BigEndian.Uint64(h[:])>>1 - c.position) % ring
}

// advance calls read for the blocks that are due at now, and for more until it has read least bytes. It stops early,
// behind the block for which read returns false.
func (c cursor) advance(blocks []protocol.ManifestBlock, now time.Time, period time.Duration, least uint64, read func(protocol.Hash) bool) cursor {
	due := uint64(ring * min(max(float64(now.Sub(c.due))/float64(period), 0), 1))
	slices.SortFunc(blocks, func(a, b protocol.ManifestBlock) int { return cmp.Compare(c.distanceTo(a.Hash), c.distanceTo(b.Hash)) })
	var passed, size uint64
	isStopped := false
	for _, b := range slices.Compact(blocks) {
		isDone := c.distanceTo(b.Hash) >= due && size >= least
		if isDone || isStopped {
			break
		}
		passed, size = c.distanceTo(b.Hash)+1, size+uint64(b.Size)
		isStopped = !read(b.Hash)
	}
	if !isStopped {
		passed = max(passed, due)
	}
	owed := time.Duration(float64(due-min(passed, due)) / ring * float64(period))
	return cursor{position: (c.position + passed) % ring, due: now.Add(-owed)}
}

// resumeReadBack continues where the leader that made the last backup has stopped.
func (k *keeper) resumeReadBack(last api.Backup) {
	if k.cursor.due.IsZero() {
		k.cursor = cursor{position: last.ReadBackPosition, due: cmp.Or(last.ReadBackDue, last.Made, time.Now())}
	}
}

// readBack reads the blocks of the last backup that are due, and at least least bytes. The next backup reuses none that
// it has found damaged.
func (k *keeper) readBack(ctx context.Context, last api.Backup, least uint64) (hasLosses bool, err error) {
	var blocks []protocol.ManifestBlock
	err = k.server.ReadState(ctx, func(r state.Reader) error {
		all, err := readCatalog(r)
		blocks = all.listNewestBlocks(last.Slot)
		return err
	})
	if err != nil {
		return false, err
	}
	c, err := k.openClient(ctx)
	if err != nil {
		return false, err
	}
	defer func() { _ = c.Close() }()
	var lost []protocol.Hash
	begun, throttle := time.Now(), k.server.Backups().Yielding(ctx, io.Discard)
	next := k.cursor.advance(blocks, begun, k.period, least, func(h protocol.Hash) bool {
		_, err := c.GetBlock(ctx, h)
		if isLoss(err) {
			lost, k.isAwaited = append(lost, h), true
		} else if err != nil {
			// Its nodes do not respond, which has its own findings. Further reads might each wait as long.
			k.logger.Warn("a block of the last backup of the metadata cannot be read back now", "error", err)
			return false
		}
		return k.mayReadOn(begun, throttle)
	})
	if len(lost) > 0 {
		k.logger.Warn("the last backup of the metadata has lost blocks; the next one stores them again", "blocks", len(lost), "first", lost[0])
	}
	k.isSpoiled = k.isSpoiled || len(lost) > 0
	if err := cmp.Or(k.awaitLosses(ctx, c, lost), ctx.Err()); err != nil {
		return false, err
	}
	k.cursor = next
	return len(lost) > 0, nil
}

// mayReadOn pauses for the sake of clients, and reports whether there is time for another block. Somebody may have begun
// to wait since the last one.
func (k *keeper) mayReadOn(begun time.Time, throttle io.Writer) bool {
	need, asked := k.server.Backups().Need()
	k.isAwaited = k.isAwaited || asked || need == schedule.BackupNow
	if !k.isAwaited && time.Since(k.setupSeen) >= setupTick {
		k.isAwaited = k.isDueForSetup()
	}
	limit := shortReadBack
	if !k.isAwaited {
		limit = max(k.every/2, limit)
		_, _ = throttle.Write(nil)
	}
	return time.Since(begun) < limit && k.server.IsLeader()
}

func isLoss(err error) bool {
	return protocol.KindOf(err) == protocol.DataLost || protocol.KindOf(err) == protocol.NotFound
}

// awaitLosses adds newly lost blocks to k.unconfirmed, and waits at most lossWait until no put would reuse any of those.
// A failed read makes the nodes verify their copies, and only they can report one as lost.
func (k *keeper) awaitLosses(ctx context.Context, c *client.Client, lost []protocol.Hash) error {
	if k.unconfirmed == nil {
		k.unconfirmed = map[protocol.Hash]bool{}
	}
	for _, h := range lost {
		k.unconfirmed[h] = true
	}
	waiting, cancel := context.WithTimeout(ctx, lossWait)
	defer cancel()
	for len(k.unconfirmed) > 0 {
		err := k.server.ReadState(ctx, func(r state.Reader) error {
			for h := range k.unconfirmed {
				ans, err := state.Prepare(r, &pb.PrepareRequest{Bucket: protocol.BackupBucket, Hashes: h[:]})
				if err != nil {
					return err
				}
				if !ans.GetLive()[0] {
					delete(k.unconfirmed, h)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		maps.DeleteFunc(k.unconfirmed, func(h protocol.Hash, _ bool) bool {
			_, err := c.GetBlock(waiting, h)
			return err == nil
		})
		if len(k.unconfirmed) == 0 || len(lost) == 0 || !sleep.For(waiting, lossPoll) {
			break
		}
	}
	return nil
}

// chooseCut returns how to cut the tail and the index of a backup. Deduplication would bring an unconfirmed block back,
// so they get other boundaries while there is one.
func (k *keeper) chooseCut(precondition client.Option) []client.Option {
	if len(k.unconfirmed) == 0 {
		return []client.Option{precondition, client.CutByContent(), client.WithBlockSize(k.blockSize)}
	}
	return []client.Option{precondition, client.WithBlockSize(max(k.blockSize-len(k.unconfirmed), client.MinBlockSize))}
}

// checkNotDamaged fails if a new backup has an unconfirmed block all the same.
func (k *keeper) checkNotDamaged(blocks []protocol.ManifestBlock) error {
	for _, b := range blocks {
		if k.unconfirmed[b.Hash] {
			return protocol.Errorf(protocol.Unavailable,
				"the backup has reused the damaged block %s, whose nodes have not confirmed the loss yet; `ashlar doctor` shows why they fail", b.Hash)
		}
	}
	return nil
}

// checkNotLost fails if the log knows that a block of a new backup is lost.
func checkNotLost(r state.Reader, blocks []protocol.ManifestBlock) error {
	lost, err := state.FindLostBackupBlocks(r)
	for _, b := range blocks {
		if _, isLost := lost[b.Hash]; isLost {
			return protocol.Errorf(protocol.Unavailable, "block %s was lost during the backup; the next one stores it again", b.Hash)
		}
	}
	return err
}

// deleteDamaged deletes the objects with lost blocks that the complete backup in this slot does not use. Nothing can
// bring their blocks back.
func (k *keeper) deleteDamaged(ctx context.Context, slot int) error {
	var items []*pb.DeleteItem
	err := k.server.ReadState(ctx, func(r state.Reader) error {
		lost, err := state.FindLostBackupBlocks(r)
		if err != nil || len(lost) == 0 {
			return err
		}
		all, err := readCatalog(r)
		if err != nil {
			return err
		}
		return state.ScanBackupObjects(r, func(name string, o *record.Object) error {
			isCurrentTable := strings.HasPrefix(name, tablePrefix) && !all.isRetired(storedTable{name: name})
			isDamaged := slices.ContainsFunc(listBlocks(o.GetBlocks()), func(b protocol.ManifestBlock) bool {
				_, isLost := lost[b.Hash]
				return isLost
			})
			if isDamaged && !isCurrentTable && !slices.Contains(slotNames(slot), name) {
				items = append(items, &pb.DeleteItem{Name: name, Precondition: &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: o.GetVersion()}})
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	return k.server.Backups().Delete(ctx, items)
}
