package dispatch

import (
	"time"
)

// KeepLostCount makes the leader believe for an hour that the backups have lost this many blocks.
func (b *Backups) KeepLostCount(lost uint64) {
	b.lost.mu.Lock()
	defer b.lost.mu.Unlock()
	b.lost.until, b.lost.all, b.lost.exclusive = time.Now().Add(time.Hour), lost, lost
}
