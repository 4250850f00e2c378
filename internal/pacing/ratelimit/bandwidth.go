package ratelimit

import (
	"io"
	"time"
)

// Transfers take turns, one chunk each. Chunks shrink as more transfers share a limit, so that none is silent for long
// enough to look stalled.
const (
	// turnsPerSecond is how often a transfer gets its turn, unless its chunks would be smaller than smallChunk.
	turnsPerSecond = 4
	smallChunk     = 4 << 10
	maxChunk       = 256 << 10
	// maxTurnSeconds bounds the time between two turns of a transfer, even if that needs smaller chunks.
	maxTurnSeconds = 4
)

// chunkSize returns how many of n bytes one turn moves.
func chunkSize(limits []*limit, n int) int {
	for _, m := range limits {
		if m.bytes == nil {
			continue
		}
		perSecond, running := int64(m.bytes.Burst()), max(m.running.Load(), 1)
		size := max(perSecond/turnsPerSecond/running, smallChunk)
		size = min(size, perSecond*maxTurnSeconds/running, perSecond/turnsPerSecond, maxChunk)
		n = min(n, int(max(size, 1)))
	}
	return n
}

// awaitBytes waits for the tokens of one chunk.
func (r *Request) awaitBytes(limits []*limit, n int) error {
	var delay time.Duration
	for _, m := range limits {
		if m.bytes == nil || n == 0 {
			continue
		}
		now := time.Now()
		delay = max(delay, m.bytes.ReserveN(now, n).DelayFrom(now))
	}
	err := r.pause(delay)
	for _, m := range limits {
		// Without a refund, clients that disconnect would build up an unbounded debt for the others. Reservation.Cancel
		// refunds nothing once later reservations exist.
		if err != nil && m.bytes != nil {
			m.bytes.ReserveN(time.Now(), -n)
		}
	}
	return err
}

// AwaitChunk waits until the request may send some of n bytes, and returns how many. Without a limit, that is n.
func (r *Request) AwaitChunk(n int) (int, error) {
	limits := r.currentLimits()
	n = chunkSize(limits, n)
	return n, r.awaitBytes(limits, n)
}

// Receive reads at most one chunk. It waits afterwards, because only then is the number of bytes known.
func (r *Request) Receive(read func([]byte) (int, error), p []byte) (int, error) {
	limits := r.currentLimits()
	n, err := read(p[:chunkSize(limits, len(p))])
	if canceled := r.awaitBytes(limits, n); canceled != nil {
		return n, canceled
	}
	return n, err
}

// Reader returns a reader that calls Receive.
func (r *Request) Reader(from io.Reader) io.Reader { return &reader{r, from} }

type reader struct {
	request *Request
	from    io.Reader
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) { return r.request.Receive(r.from.Read, p) }
