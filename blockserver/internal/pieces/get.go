package pieces

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/ashlar/ashlar/internal/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Request names a block to get. Without Form and Plain, any good frames will do.
type Request struct {
	Hash protocol.Hash
	// Form, if it is set, is the form that the frames must have. Verifying their hash is then the caller's job.
	Form []byte
	// Plain asks the sources for the plain bytes, as parity needs them.
	Plain bool
	// Size is that of the piece, if it is known. It only says how much memory to reserve.
	Size    uint32
	Sources []string
	// Recipes are those of the block's stripes, the best first.
	Recipes []*pb.Recipe
}

// Piece is a block in memory.
type Piece struct {
	// Content has zstd frames if Zstd is set, else the plain bytes.
	Content []byte
	Zstd    bool
	// PlainSize is -1 if the request had a form.
	PlainSize int
	// Computed means that no copy could be fetched.
	Computed bool
	// Release gives the memory back. Call it once.
	Release func()
}

// Get fetches a copy of the block, or else computes it. Errors: NotFound, Unavailable, Busy, InvalidArgument for a
// bad recipe, and Corrupt if pieces that look right give a wrong block.
func (f *Fetcher) Get(ctx context.Context, q Request) (*Piece, error) {
	piece, failed := f.getCopy(ctx, q, hasty)
	if failed == nil || protocol.KindOf(failed) == protocol.Busy {
		return piece, failed
	}
	hasSilentCopy := !provesAbsence(failed)
	for _, recipe := range q.Recipes {
		piece, err := f.compute(ctx, q, recipe)
		if err == nil || protocol.KindOf(err) == protocol.Busy {
			return piece, err
		}
		if protocol.KindOf(failed) == protocol.NotFound {
			failed = err
		}
	}
	if hasSilentCopy {
		if piece, err := f.getCopy(ctx, q, patient); err == nil || len(q.Recipes) == 0 {
			return piece, err
		}
	}
	return nil, failed
}

func (f *Fetcher) getCopy(ctx context.Context, q Request, r round) (*Piece, error) {
	release, err := f.reserve(ctx, 2, q.estimateSize())
	if err != nil {
		return nil, err
	}
	var piece *Piece
	w := &wanted{hash: q.Hash, sources: q.Sources, plain: q.Plain, take: func(content []byte) (err error) {
		piece, err = f.check(ctx, q, slices.Clone(content), !q.Plain)
		return err
	}}
	if f.fetch(ctx, w, r); !w.taken {
		release()
		return nil, w.err
	}
	piece.Release = release
	return piece, nil
}

// estimateSize returns the size of the block's piece, or the largest one if nothing tells.
func (q Request) estimateSize() int {
	size := q.Size
	for _, recipe := range q.Recipes {
		if position := findPosition(recipe, q.Hash); position >= 0 {
			size = recipe.GetPieces()[position].GetSize()
		}
	}
	return int(min(cmp.Or(size, protocol.MaxCodedSize), protocol.MaxBlockSize))
}

func findPosition(recipe *pb.Recipe, h protocol.Hash) int {
	return slices.IndexFunc(recipe.GetPieces(), func(p *pb.RecipePiece) bool { return bytes.Equal(p.GetHash(), h[:]) })
}

// check returns content as a Piece, if it is what q asks for.
func (f *Fetcher) check(ctx context.Context, q Request, content []byte, zstd bool) (*Piece, error) {
	piece := &Piece{Content: content, Zstd: zstd, PlainSize: -1}
	var err error
	switch {
	case !zstd:
		piece.PlainSize, err = len(content), q.Hash.Verify(content)
	case len(q.Form) == 0:
		piece.PlainSize, piece.Content, err = f.cfg.Store.VerifyFrames(ctx, q.Hash, content)
	default:
		if form := protocol.FormOf(content); !bytes.Equal(form[:], q.Form) {
			err = protocol.Errorf(protocol.HashMismatch, "the frames have the form %x, not %x", form[:], q.Form)
		}
	}
	return piece, err
}

// compute computes the block from k other pieces.
func (f *Fetcher) compute(ctx context.Context, q Request, recipe *pb.Recipe) (*Piece, error) {
	stripe, err := parity.FromRecipe(recipe)
	if err != nil {
		return nil, err
	}
	position := findPosition(recipe, q.Hash)
	if position < 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "block %s is not in the recipe of stripe %x", q.Hash, stripe.ID)
	}
	const whileSolving = 3
	inFlight := countInFlight(stripe.Code, stripe.ParitySize())
	release, err := f.reserve(ctx, stripe.Code.Parity()+max(inFlight, whileSolving), stripe.ParitySize())
	if err != nil {
		return nil, err
	}
	content, err := f.decode(ctx, stripe, recipe, position, inFlight)
	if err != nil {
		release()
		return nil, err
	}
	piece, err := f.check(ctx, q, content, position < stripe.Code.Data())
	if err != nil {
		release()
		if provesAbsence(err) {
			err = protocol.Errorf(protocol.Corrupt, "the pieces of stripe %x do not give block %s: %v", stripe.ID, q.Hash, err)
		}
		return nil, err
	}
	piece.Computed, piece.Release = true, release
	return piece, nil
}

func (f *Fetcher) decode(ctx context.Context, stripe parity.Stripe, recipe *pb.Recipe, position, inFlight int) ([]byte, error) {
	decoder, err := parity.NewDecoder(stripe)
	if err != nil {
		return nil, err
	}
	var adding sync.Mutex
	var others []*wanted
	for i, p := range recipe.GetPieces() {
		if i == position {
			continue
		}
		w := &wanted{hash: protocol.Hash(p.GetHash()), sources: p.GetSources(), plain: i >= stripe.Code.Data(), reportsFirst: true}
		w.take = func(content []byte) error {
			if w.plain {
				if err := w.hash.Verify(content); err != nil {
					return err
				}
			}
			adding.Lock()
			defer adding.Unlock()
			return decoder.Add(i, content)
		}
		at := len(others)
		if len(w.sources) > 0 && w.sources[0] == f.cfg.Self {
			at = 0 // it costs no traffic
		}
		others = slices.Insert(others, at, w)
	}
	f.gather(ctx, others, stripe.Code.Data(), inFlight)
	if decoder.Lacks() > 0 {
		return nil, explainLack(stripe, others, decoder.Lacks())
	}
	return decoder.Piece(position)
}

// explainLack returns Unavailable if silent nodes may have the lacking pieces, and otherwise NotFound.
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
	return protocol.Errorf(kind, "stripe %x needs %d pieces, and only %d could be read; one cause: %v", stripe.ID, k, k-lacks, causes[0])
}
