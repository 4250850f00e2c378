package movein

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
)

const (
	// trialBytes bounds a batch until a deletion has gained space, and so the originals that are deleted in vain.
	trialBytes = 16 << 20
	// leastMeasured is the smallest deletion that stands out from other changes of the free space.
	leastMeasured = 1 << 20
	// gainTimeout is how long a file system may take to show freed space.
	gainTimeout = 15 * time.Second
	// maxVainDeletions is above 1, because another program may have taken the space once.
	maxVainDeletions = 2
)

var errNoGain = errors.New("freeing gains no space")

// gain tracks whether deleted originals give their space back. They do not if a snapshot or a hard link keeps them.
type gain struct {
	isProven bool
	// deleted and gained add up the deletions that were too small to judge. vain counts the last judged ones without a gain.
	deleted, gained int64
	vain            int
}

// deleteAndMeasure executes the committed plan, whose files have so many bytes.
func (r *run) deleteAndMeasure(ctx context.Context, bytes int64) error {
	if err := r.verifier.awaitBackup(ctx); err != nil {
		return err
	}
	before, err := r.measureForeignUse(ctx)
	if err != nil {
		return err
	}
	spared, err := r.deleteBatch(ctx)
	if err != nil {
		return err
	}
	g := &r.gain
	g.deleted += bytes - spared
	for begun := time.Now(); ; {
		after, err := r.measureForeignUse(ctx)
		if err != nil {
			return err
		}
		switch gained := g.gained + before - after; {
		case g.deleted < leastMeasured:
			g.gained = gained
			return nil
		case gained >= g.deleted/2, before == 0: // Some file systems report no use.
			*g = gain{isProven: true}
			return nil
		case time.Since(begun) > gainTimeout:
			return g.noteVainDeletion(gained)
		case !sleep.For(ctx, codingPause):
			return context.Cause(ctx)
		}
	}
}

func (g *gain) noteVainDeletion(gained int64) error {
	deleted := g.deleted
	*g = gain{vain: g.vain + 1}
	if g.vain < maxVainDeletions {
		return nil
	}
	g.vain = 0
	return fmt.Errorf("%w: deleting %s of originals has freed %s, so a snapshot of the file system or a hard link may keep them",
		errNoGain, text.Size(uint64(deleted)), text.Size(uint64(max(gained, 0))))
}

// measureForeignUse returns the used space without the blocks on these drives, which clients add meanwhile. It is 0 if
// that is unknown.
func (r *run) measureForeignUse(ctx context.Context) (int64, error) {
	// btrfs counts deleted files as used until its next commit, which can take longer than gainTimeout. Garbage that was
	// collected since the last one would hide the gain.
	if err := syncDrives(r.verifier.Source.Folders); err != nil {
		return 0, err
	}
	status, err := r.client.Status(ctx)
	used := r.measureVolume(noCredit).sumUsed()
	if err != nil || used == 0 {
		return 0, err
	}
	share := float64(r.drives()) / float64(max(len(status.GetNodes()), r.drives()))
	return used - int64(share*float64(status.GetCounters().GetCopiesStoredBytes())), nil
}
