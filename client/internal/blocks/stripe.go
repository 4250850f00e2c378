package blocks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxPlacements bounds how many partitions of the placement table are tried when choosing the nodes for a stripe.
	maxPlacements = 64
	// lateWrite is the grace period for a slow node that a put could do without. It is added to slowFactor times the
	// time that the other nodes took.
	lateWrite = 2 * time.Second
)

// Placement is the id of a new stripe, and the node of each shard.
type Placement struct {
	ID    uint64
	Code  protocol.Code
	nodes []protocol.NodeID
	from  *layout
}

// AllowsRawForms reports whether all servers support parity format 2.
func (at Placement) AllowsRawForms() bool {
	return at.from.response.GetParityFormat() >= parity.RawFormat
}

func (at Placement) shardKind(position int, p *EncodedBlock) parity.ShardKind {
	switch {
	case !at.from.response.GetVerifiesParity():
		return ""
	case position >= at.Code.Data():
		return parity.ParityShard
	case p.Form == parity.RawForm(p.Hash):
		return parity.RawShard
	}
	return parity.DataShard
}

// PlaceStripe picks a random partition whose nodes all accept blocks now. It returns false if it finds none.
func (f *Fleet) PlaceStripe(ctx context.Context, code protocol.Code) (Placement, bool) {
	for _, refresh := range []bool{false, true} {
		l, err := f.currentLayout(ctx, refresh)
		if err != nil {
			break
		}
		if p, found := f.drawPlacement(l, code); found {
			return p, true
		}
	}
	return Placement{}, false
}

func (f *Fleet) drawPlacement(l *layout, code protocol.Code) (Placement, bool) {
	table, width := l.stripeTable(code), code.Pieces()
	if len(table) < width {
		return Placement{}, false
	}
	isUnfit := func(id uint32) bool {
		n := protocol.NodeID(id)
		return !takesNewBlocks(l.nodeState(n)) || l.nodes[n].GetSlow() || !f.roster.takesPieces(n)
	}
	for range maxPlacements {
		partition := rand.IntN(len(table) / width)
		row := table[partition*width:][:width]
		if slices.ContainsFunc(row, isUnfit) {
			continue
		}
		p := Placement{ID: protocol.StripeID(uint32(partition), rand.Uint64()), Code: code, from: l}
		for _, i := range rand.Perm(width) { // Nobody reads parity, so each node gets its share of it.
			p.nodes = append(p.nodes, protocol.NodeID(row[i]))
		}
		return p, true
	}
	return Placement{}, false
}

func (l *layout) stripeTable(code protocol.Code) []uint32 {
	for _, t := range l.response.GetStripes() {
		if t.GetRedundancy() == uint32(code) && int(t.GetWidth()) == code.Pieces() {
			return t.GetTable()
		}
	}
	return nil
}

// takesPieces reports whether n is healthy, has space, and has not failed a stripe write recently.
func (r *roster) takesPieces(n protocol.NodeID) bool {
	if !r.isHealthy(n) || !r.hasRoom(n) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return !time.Now().Before(r.healthOf(n).noPiecesUntil)
}

func (r *roster) avoidForPieces(n protocol.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.healthOf(n).noPiecesUntil = time.Now().Add(avoidLagging)
}

// DoubtLayout invalidates the cached layout, after the metaservers have refused a stripe that was placed according to
// it.
func (f *Fleet) DoubtLayout() {
	if l := f.layouts.current.Load(); l != nil {
		l.refused.Store(true)
	}
}

// StoreStripe sends each shard to its node once, at version u, and returns the acknowledgements by position. It fails
// unless every node acknowledges its shard in time, and stores a data shard in the encoding that was sent. The
// acknowledgements received are then returned too, and the others are zero. The caller must hold the encoded blocks.
func (f *Fleet) StoreStripe(ctx context.Context, at Placement, pieces []*EncodedBlock, u protocol.Version) (claims []protocol.Claim, err error) {
	defer trace.Begin(ctx, trace.Blockservers).End()
	size := 0
	for _, p := range pieces {
		size += len(p.Body)
	}
	if !f.up.Acquire(ctx, size) {
		return nil, protocol.Errorf(protocol.Canceled, "storing a stripe: %w", context.Cause(ctx))
	}
	begun := time.Now()
	defer func() { f.up.Release(size, begun, err == nil) }()
	// Check the nodes again: while this write waited, earlier stripe writes may have found one of them failing.
	if i := slices.IndexFunc(at.nodes, func(n protocol.NodeID) bool { return !f.roster.takesPieces(n) }); i >= 0 {
		return nil, protocol.Errorf(protocol.Unavailable, "node %d accepts no shards now", at.nodes[i])
	}
	sending, cancel := context.WithCancel(ctx)
	defer cancel()
	claims = make([]protocol.Claim, len(pieces))
	results := make(chan error, len(pieces))
	for i, p := range pieces {
		go func() {
			var err error
			claims[i], err = f.putShard(sending, at, i, p, u)
			if err != nil && sending.Err() != nil && ctx.Err() == nil {
				f.roster.avoidForPieces(at.nodes[i])
			}
			results <- err
		}()
	}
	var causes []error
	for responded := 1; responded <= len(pieces); responded++ {
		causes = append(causes, <-results)
		if responded == at.Code.Data() {
			late := time.AfterFunc(slowFactor*time.Since(begun)+f.LateShard, cancel)
			defer late.Stop()
		}
	}
	return claims, errors.Join(causes...)
}

func (f *Fleet) putShard(ctx context.Context, at Placement, position int, p *EncodedBlock, u protocol.Version) (protocol.Claim, error) {
	n, isData := at.nodes[position], position < at.Code.Data()
	q := putRequest{version: u, warm: isData && p.Plain > maxWithoutWarm, isPiece: true, shard: at.shardKind(position, p)}
	claim, err := f.putBlock(ctx, at.from, n, p, q)
	switch {
	case err != nil:
		return claim, fmt.Errorf("node %d: %w", n, err)
	case isData && claim.Form != p.Form:
		return claim, protocol.Errorf(protocol.HashMismatch, "node %d already has block %s with different compression", n, p.Hash.Short())
	}
	return claim, nil
}
