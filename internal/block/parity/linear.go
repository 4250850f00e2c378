package parity

import (
	"slices"

	"github.com/klauspost/reedsolomon"
)

// The linear checksum is a universal hash over GF(2^8). Each round cuts its input into groups of rowsIn rows, pads the
// last with zeros, and multiplies each group by the round's random rowsOut × rowsIn matrix. Input that is not zero has
// a column that is not, which the matrix maps to zero with probability 2^-64. So two shards that are chosen without
// knowing the matrices collide with probability at most 5 × 2^-64, unless they differ only in trailing zeros.
const (
	rowsIn, rowsOut = 128, 8
	matricesSize    = len(rowSizes) * rowsIn * rowsOut
	sumSize         = 32
)

// rowSizes is the row length for each round of the linear checksum; together the rounds reduce protocol.MaxStoredSize
// bytes to sumSize. The large sizes are odd multiples of a cache line, so that rows do not evict each other.
var rowSizes = [...]int{33 * 64, 9 * 64, 9 * 64, 64, sumSize / rowsOut}

// linearHash has the matrix of each round. It uses the SIMD code of Reed-Solomon, and is safe for concurrent use.
type linearHash []reedsolomon.Encoder

func newLinearHash(matrices []byte) (h linearHash, err error) {
	for matrix := range slices.Chunk(matrices, rowsIn*rowsOut) {
		round, err := reedsolomon.New(rowsIn, rowsOut, reedsolomon.WithCustomMatrix(slices.Collect(slices.Chunk(matrix, rowsIn))),
			reedsolomon.WithMaxGoroutines(1), reedsolomon.WithInversionCache(false))
		if err != nil {
			return nil, wrapLibraryError(err)
		}
		h = append(h, round)
	}
	return h, nil
}

// sum hashes the concatenation of parts, which must have 1 to protocol.MaxStoredSize bytes. It consumes the list.
func (h linearHash) sum(parts [][]byte) (sum [sumSize]byte, err error) {
	rows, zeros := make([][]byte, rowsIn+rowsOut), make([]byte, rowSizes[0])
	length := 0
	for _, part := range parts {
		length += len(part)
	}
	out := buffers.Get(length * rowsOut / rowsIn)
	defer buffers.Put(out)
	for round, size := range rowSizes {
		start := len(out.Data)
		for len(parts) > 0 {
			for i := range rowsIn {
				if rows[i] = zeros[:size]; len(parts) > 0 {
					rows[i], parts = cutRow(parts, size)
				}
			}
			end := len(out.Data)
			pad(&out.Data, end+rowsOut*size)
			for i := range rowsOut {
				rows[rowsIn+i] = out.Data[end+i*size:][:size]
			}
			if err := h[round].Encode(rows); err != nil {
				return sum, wrapLibraryError(err)
			}
		}
		parts = [][]byte{out.Data[start:]}
	}
	return [sumSize]byte(parts[0]), nil
}

// cutRow takes size bytes from parts. It copies only a row that reaches the end of a part.
func cutRow(parts [][]byte, size int) (row []byte, rest [][]byte) {
	if len(parts[0]) > size {
		row, parts[0] = parts[0][:size], parts[0][size:]
		return row, parts
	}
	row = make([]byte, size)
	for filled := 0; filled < size && len(parts) > 0; {
		n := copy(row[filled:], parts[0])
		if filled, parts[0] = filled+n, parts[0][n:]; len(parts[0]) == 0 {
			parts = parts[1:]
		}
	}
	return row, parts
}
