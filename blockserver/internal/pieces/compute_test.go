package pieces

import (
	"bytes"
	"testing"

	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Both data blocks of a stripe of 2+4 are lost. The bits of wrong are the parity that its gateway has spoiled.
func TestRightParityIsFoundAmongWrong(t *testing.T) {
	data := [][]byte{bytes.Repeat([]byte("a"), protocol.MinCodedSize), bytes.Repeat([]byte("b"), protocol.MinCodedSize)}
	for wrong, want := range map[int]protocol.Kind{0b0001: 0, 0b0011: 0, 0b0110: 0, 0b1011: protocol.Corrupt} {
		s, computed, err := parity.Encode(1, 2<<8|4, []protocol.Hash{protocol.HashOf(data[0]), protocol.HashOf(data[1])}, data, parity.Options{})
		if err != nil {
			t.Fatal(err)
		}
		for i, plain := range computed {
			plain[len(plain)-1-i] ^= byte(wrong >> i & 1)
		}
		descriptor := s.Recipe(computed)
		for i, plain := range computed {
			descriptor.Pieces[2+i].Sources = []string{serve(t, plain, 0)}
		}
		piece, err := newFetcher(t).Get(t.Context(), Request{Hash: s.Data[0].Hash, Form: s.Data[0].Form[:], Recipes: []*pb.Recipe{descriptor}})
		if protocol.KindOf(err) != want || err == nil && !bytes.Equal(piece.Content, data[0]) {
			t.Errorf("with the wrong parity %04b: %v", wrong, err)
		}
	}
}
