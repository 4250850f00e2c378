package pieces

import (
	"context"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// whileSolving is how many buffers of a shard's size a decoder needs for its result.
const whileSolving = 3

// computation reconstructs one block from k other shards of a stripe.
type computation struct {
	*Fetcher
	request            Request
	descriptor         *pb.Recipe
	stripe             parity.Stripe
	position, inFlight int
}

// compute reconstructs the block, or the requested range of it.
func (f *Fetcher) compute(ctx context.Context, q Request, descriptor *pb.Recipe) (*Piece, error) {
	stripe, err := parity.FromRecipe(descriptor)
	if err != nil {
		return nil, err
	}
	c := computation{Fetcher: f, request: q, descriptor: descriptor, stripe: stripe, position: findPosition(descriptor, q.Hash)}
	c.inFlight = c.countInFlight(stripe.ParitySize())
	if c.position < 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "block %s is not in the descriptor of stripe %x", q.Hash, stripe.ID)
	}
	if q.Range.Len() > 0 && c.position < stripe.Code.Data() {
		return c.computeRange(ctx)
	}
	return c.computeWhole(ctx)
}

// countInFlight returns how many shards of this size are fetched at once. With m parity shards, up to m-1 of the other
// nodes may hang, so at least m requests must be in flight to make progress.
func (c computation) countInFlight(size int) int {
	m := c.stripe.Code.Parity()
	return max(min(countInFlight(c.stripe.Code, size), int(c.cfg.Memory/int64(size))-m), m)
}

// computeWhole first reconstructs from unverified shards. If that fails, it verifies each shard.
func (c computation) computeWhole(ctx context.Context) (*Piece, error) {
	stripe := c.stripe
	release, err := c.reserve(ctx, stripe.Code.Parity()+max(c.inFlight, whileSolving), stripe.ParitySize())
	if err != nil {
		return nil, err
	}
	piece, err := c.takeShortcut(ctx)
	if err != nil {
		piece, err = c.decode(ctx, c.listOthers())
	}
	if protocol.KindOf(err) == protocol.Corrupt && c.position < stripe.Code.Data() {
		piece, err = c.decodeAroundWrongParity(ctx, err)
	}
	if err != nil {
		release()
		return nil, err
	}
	piece.Computed, piece.Release = true, release
	return piece, nil
}

// listOthers returns the stripe's other shards, cheapest first: local shards, then data shards, then parity.
func (c computation) listOthers() (others []*wanted) {
	for i, p := range c.descriptor.GetPieces() {
		if i == c.position {
			continue
		}
		w := &wanted{
			hash: protocol.Hash(p.GetHash()), sources: p.GetSources(), size: c.stripe.ParitySize(),
			plain: i >= c.stripe.Code.Data(), position: i,
		}
		at := len(others)
		if len(w.sources) > 0 && w.sources[0] == c.cfg.Self {
			at = 0
		}
		others = slices.Insert(others, at, w)
	}
	return others
}

// takeShortcut computes the block from the first k shards on responsive nodes, without verifying them. After an error, the caller must
// verify each shard. The shortcut saves about a third of the CPU time.
func (c computation) takeShortcut(ctx context.Context) (*Piece, error) {
	chosen := slices.DeleteFunc(c.listOthers(), func(w *wanted) bool {
		w.sources = c.request.withoutAvoided(w.sources)
		return !slices.ContainsFunc(w.sources, c.mayAsk)
	})
	chosen = chosen[:min(len(chosen), c.stripe.Code.Data())]
	var from []int
	for _, w := range chosen {
		from = append(from, w.position)
	}
	shortcut, err := parity.NewShortcut(c.stripe, c.position, from)
	if err != nil {
		return nil, err
	}
	var adding sync.Mutex
	for _, w := range chosen {
		w.take = func(content []byte) error {
			adding.Lock()
			defer adding.Unlock()
			return shortcut.Add(w.position, content)
		}
	}
	c.gatherOnce(ctx, chosen, len(chosen), c.inFlight, firstRound)
	content, err := shortcut.Piece()
	if err != nil {
		return nil, err
	}
	return c.checkResult(ctx, content)
}

// decodeAroundWrongParity retries the reconstruction without each subset of the parity blocks in turn. A gateway may
// have computed some of them wrongly, which their hashes do not reveal. If no attempt succeeds, it returns cause,
// unless a node that might help was unreachable.
func (c computation) decodeAroundWrongParity(ctx context.Context, cause error) (*Piece, error) {
	k := c.stripe.Code.Data()
	for leftOut := 1; leftOut < 1<<c.stripe.Code.Parity(); leftOut++ {
		others := slices.DeleteFunc(c.listOthers(), func(w *wanted) bool {
			return len(w.sources) == 0 || w.position >= k && leftOut>>(w.position-k)&1 == 1
		})
		if len(others) < k {
			continue
		}
		switch piece, err := c.decode(ctx, others); protocol.KindOf(err) {
		case protocol.Corrupt, protocol.NotFound:
		case protocol.Unavailable:
			cause = err
		default:
			return piece, err
		}
	}
	return nil, cause
}

// decode reconstructs the block from any k intact shards among others, and reports bad shards to the leader.
func (c computation) decode(ctx context.Context, others []*wanted) (*Piece, error) {
	decoder, err := parity.NewDecoder(c.stripe)
	if err != nil {
		return nil, err
	}
	var adding sync.Mutex
	for _, w := range others {
		w.reportsFirst = true
		w.take = func(content []byte) error {
			if w.plain {
				if err := w.hash.Verify(content); err != nil {
					return err
				}
			}
			adding.Lock()
			defer adding.Unlock()
			return decoder.Add(w.position, content)
		}
	}
	c.gather(ctx, others, c.stripe.Code.Data(), c.inFlight)
	if decoder.Lacks() > 0 {
		return nil, explainLack(c.stripe, others, decoder.Lacks())
	}
	content, err := decoder.Piece(c.position)
	if err != nil {
		return nil, err
	}
	return c.checkResult(ctx, content)
}

func (c computation) checkResult(ctx context.Context, content []byte) (*Piece, error) {
	piece, err := c.check(ctx, c.request, content, c.position < c.stripe.Code.Data())
	if provesAbsence(err) {
		err = protocol.Errorf(protocol.Corrupt, "the shards of stripe %x do not decode to block %s: %v", c.stripe.ID, c.request.Hash, err)
	}
	return piece, err
}

// explainLack returns Unavailable if unresponsive nodes may have the lacking shards, and otherwise NotFound.
func explainLack(stripe parity.Stripe, others []*wanted, lacks int) error {
	var silent, absent []error
	for _, w := range others {
		if w.isOpen() {
			silent = append(silent, w.err)
		} else if !w.taken {
			absent = append(absent, w.err)
		}
	}
	kind, causes := protocol.NotFound, absent
	if len(silent) >= lacks {
		kind, causes = protocol.Unavailable, silent
	}
	k := stripe.Code.Data()
	return protocol.Errorf(kind, "stripe %x needs %d shards, and only %d could be read; one cause: %v", stripe.ID, k, k-lacks, causes[0])
}
