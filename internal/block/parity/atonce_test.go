package parity_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
)

func TestWriteParityIsThatOfAnEncoder(t *testing.T) {
	code, _ := protocol.NewCode(4, 3)
	var hashes []protocol.Hash
	var frames [][]byte
	for i := range code.Data() {
		h := protocol.HashOf([]byte{byte(i)})
		hashes, frames = append(hashes, h), append(frames, bytes.Repeat(h[:31], 40+7*i%11))
	}
	s, want, err := parity.Encode(7, code, hashes, frames, parity.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var got [][]byte
	for range code.Parity() {
		got = append(got, bytes.Repeat([]byte{0xff}, s.ParitySize()))
	}
	if err := s.WriteParity(got, frames); err != nil || !slices.EqualFunc(got, want, bytes.Equal) {
		t.Errorf("the parity differs: %v", err)
	}
	frames[1] = frames[1][1:]
	if err := s.WriteParity(got, frames); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("with frames of another size: %v", err)
	}
}
