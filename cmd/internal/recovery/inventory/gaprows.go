package inventory

import (
	"encoding/binary"
	"slices"

	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
)

// Gaps keeps its state in a temporary table. Each row key is one of these prefixes followed by a hash.
const (
	// rowGap has the size of a missing block, and then the ids of its stripes.
	rowGap = 'g'
	// rowStripe has a stripe, by its id.
	rowStripe = 's'
	// rowPiece has the good files of a shard of some stripe.
	rowPiece = 'p'
	// rowStranger rows list the intact files of a block that may be parity of a stripe unknown to the metadata.
	rowStranger = 'x'
	// rowLone is a referenced block with one good file that should have redundancy, but has none according to the
	// metadata.
	rowLone = 'l'
)

func rowKey(letter byte, h protocol.Hash) []byte { return append([]byte{letter}, h[:]...) }

// file is a block file. source is an index into the list of sources.
type file struct{ source, storedSize int }

func encodeGoodFiles(copies []Copy) (row []byte) {
	for _, c := range copies {
		if c.IsGood() {
			row = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(row, uint32(c.Source)), c.GetStoredSize())
		}
	}
	return row
}

func decodeFiles(row []byte) (files []file) {
	for f := range slices.Chunk(row, 8) {
		files = append(files, file{int(binary.BigEndian.Uint32(f)), int(binary.BigEndian.Uint32(f[4:]))})
	}
	return files
}

func encodeDescription(s parity.Stripe) []byte {
	row := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, s.ID), uint32(s.Code))
	for _, b := range s.Data {
		row = binary.BigEndian.AppendUint32(append(append(row, b.Hash[:]...), b.Form[:]...), uint32(b.Size))
	}
	return row
}

// idOf identifies a stripe by the hash of its descriptor. Stripe.ID is not enough, because any block can claim that id.
func idOf(s parity.Stripe) protocol.Hash { return protocol.HashOf(encodeDescription(s)) }

func (s *stripe) encode() []byte {
	row := encodeDescription(s.Stripe)
	for _, h := range s.hashes[len(s.Data):] {
		row = append(row, h[:]...)
	}
	for _, position := range s.counted {
		row = append(row, byte(position))
	}
	return row
}

func decodeStripe(row []byte) *stripe {
	take := func(n int) (first []byte) {
		first, row = row[:n], row[n:]
		return first
	}
	described := parity.Stripe{ID: binary.BigEndian.Uint64(take(8)), Code: protocol.Code(binary.BigEndian.Uint32(take(4)))}
	for range described.Code.Data() {
		described.Data = append(described.Data, parity.Block{
			Hash: protocol.Hash(take(protocol.HashSize)), Form: protocol.Form(take(protocol.FormSize)), Size: int(binary.BigEndian.Uint32(take(4))),
		})
	}
	s := newStripe(described)
	for position := len(s.Data); position < len(s.hashes); position++ {
		s.hashes[position] = protocol.Hash(take(protocol.HashSize))
	}
	for _, position := range row {
		s.counted = append(s.counted, int(position))
	}
	return s
}

// loadStripe returns nil if there is no stripe with this id.
func (g *Gaps) loadStripe(id protocol.Hash) *stripe {
	if row, ok := g.rows.Get(rowKey(rowStripe, id)); ok {
		return decodeStripe(row)
	}
	return nil
}

// storeStripe returns the stripe's id. The files of its shards are unknown until locatePieces has run.
func (g *Gaps) storeStripe(s *stripe) protocol.Hash {
	id := idOf(s.Stripe)
	g.rows.Put(rowKey(rowStripe, id), s.encode())
	for _, h := range s.hashes {
		g.rows.Put(rowKey(rowPiece, h), nil)
	}
	g.hasNewPieces = true
	return id
}

func (g *Gaps) filesOf(piece protocol.Hash) []file {
	row, _ := g.rows.Get(rowKey(rowPiece, piece))
	return decodeFiles(row)
}

// allGaps yields the missing blocks with their stripes, in hash order.
func (g *Gaps) allGaps(yield func(Gap, []*stripe) bool) {
	g.rows.Scan([]byte{rowGap}, func(hash, row []byte) bool {
		var stripes []*stripe
		for id := range slices.Chunk(row[4:], protocol.HashSize) {
			if s := g.loadStripe(protocol.Hash(id)); s != nil {
				stripes = append(stripes, s)
			}
		}
		return yield(Gap{Hash: protocol.Hash(hash), Size: binary.BigEndian.Uint32(row), HasStripe: len(stripes) > 0}, stripes)
	})
}
