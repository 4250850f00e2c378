package movein

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	blockstore "github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/miniofolder"
	"github.com/ashlar/ashlar/internal/mount"
	"github.com/ashlar/ashlar/internal/text"
)

const (
	// These speeds estimate the downtime, until the move has measured its own.
	bytesPerSecond, versionsPerSecond = 140e6, 500
	// maxDowntime is the longest estimate with which a move begins by itself.
	maxDowntime = 2 * time.Hour

	// MaxCopies is the replication factor of a new store with at least as many disks.
	MaxCopies = 3
	// A copy needs this much beyond the content, for metadata, partly filled pages and the Raft log.
	spacePerVersion, spacePerCopy = 4 << 10, 64 << 20
)

// size counts object versions, and the bytes of their content.
type size struct{ versions, bytes int64 }

func (s size) String() string {
	return fmt.Sprintf("%s (%s)", text.Count(s.versions, "object version"), text.Size(uint64(s.bytes)))
}

// seconds estimates how long copying takes.
func (s size) seconds() float64 {
	return float64(s.bytes)/bytesPerSecond + float64(s.versions)/versionsPerSecond
}

// listAll yields the objects of all buckets. The rest of a listing that has failed is one object with an error.
func listAll(ctx context.Context, store *miniofolder.Store, buckets []string) iter.Seq[miniofolder.Object] {
	return func(yield func(miniofolder.Object) bool) {
		for _, bucket := range buckets {
			for o, err := range store.Objects(ctx, bucket, "") {
				if err != nil {
					o = miniofolder.Object{Err: err}
				}
				if !yield(o) {
					return
				}
			}
		}
	}
}

// survey sets m.size. With mayRefuse, it stops at the first reason not to begin.
func (m *Mover) survey(ctx context.Context, store *miniofolder.Store, log *slog.Logger, mayRefuse bool) error {
	if m.size != nil {
		return nil
	}
	log.Info("found MinIO's data; counting its objects", "folders", m.where())
	var counted atomic.Int64
	stop := repeat(func() { log.Info("counting MinIO's objects", "versions", counted.Load()) })
	defer stop()
	buckets, err := store.Buckets(ctx)
	if err != nil {
		return m.refuseUnreadable(ctx, err)
	}
	if _, err := store.Identities(ctx); mayRefuse && errors.Is(err, miniofolder.ErrKey) {
		return refuseKey(err)
	}
	var all size
	for o := range listAll(ctx, store, buckets) {
		for _, v := range o.Versions {
			if mayRefuse && errors.Is(v.Err, miniofolder.ErrKey) {
				return refuseKey(v.Err)
			}
			all = size{counted.Add(1), all.bytes + v.Size}
		}
		if mayRefuse && all.seconds() > maxDowntime.Seconds() {
			return refuse(fmt.Sprintf("MinIO has at least %s in %s, so clients would wait more than %s for the copy; nothing was copied",
				all, m.where(), text.Age(maxDowntime)),
				"For a short downtime, "+OnlineImport+".", offer("accept the wait", anyway))
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if mayRefuse && all.versions > 0 {
		if err := m.checkSpace(all); err != nil {
			return err
		}
	}
	m.size = &all
	return nil
}

// refuseKey must come before the store is created, because the same key encrypts that.
func refuseKey(err error) error {
	return refuse("MinIO's data is encrypted, and nothing was copied: "+err.Error(),
		"Start with the MINIO_KMS_SECRET_KEY, MINIO_ROOT_USER and MINIO_ROOT_PASSWORD that MinIO had.",
		offer("copy what can be read without them", anyway),
		"A store that is created without the KMS key cannot take it later. If you find the key before you free MinIO's files, "+AddKeyLater+".")
}

// fileSystem holds some of the data folders. free excludes the reserve.
type fileSystem struct{ folders, free uint64 }

// reserveOf returns the free space at which a blockserver or a metaserver (see package replica) refuses new objects.
func reserveOf(total uint64) uint64 {
	const metadataShare, mostForMetadata = 5, 512 << 20
	percent := uint64(100 - blockstore.DefaultMarks.High + blockstore.DefaultMarks.Reserve)
	return max(total/100*percent, min(total/metadataShare, mostForMetadata))
}

func (m *Mover) checkSpace(all size) error {
	systems := map[uint64]fileSystem{}
	for _, folder := range m.cfg.Source.Folders {
		device, space, err := measure(folder)
		if err != nil || space.Total == 0 {
			return nil // The server explains a disk that has failed or reports no size.
		}
		systems[device] = fileSystem{systems[device].folders + 1, space.Free - min(space.Free, reserveOf(space.Total))}
	}
	copies := uint64(min(len(m.cfg.Source.Folders), MaxCopies))
	oneCopy := uint64(all.bytes + all.versions*spacePerVersion + spacePerCopy)
	var usable uint64
	for _, s := range systems {
		usable += min(s.free, s.folders*oneCopy) // A disk takes only one copy of a block.
	}
	if usable >= copies*oneCopy {
		return nil
	}
	choices := []string{
		fmt.Sprintf("Add at least %s of free space, and start again.", text.Size(copies*oneCopy-usable)),
		"Or " + OnlineImport + ".",
		offer("try it, because your data compresses or deduplicates well", anyway),
	}
	if old := listWithPrefix(m.cfg.Source.Folders[0], OldStorePrefix); len(old) > 0 {
		choices = append(choices, fmt.Sprintf("A store that was set aside is in %s, and only that has what clients wrote to Ashlar. "+
			"To serve it again, rename it to %s in each data folder, and unset %s.", strings.Join(old, " or "), StoreFolder, ChoiceVariable))
	}
	return refuse(fmt.Sprintf("not enough free space to move in: %s of MinIO's %s can take %s, and %s has %s beyond the reserve that stays free; nothing was copied",
		text.Count(copies, "copy"), all, text.Size(copies*oneCopy), m.where(), text.Size(usable)), choices...)
}

// measure returns the file system that has folder, or would have it.
func measure(folder string) (device uint64, space durable.Space, err error) {
	if _, err := os.Stat(folder); os.IsNotExist(err) && filepath.Dir(folder) != folder {
		return measure(filepath.Dir(folder))
	}
	if device, err = mount.Device(folder); err != nil {
		return 0, space, err
	}
	root, err := durable.OpenReal(folder)
	if err != nil {
		return 0, space, err
	}
	defer root.Close()
	space, err = root.Space()
	return device, space, err
}
