package blocks

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxSmall is the size of the largest block that is sent in less time than a request to the metaservers takes.
	maxSmall = 128 << 10
	// newInARow is after how many new blocks in a row the next small ones are sent unasked.
	newInARow = 32
	// askEvery and askWithin say how often the client asks all the same. So it notices when the content changes to
	// duplicates, and it learns of new settings and layouts.
	askEvery  = 16
	askWithin = 5 * time.Second
)

// streak is what a fleet has seen of the objects of one small block in a bucket.
type streak struct {
	// length counts the last answers that were "not live", up to newInARow. unasked counts the blocks since the last one.
	length, unasked int
	asked           time.Time
}

// IsLoneBlockLive is IsLive for the only block of an object. While a bucket gets only new small objects, it mostly
// returns false without asking. A duplicate is then sent in vain, and the nodes keep the file that they have.
func (f *Fleet) IsLoneBlockLive(ctx context.Context, bucket string, h protocol.Hash, size int) bool {
	if size > maxSmall {
		return f.IsLive(ctx, bucket, h)
	}
	asks := true
	f.needs.changeStreak(bucket, func(s *streak) {
		if s.unasked++; s.length == newInARow && s.unasked < askEvery && time.Since(s.asked) < askWithin {
			asks = false
		} else {
			s.unasked, s.asked = 0, time.Now()
		}
	})
	if !asks {
		return false
	}
	live := f.IsLive(ctx, bucket, h)
	f.needs.changeStreak(bucket, func(s *streak) {
		if s.length = min(s.length+1, newInARow); live {
			s.length = 0
		}
	})
	return live
}

// changeStreak calls change if the bucket's need is known.
func (k *needs) changeStreak(bucket string, change func(*streak)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if known, ok := k.known[bucket]; ok {
		change(&known.streak)
		k.known[bucket] = known
	}
}
