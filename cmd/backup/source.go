package backup

import (
	"context"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/backupparts"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/protocol"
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
	ctx context.Context, version protocol.Version, all catalog, reusable map[string]storedTable,
) (*backupparts.Reader, string, error) {
	q := backupparts.Request{Version: version, Stored: map[string]protocol.Hash{}}
	for file, t := range reusable {
		q.Stored[strings.TrimPrefix(file, tablePrefix)] = t.hash
	}
	var size uint64
	q.Member, size = all.findSource()
	if q.Member != "" && q.Member != k.server.ID() {
		parts, err := k.awaitSource(ctx, q, size)
		if err == nil {
			return parts, q.Member, nil
		}
		if ctx.Err() != nil || !k.server.IsLeader() {
			return nil, "", err
		}
		k.logger.Info("this backup stores all metadata again, because the metaserver with the last one's table files does not send them",
			"member", q.Member, "error", err)
	}
	q.Member = k.server.ID()
	parts, err := k.server.OpenBackupParts(ctx, q)
	return parts, q.Member, err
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
