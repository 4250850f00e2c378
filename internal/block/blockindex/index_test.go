package blockindex_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
)

const page = blockindex.PageSize

func noise(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// The two BLAKE3 libraries must agree for every shape of the tree.
func TestSumIsTheBlockHash(t *testing.T) {
	content, sizes := noise(protocol.MaxBlockSize), []int{4<<20 + 1, protocol.MaxBlockSize - 1, protocol.MaxBlockSize}
	for pages := range 35 {
		sizes = append(sizes, pages*page, pages*page+1, 8*page+pages*512, 8*page+pages*512+65)
	}
	for _, size := range sizes {
		plain := content[:size:size]
		got, hashes := blockindex.Sum(plain)
		if got != protocol.HashOf(plain) || hashes.Match(got, size) != (size >= blockindex.MinBlockSize) {
			t.Errorf("%d bytes: %s", size, got)
		}
	}
}

// example is a block of two segments in both layouts.
type example struct {
	plain   []byte
	hash    protocol.Hash
	decoder *zstd.Decoder
	// bodies has the index and all frames for each layout.
	bodies [][]byte
}

func newExample(t testing.TB) *example {
	decoder, err := zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxWindow(protocol.MaxBlockSize))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(decoder.Close)
	encoder, err := blockzstd.NewEncoder()
	if err != nil {
		t.Fatal(err)
	}
	plain := bytes.Repeat(noise(37), 4000)
	hash, hashes := blockindex.Sum(plain)
	e := &example{plain: plain, hash: hash, decoder: decoder}
	for i, level := range []blockzstd.Level{blockzstd.Off, blockzstd.Fast} {
		frames, first := encoder.Encode(nil, plain, level), encoder.Encode(nil, plain[:blockzstd.SegmentSize], level)
		index := blockindex.Encode(frames, blockindex.Raw+blockindex.Layout(i), []int{len(first), len(frames)}, hashes)
		e.bodies = append(e.bodies, append(index, frames...))
	}
	return e
}

func (e *example) respond(t testing.TB, body []byte, r blockindex.Range) []byte {
	index, err := blockindex.Parse(body, len(e.plain))
	if err != nil {
		t.Fatal(err)
	}
	from, to := index.Locate(r)
	size := blockindex.Size(len(e.plain))
	return slices.Concat(body[:size], body[size:][from:to])
}

// decode fails the test if Decode returns wrong bytes.
func (e *example) decode(t testing.TB, response []byte, r blockindex.Range) error {
	decompress := func(dst, frames []byte) ([]byte, error) { return e.decoder.DecodeAll(frames, dst[:0]) }
	got, err := blockindex.Decode(make([]byte, len(e.plain)), response, e.hash, len(e.plain), r, decompress)
	if err == nil && !bytes.Equal(got, e.plain[r.From:r.To]) {
		t.Fatalf("range %s has wrong bytes", r)
	}
	return err
}

func TestEveryRangeDecodes(t *testing.T) {
	e := newExample(t)
	for _, body := range e.bodies {
		for from := 0; from < len(e.plain); from += page {
			for to := from + 1; to <= len(e.plain); to += page {
				r := blockindex.Cover(from, to, len(e.plain))
				if err := e.decode(t, e.respond(t, body, r), r); err != nil {
					t.Errorf("range %s: %v", r, err)
				}
			}
		}
	}
}

func TestConsistentButWrongResponsesAreRefused(t *testing.T) {
	e, first := newExample(t), blockindex.Range{To: page}
	otherPage := e.respond(t, e.bodies[0], blockindex.Range{From: page, To: 2 * page})
	other := noise(len(e.plain))
	_, hashes := blockindex.Sum(other)
	otherBlock := append(blockindex.Encode(other, blockindex.Raw, []int{blockzstd.SegmentSize, len(other)}, hashes), other[:page]...)
	for name, response := range map[string][]byte{"another page": otherPage, "another block": otherBlock} {
		if err := e.decode(t, response, first); protocol.KindOf(err) != protocol.HashMismatch {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestInvalidRangesAreRefused(t *testing.T) {
	for _, s := range []string{"", "0", "0+", "0+0", "-16384+32768", "1+16383", "0+1", "0+2097152", "1048576+16384", "0+99999999999"} {
		if r, err := blockindex.ParseRange(s); err == nil && r.Check(1<<20) == nil {
			t.Errorf("%q is accepted", s)
		}
	}
}

func FuzzDecode(f *testing.F) {
	e := newExample(f)
	for _, body := range e.bodies {
		for _, r := range []blockindex.Range{{From: 7 * page, To: 9 * page}, {From: 9 * page, To: len(e.plain)}} {
			f.Add(e.respond(f, body, r), r.String())
		}
	}
	f.Fuzz(func(t *testing.T, response []byte, asked string) {
		if r, err := blockindex.ParseRange(asked); err == nil {
			_ = e.decode(t, response, r)
		}
	})
}

func BenchmarkSum(b *testing.B) {
	plain := noise(1 << 20)
	for name, sum := range map[string]func(){"root": func() { protocol.HashOf(plain) }, "pages": func() { blockindex.Sum(plain) }} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(plain)))
			for b.Loop() {
				sum()
			}
		})
	}
}
