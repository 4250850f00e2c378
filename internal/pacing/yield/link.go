package yield

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// thinLink is the throughput, in bytes per second, below which transfers leave half of the time to users. It is less
	// than that of a LAN or a hard disk.
	thinLink = 25 << 20
	// shortTransfer is the time up to which a transfer says nothing about the link. A disk may need it for its seeks.
	shortTransfer = 100 * time.Millisecond
	// usersStay is how long a request keeps a thin link shared. One block of an upload can take as long.
	usersStay = 10 * time.Second
	// MaxLinkPause bounds the pause after a transfer.
	MaxLinkPause = 15 * time.Second
)

// NoteTransfer records that a transfer of background work has ended. bytes counts it and all that ran beside it. If the
// link is thin and has users, no transfer begins for as long as this one took.
func (g *Gate) NoteTransfer(bytes int64, took time.Duration) {
	isThin := took > shortTransfer && float64(bytes) < thinLink*took.Seconds()
	now := time.Now()
	if !isThin || !g.HasRequestSince(now.Add(-took-usersStay)) {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if until := now.Add(min(took, MaxLinkPause)); until.After(g.linkFreeUntil) {
		g.linkFreeUntil = until
	}
}

// AwaitLink waits until a transfer may begin. It returns false if ctx is done first.
func (g *Gate) AwaitLink(ctx context.Context) bool {
	for pause := g.linkPause(); pause > 0; pause = g.linkPause() {
		begun := time.Now()
		isOver := sleep.For(ctx, pause)
		g.noteWait(begun)
		if !isOver {
			return false
		}
	}
	return true
}

func (g *Gate) linkPause() time.Duration {
	if g == nil {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Until(g.linkFreeUntil)
}
