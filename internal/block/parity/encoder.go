package parity

import (
	"slices"

	"github.com/klauspost/reedsolomon"

	"github.com/ashlar/ashlar/internal/block/bufferpool"
	"github.com/ashlar/ashlar/protocol"
)

// buffers has the memory of released Encoders. Fresh memory costs more CPU time than the parity itself.
var buffers bufferpool.Pool

// Options are the choices of an Encoder.
type Options struct {
	// RawForms allows parity format 2, in which an uncompressed shard's checksum is derived from its block hash.
	RawForms bool
	// TrialDecode decodes the new parity again, which doubles the memory. It finds faults of the library that a second
	// computation would repeat.
	TrialDecode bool
}

// Encoder computes the parity of a new stripe. It needs memory for m shards. It is not safe for concurrent use.
type Encoder struct {
	rawForms bool
	stripe   Stripe
	// blocks are the uncompressed parity blocks. The parity accumulators in all.rows alias their bytes after the
	// header.
	blocks []*bufferpool.Buffer
	all    *sums
	// trials test the new parity by reconstructing the first data blocks from it and the other data
	// (Options.TrialDecode).
	trials []trial
}

// trial accumulates one test reconstruction of a data shard, as a weighted sum of other shards.
type trial struct {
	factors map[int]byte
	sum     *bufferpool.Buffer
}

// NewEncoder begins a stripe. The error is InvalidArgument.
func NewEncoder(id uint64, code protocol.Code, o Options) (*Encoder, error) {
	all, err := newSums(code)
	if err != nil {
		return nil, err
	}
	e := &Encoder{stripe: Stripe{ID: id, Code: code, Data: make([]Block, code.Data())}, all: all, rawForms: o.RawForms}
	tested := 0
	if o.TrialDecode {
		tested = min(code.Data(), code.Parity())
	}
	from := make([]int, code.Data())
	for i := range from {
		from[i] = tested + i
	}
	for position := range tested {
		factors, err := findFactors(code, position, from)
		if err != nil {
			return nil, err
		}
		e.trials = append(e.trials, trial{factors: factors})
	}
	return e, nil
}

// takeBuffers is called with the first block, because that shows about how large the shards are.
func (e *Encoder) takeBuffers() {
	size := e.stripe.ParitySize()
	for i := range e.trials {
		e.trials[i].sum = buffers.Get(size)
	}
	for range e.stripe.Code.Parity() {
		e.blocks = append(e.blocks, buffers.Get(size))
	}
}

// Add adds the frames of block h, which the caller has verified. The error is InvalidArgument.
func (e *Encoder) Add(position int, h protocol.Hash, frames []byte) error {
	if err := e.all.checkOpen(position, e.stripe.Code.Data()); err != nil {
		return err
	}
	if err := checkSize(h, len(frames)); err != nil {
		return err
	}
	e.stripe.Data[position] = Block{Hash: h, Form: NewForm(h, frames, e.rawForms), Size: len(frames)}
	if e.blocks == nil {
		e.takeBuffers()
	}
	for i, block := range e.blocks {
		e.all.rows[i] = pad(&block.Data, e.stripe.ParitySize())[e.stripe.headerSize():]
	}
	e.addToTrials(position, frames)
	return e.all.add(position, frames)
}

func (e *Encoder) addToTrials(position int, content []byte) {
	for _, t := range e.trials {
		if factor, isTerm := t.factors[position]; isTerm {
			reedsolomon.LowLevel{}.GalMulSliceXor(factor, content, pad(&t.sum.Data, len(content))[:len(content)])
		}
	}
}

// pad appends zeros until the buffer has at least size bytes, and returns it.
func pad(buffer *[]byte, size int) []byte {
	if had := len(*buffer); had < size {
		*buffer = slices.Grow(*buffer, size-had)[:size]
		clear((*buffer)[had:])
	}
	return *buffer
}

// Finish returns the stripe and its uncompressed parity blocks. Call it once, after all data was added. An Internal
// error means that a trial decode of the parity did not reproduce the data.
func (e *Encoder) Finish() (s Stripe, parity [][]byte, err error) {
	s = e.stripe
	if err := s.Check(); err != nil {
		return Stripe{}, nil, err
	}
	for i, block := range e.blocks {
		s.appendHeader(block.Data[:0], s.Code.Data()+i)
		parity = append(parity, slices.Clip(block.Data))
	}
	if err := e.test(parity); err != nil {
		return Stripe{}, nil, protocol.Errorf(protocol.Internal, "new parity does not decode; check this machine's memory: %v", err)
	}
	return s, parity, nil
}

func (e *Encoder) test(parity [][]byte) error {
	for i, plain := range parity {
		position := e.stripe.Code.Data() + i
		content, err := e.stripe.unwrap(position, plain)
		if err != nil {
			return err
		}
		e.addToTrials(position, content)
	}
	for position, t := range e.trials {
		if _, err := e.stripe.wrap(position, t.sum.Data); err != nil {
			return err
		}
	}
	return nil
}

// Release lets other Encoders use the memory, which includes the parity from Finish. It is optional, and must be the last call.
func (e *Encoder) Release() {
	for _, t := range e.trials {
		if t.sum != nil {
			buffers.Put(t.sum)
		}
	}
	for _, buffer := range e.blocks {
		buffers.Put(buffer)
	}
	*e = Encoder{}
}

// Encode does the work of an Encoder for blocks that are all in memory.
func Encode(id uint64, code protocol.Code, hashes []protocol.Hash, frames [][]byte, o Options) (s Stripe, parity [][]byte, err error) {
	e, err := NewEncoder(id, code, o)
	if err != nil {
		return Stripe{}, nil, err
	}
	if len(hashes) != len(frames) {
		return Stripe{}, nil, protocol.Errorf(protocol.InvalidArgument, "%d hashes for %d blocks", len(hashes), len(frames))
	}
	for position, h := range hashes {
		if err := e.Add(position, h, frames[position]); err != nil {
			return Stripe{}, nil, err
		}
	}
	return e.Finish()
}
