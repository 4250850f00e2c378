package backup

import (
	"context"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/backup/backupparts"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// completeRate is about how many bytes a complete backup stores in a second.
	completeRate = 40 << 20
	// leastPatience lets the members of one machine start.
	leastPatience = 5 * time.Second
	// maxBrokenStreams is after how many streams in a row that ended early the leader takes its own table files.
	maxBrokenStreams = 2
)

// source is the state of the member whose table files the backups have. It lasts for one leadership term.
type source struct {
	// absentSince is when the member first failed to respond; zero if it has responded since.
	absentSince time.Time
	// broken counts its streams in a row that ended early.
	broken int
	// measured is when measureSource last asked it.
	measured time.Time
}

// findPatience returns how long a backup waits for the member that has size bytes of stored table files. Without that
// member, all are stored again. If somebody waits, the limit is as long as that would take, and otherwise ten times as long.
func findPatience(size uint64, every time.Duration, isAwaited bool) time.Duration {
	patience := min(soonFactor*time.Duration(size/(completeRate/1000))*time.Millisecond, every)
	if isAwaited {
		patience /= soonFactor
	}
	return max(patience, leastPatience)
}

// openParts takes a snapshot on the member whose table files are stored, or else on this server. It returns that member.
func (k *keeper) openParts(
	ctx context.Context, c *client.Client, version protocol.Version, all catalog, reusable map[string]storedTable,
) (*backupparts.Reader, string, error) {
	member, size := all.findSource()
	q := newRequest(member, version, reusable)
	if q.Member != "" && q.Member != k.server.ID() {
		parts, err := k.awaitSource(ctx, q, size)
		if err == nil {
			return parts, q.Member, nil
		}
		if ctx.Err() != nil || !k.server.IsLeader() {
			return nil, "", err
		}
		if canSendLater := protocol.KindOf(err) != protocol.NotFound; canSendLater {
			if err := k.checkOwnFilesFit(ctx, c, q.Member); err != nil {
				k.source.broken = 0 // The next attempt asks that member again.
				return nil, "", err
			}
		}
		k.logger.Info("this backup stores all metadata again, because the metaserver with the last one's table files does not send them",
			"member", q.Member, "error", err)
	}
	q.Member = k.server.ID()
	parts, err := k.server.OpenBackupParts(ctx, q)
	return parts, q.Member, err
}

// checkOwnFilesFit fails if there is no space for a complete backup. Trying it would retire the table files of member, so
// that even after its return only a complete backup could follow.
func (k *keeper) checkOwnFilesFit(ctx context.Context, c *client.Client, member string) error {
	size, err := k.server.BackupSize()
	if err != nil {
		return err
	}
	found := &pb.FindingsAnswer{}
	if err := c.Ask(ctx, protocol.PathFindings, &pb.FindingsRequest{}, found); err != nil {
		return err
	}
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	if fit := backupparts.FindFit(found.GetFreeSpace(), status.GetRedundancy()); fit != nil && fit.GetBytes() < size {
		return protocol.Errorf(protocol.Full, "metaserver %s does not send the table files of the last backup, and a complete backup of %d bytes "+
			"does not fit on the blockservers; start that metaserver, or add disks", member, size)
	}
	return nil
}

// measureSource returns the size of the stored table files that the next backup would reuse from another member, which
// may compact later than the leader. That member takes a snapshot, so it is asked only once in a tenth of the interval.
func (k *keeper) measureSource(ctx context.Context, version protocol.Version) (kept uint64, isKnown bool) {
	all, reusable, err := k.findReusable(ctx)
	member, _ := all.findSource()
	if err != nil || member == "" || member == k.server.ID() {
		return 0, err == nil
	}
	if time.Since(k.source.measured) < k.every/10 {
		return 0, false
	}
	k.source.measured = time.Now()
	parts, err := k.server.OpenBackupParts(ctx, newRequest(member, version, reusable))
	if err != nil {
		return 0, protocol.KindOf(err) == protocol.NotFound
	}
	_ = parts.Close()
	for _, file := range parts.Files {
		for _, size := range reusable[tablePrefix+file].blocks.GetPlainSizes() {
			kept += uint64(size)
		}
	}
	return kept, true
}

func newRequest(member string, version protocol.Version, reusable map[string]storedTable) backupparts.Request {
	q := backupparts.Request{Member: member, Version: version, Stored: map[string]protocol.Hash{}}
	for file, t := range reusable {
		q.Stored[strings.TrimPrefix(file, tablePrefix)] = t.hash
	}
	return q
}

// awaitSource asks another member for its parts until findPatience says otherwise.
func (k *keeper) awaitSource(ctx context.Context, q backupparts.Request, size uint64) (*backupparts.Reader, error) {
	if k.source.broken >= maxBrokenStreams {
		return nil, protocol.Errorf(protocol.Unavailable, "its last %d streams have ended early", k.source.broken)
	}
	for {
		begun := time.Now()
		parts, err := k.server.OpenBackupParts(ctx, q)
		if err == nil {
			k.source.absentSince = time.Time{}
			return parts, nil
		}
		if k.source.absentSince.IsZero() {
			k.source.absentSince = begun
		}
		need, asked := k.server.Backups().Need() // Somebody may have begun to wait.
		patience := findPatience(size, k.every, k.isAwaited || asked || need == schedule.BackupNow)
		isHopeless := protocol.KindOf(err) == protocol.NotFound || time.Since(k.source.absentSince) >= patience
		mayRetry := !isHopeless && k.server.IsLeader() && sleep.For(ctx, leastPause)
		k.waited += time.Since(begun)
		if !mayRetry {
			return nil, err
		}
	}
}
