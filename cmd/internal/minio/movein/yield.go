package movein

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client/s3"
)

const (
	loadWindow = 500 * time.Millisecond
	// Clients keep the gateway busy if their requests take more than one part in busyShare of the time.
	busyShare = 10
)

// clientLoad measures how much of the time the gateway spends on requests.
type clientLoad struct {
	// spent adds up the nanoseconds of the requests that have ended in the current window.
	spent atomic.Int64

	mu      sync.Mutex
	began   time.Time
	wasHigh bool
}

// NoteRequest lets the move yield to clients.
func (m *Mover) NoteRequest(r s3.Served) { m.load.spent.Add(int64(r.Took)) }

// isHigh judges the last complete window.
func (l *clientLoad) isHigh() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if elapsed := time.Since(l.began); elapsed >= loadWindow {
		l.wasHigh = time.Duration(l.spent.Swap(0)) > elapsed/busyShare
		l.began = time.Now()
	}
	return l.wasHigh
}
