package parity

import (
	"crypto/subtle"
	"sync"

	"github.com/klauspost/reedsolomon"

	"github.com/ashlar/ashlar/protocol"
)

// sums has one row for each parity position: the parity of the data that was added so far. The code is linear,
// and adding is XOR. So a row to which its real parity was added too is the parity of the missing data alone.
type sums struct {
	code  protocol.Code
	coder reedsolomon.Encoder
	rows  [][]byte
	added []bool
	count int
}

// coders has a reedsolomon.Encoder for each valid protocol.Code that was used, so that its matrix is built only once.
var coders sync.Map

func findCoder(code protocol.Code) (reedsolomon.Encoder, error) {
	coder, isKnown := coders.Load(code)
	if !isKnown {
		// The cache of inverted matrices would grow with each combination of lost shards.
		built, err := reedsolomon.New(code.Data(), code.Parity(),
			reedsolomon.WithCauchyMatrix(), reedsolomon.WithMaxGoroutines(1), reedsolomon.WithInversionCache(false))
		if err != nil {
			return nil, wrapLibraryError(err)
		}
		coder, _ = coders.LoadOrStore(code, built)
	}
	return coder.(reedsolomon.Encoder), nil
}

func newSums(code protocol.Code) (*sums, error) {
	if err := code.Check(); err != nil {
		return nil, err
	}
	coder, err := findCoder(code)
	if err != nil {
		return nil, err
	}
	return &sums{code: code, coder: coder, rows: make([][]byte, code.Parity()), added: make([]bool, code.Pieces())}, nil
}

// checkOpen returns InvalidArgument unless the position is below end and was not added.
func (s *sums) checkOpen(position, end int) error {
	if position < 0 || position >= end || s.added[position] {
		return protocol.Errorf(protocol.InvalidArgument, "position %d of the erasure code %s is out of range, or was added already", position, s.code)
	}
	return nil
}

// grow pads the rows with zeros to at least size bytes.
func (s *sums) grow(size int) {
	for i, row := range s.rows {
		if len(row) < size {
			s.rows[i] = append(row, make([]byte, size-len(row))...)
		}
	}
}

// add adds the frames of a data block, or parity without its header.
func (s *sums) add(position int, content []byte) error {
	s.grow(len(content))
	if k := s.code.Data(); position >= k {
		subtle.XORBytes(s.rows[position-k], s.rows[position-k], content)
	} else {
		// Zero padding does not affect the parity, so update only the first len(content) bytes of each row.
		heads := make([][]byte, len(s.rows))
		for i, row := range s.rows {
			heads[i] = row[:len(content)]
		}
		if err := s.coder.EncodeIdx(content, position, heads); err != nil {
			return wrapLibraryError(err)
		}
	}
	s.added[position] = true
	s.count++
	return nil
}

// solve reconstructs the zero-padded content of the shard at a position that was not added, without a parity header. It
// needs k other shards.
func (s *sums) solve(position int) ([]byte, error) {
	k := s.code.Data()
	// The added data shards have been canceled out of the parity rows, so decode a stripe in which those shards are
	// zero.
	zeros, shards := make([]byte, len(s.rows[0])), make([][]byte, len(s.added))
	for i, added := range s.added {
		switch {
		case added && i < k:
			shards[i] = zeros
		case added:
			shards[i] = s.rows[i-k]
		}
	}
	required := make([]bool, len(shards))
	required[position] = true
	if err := s.coder.ReconstructSome(shards, required); err != nil {
		return nil, wrapLibraryError(err)
	}
	out := shards[position]
	if position >= k {
		subtle.XORBytes(out, out, s.rows[position-k])
	}
	return out, nil
}

func wrapLibraryError(err error) error {
	return protocol.Errorf(protocol.Internal, "Reed-Solomon: %w", err)
}
