package notify

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A commit in any bucket ends a wait. So that a busy cluster does not read every watched feed after each commit, a wait
// lasts at least pausePerFeed for each such feed, up to maxPause.
const (
	pausePerFeed = time.Millisecond
	maxPause     = 50 * time.Millisecond
)

// Log gives views of the metadata.
type Log interface {
	View(ctx context.Context, level pb.Level, min protocol.Version) (state.View, error)
}

// AwaitCommit waits until the metadata is newer than seen, at most for the log's timeout of reads. feeds is the number of
// change feeds that are read after each commit. It returns false if ctx is done.
func AwaitCommit(ctx context.Context, log Log, seen protocol.Version, feeds int) bool {
	earliest := time.Now().Add(min(time.Duration(feeds)*pausePerFeed, maxPause))
	view, err := log.View(ctx, pb.Level_LEVEL_SESSION, seen.Next())
	if err != nil { // A log that cannot wait fails at once, and the caller must not spin.
		return sleep.For(ctx, maxPause)
	}
	_ = view.Close() // Nothing was read.
	return sleep.For(ctx, time.Until(earliest))
}
