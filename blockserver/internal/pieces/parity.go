package pieces

import (
	"context"
	"math/rand/v2"
	"sync"

	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// trialDecodeEvery means that one in this many new stripes has its parity tested by a trial reconstruction. A sample is
// enough, because all parity is computed twice.
const trialDecodeEvery = 16

// Survey fetches and verifies the data blocks of a new stripe and computes its parity. It returns the stripe
// descriptor, completed with the parity and with the checksum of each block's stored encoding, taken from the first
// source that responds. If no source delivers a block, unreadable is that block's hash. Errors: NotFound, Unavailable,
// Busy, InvalidArgument, and Internal if the parity fails its test.
func (f *Fetcher) Survey(ctx context.Context, order *pb.Recipe) (surveyed *pb.Recipe, unreadable []byte, err error) {
	code := protocol.Code(order.GetCode())
	options := parity.Options{RawForms: parity.HasRawForms(order), TrialDecode: rand.IntN(trialDecodeEvery) == 0}
	encoder, err := parity.NewEncoder(order.GetStripe(), code, options)
	if err != nil {
		return nil, nil, err
	}
	defer encoder.Release()
	if len(order.GetPieces()) != code.Data() {
		return nil, nil, protocol.Errorf(protocol.InvalidArgument, "a parity computation for the erasure code %s must name %d blocks, not %d",
			code, code.Data(), len(order.GetPieces()))
	}
	var adding sync.Mutex
	var blocks []*wanted
	size := 0
	for i, p := range order.GetPieces() {
		h, err := protocol.HashFromBytes(p.GetHash())
		if err != nil {
			return nil, nil, err
		}
		size = max(size, int(min(p.GetSize(), protocol.MaxCodedSize)))
		blocks = append(blocks, &wanted{hash: h, sources: p.GetSources(), size: int(p.GetSize()), reportsFirst: true, take: func(frames []byte) error {
			if _, _, err := f.cfg.Store.VerifyFrames(ctx, h, frames); err != nil {
				return err
			}
			adding.Lock()
			defer adding.Unlock()
			return encoder.Add(i, h, frames)
		}})
	}
	if size == 0 {
		size = protocol.DefaultBlockSize
	}
	inFlight := countInFlight(code, size)
	release, err := f.reserve(ctx, 2*code.Parity()+inFlight, size)
	if err != nil {
		return nil, nil, err
	}
	defer release()
	f.gather(ctx, blocks, len(blocks), inFlight)
	for _, w := range blocks {
		if !w.taken {
			return nil, w.hash[:], w.err
		}
	}
	stripe, computed, err := encoder.Finish()
	if err != nil {
		return nil, nil, err
	}
	surveyed = stripe.Recipe(computed)
	for _, shard := range surveyed.Pieces[code.Data():] {
		shard.StoredSize = uint32(blockzstd.RawSize(stripe.ParitySize()))
	}
	return surveyed, nil, nil
}
