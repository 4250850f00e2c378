package cut

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/pacing/inflight"
	"github.com/ashlar/ashlar/protocol"
)

// Budget bounds the number of chunks (Piece) in memory and their bytes. It is safe for concurrent use and serves
// callers in the order of their arrival. Chunks of the least cost have an eighth in addition, in which they pass larger
// ones.
type Budget struct {
	gate  *inflight.Gate
	least int64
}

// NewBudget returns a budget with limits on the bytes and on the number of chunks. One chunk is always allowed, however
// large.
func NewBudget(total int64, pieces int) *Budget {
	least := max(1, total/int64(pieces))
	return &Budget{gate: inflight.New(inflight.Config{Limit: total, Small: least}), least: least}
}

// SetTotal changes the limit on the bytes, and that on the number of chunks in proportion.
func (b *Budget) SetTotal(total int64) { b.gate.SetLimit(total) }

// CostOf returns how much of the memory budget a chunk of n bytes is charged.
func (b *Budget) CostOf(n int) int64 { return max(int64(n), b.least) }

// Acquire waits until the memory budget has space for n bytes and returns the amount charged, which the caller must
// Release. Its error is Canceled. To avoid deadlock, callers must not hold any of the budget while they wait.
func (b *Budget) Acquire(ctx context.Context, n int) (cost int64, err error) {
	cost = b.CostOf(n)
	if ctx.Err() != nil || !b.gate.Acquire(ctx, cost) {
		return 0, protocol.Errorf(protocol.Canceled, "waiting for memory: %w", context.Cause(ctx))
	}
	return cost, nil
}

// Release returns an acquired amount to the memory budget.
func (b *Budget) Release(cost int64) { b.gate.Release(cost) }

// Piece is one chunk of a stream: the uncompressed bytes of one block, and their cost in the budget.
type Piece struct {
	// Offset is where the piece begins in the stream.
	Offset int64
	Plain  []byte
	// PageHashes are set when the piece is hashed.
	PageHashes blockindex.Hashes
	// Cost is how much of the memory budget this chunk still holds.
	Cost int64
	// Waited is how long a Cutter has waited for that memory.
	Waited time.Duration
}

// Shrink releases the part of p's memory reservation that a chunk of n bytes does not need.
func (b *Budget) Shrink(p *Piece, n int) {
	if less := b.CostOf(n); less < p.Cost {
		b.gate.Shrink(p.Cost, less)
		p.Cost = less
	}
}

// acquireFor is Acquire for the chunk p.
func (b *Budget) acquireFor(ctx context.Context, p *Piece, n int) (err error) {
	begun := time.Now()
	p.Cost, err = b.Acquire(ctx, n)
	p.Waited = time.Since(begun)
	return err
}
