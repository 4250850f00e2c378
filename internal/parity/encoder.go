package parity

import (
	"github.com/ashlar/ashlar/protocol"
)

// Encoder computes the parity of a new stripe, and decodes it again as a test. It needs memory for 2m pieces,
// and Finish for m+2 more. It is not safe for concurrent use.
type Encoder struct {
	stripe Stripe
	// all has every data block. rest lacks the first ones, which the test computes.
	all, rest *sums
}

// NewEncoder begins a stripe. The error is InvalidArgument.
func NewEncoder(id uint64, code protocol.Code) (*Encoder, error) {
	all, err := newSums(code)
	if err != nil {
		return nil, err
	}
	return &Encoder{stripe: Stripe{ID: id, Code: code, Data: make([]Block, code.Data())}, all: all, rest: all.clone()}, nil
}

// tested returns how many data blocks the test leaves out.
func (e *Encoder) tested() int { return min(e.stripe.Code.Data(), e.stripe.Code.Parity()) }

// Add adds the frames of block h, which the caller has verified. The error is InvalidArgument.
func (e *Encoder) Add(position int, h protocol.Hash, frames []byte) error {
	if err := e.all.checkOpen(position, e.stripe.Code.Data()); err != nil {
		return err
	}
	if err := checkSize(h, len(frames)); err != nil {
		return err
	}
	e.stripe.Data[position] = Block{Hash: h, Form: protocol.FormOf(frames), Size: len(frames)}
	if position >= e.tested() {
		if err := e.rest.add(position, frames); err != nil {
			return err
		}
	}
	return e.all.add(position, frames)
}

// Finish returns the stripe and the plain bytes of its parity blocks. Call it once, after all data was added.
// Internal means that the parity does not give the data back.
func (e *Encoder) Finish() (s Stripe, parity [][]byte, err error) {
	s = e.stripe
	if err := s.Check(); err != nil {
		return Stripe{}, nil, err
	}
	for i, row := range e.all.rows {
		parity = append(parity, s.parityBlock(s.Code.Data()+i, row))
	}
	if err := e.test(parity); err != nil {
		return Stripe{}, nil, protocol.Errorf(protocol.Internal, "new parity does not decode; check this machine's memory: %v", err)
	}
	return s, parity, nil
}

func (e *Encoder) test(parity [][]byte) error {
	d := &Decoder{stripe: e.stripe, sums: e.rest}
	for i, plain := range parity {
		if err := d.Add(e.stripe.Code.Data()+i, plain); err != nil {
			return err
		}
	}
	for position := range e.tested() {
		if _, err := d.Piece(position); err != nil {
			return err
		}
	}
	return nil
}

// Encode does the work of an Encoder for blocks that are all in memory.
func Encode(id uint64, code protocol.Code, hashes []protocol.Hash, frames [][]byte) (s Stripe, parity [][]byte, err error) {
	e, err := NewEncoder(id, code)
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
