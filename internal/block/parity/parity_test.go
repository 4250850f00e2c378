package parity

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// encodeRandom returns a stripe whose blocks have about size bytes, and all its pieces.
func encodeRandom(t testing.TB, k, m, size int) (Stripe, [][]byte) {
	t.Helper()
	source := rand.NewChaCha8([32]byte{byte(k), byte(m)})
	hashes, frames := make([]protocol.Hash, k), make([][]byte, k)
	for i := range frames {
		frames[i] = make([]byte, size-rand.New(source).IntN(size/8+1))
		_, _ = source.Read(frames[i])
		hashes[i] = protocol.Hash{byte(i + 1)}
	}
	s, parity, err := Encode(7, must(protocol.NewCode(k, m)), hashes, frames, Options{TrialDecode: true})
	if err != nil {
		t.Fatal(err)
	}
	return s, append(frames, parity...)
}

func wantKind(t *testing.T, what string, err error, kind protocol.Kind) {
	t.Helper()
	if err == nil || protocol.KindOf(err) != kind {
		t.Errorf("%s: %v, want %s", what, err, kind)
	}
}

// goldenHeader is stored on users' disks. Never change it.
var goldenHeader = must(hex.DecodeString("41534850" + "01" + "020203" + "0102030405060708" +
	"a1" + strings.Repeat("00", 30) + "a2" + "f1" + strings.Repeat("00", 14) + "f2" + "00010203" +
	"b1" + strings.Repeat("00", 30) + "b2" + "e1" + strings.Repeat("00", 14) + "e2" + "00000002"))

func TestGoldenHeader(t *testing.T) {
	want := Stripe{ID: 0x0102030405060708, Code: must(protocol.NewCode(2, 2)), Data: []Block{
		{protocol.Hash{0: 0xa1, 31: 0xa2}, protocol.Form{0: 0xf1, 15: 0xf2}, 0x10203},
		{protocol.Hash{0: 0xb1, 31: 0xb2}, protocol.Form{0: 0xe1, 15: 0xe2}, 2},
	}}
	if got := want.appendHeader(nil, 3); !bytes.Equal(got, goldenHeader) {
		t.Errorf("written as %x", got)
	}
	if got, position, err := ParseHeader(goldenHeader); err != nil || position != 3 || !got.Equal(want) {
		t.Errorf("read as %v at %d, %v", got, position, err)
	}
	if MaxHeaderSize+protocol.MaxCodedSize > protocol.MaxBlockSize {
		t.Error("the largest parity is no block")
	}
}

// The bytes follow from the format by hand: 1/2 is 0x8e, and 1/3 is 0xf4.
func TestGoldenParity(t *testing.T) {
	s, parity, err := Encode(1, must(protocol.NewCode(2, 2)), []protocol.Hash{{1}, {2}}, [][]byte{{1, 0, 2}, {0, 1}}, Options{TrialDecode: true})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range [][]byte{{0x8e, 0xf4, 0x01}, {0xf4, 0x8e, 0xf5}} {
		if !bytes.Equal(parity[i], append(s.appendHeader(nil, 2+i), want...)) {
			t.Errorf("parity %d is %x", i, parity[i])
		}
	}
}

func multiply(a, b byte) (product byte) {
	for ; b > 0; b >>= 1 {
		product ^= a * (b & 1)
		a = a<<1 ^ 0x1d*(a>>7)
	}
	return product
}

// quotients returns x/divisor for each x.
func quotients(divisor byte) (table [256]byte) {
	for x := range 256 {
		table[multiply(byte(x), divisor)] = byte(x)
	}
	return table
}

// The library has other code for large blocks and for each kind of processor. All must follow the formula.
func TestParityFollowsTheFormula(t *testing.T) {
	for _, c := range []struct{ k, m, size int }{{2, 1, 1}, {2, 4, 100}, {6, 3, 1<<20 + 17}, {16, 4, 40_001}} {
		s, pieces := encodeRandom(t, c.k, c.m, c.size)
		for p := c.k; p < c.k+c.m; p++ {
			want := make([]byte, s.longest())
			for column, frames := range pieces[:c.k] {
				table := quotients(byte(p ^ column))
				for i, x := range frames {
					want[i] ^= table[x]
				}
			}
			if !bytes.Equal(pieces[p][s.headerSize():], want) {
				t.Errorf("%s of %d bytes: the parity at %d differs", s.Code, c.size, p)
			}
		}
	}
}

func TestAnyKPiecesGiveTheOthers(t *testing.T) {
	for _, c := range []struct{ k, m int }{{2, 1}, {2, 4}, {4, 2}, {6, 3}, {10, 2}} {
		s, pieces := encodeRandom(t, c.k, c.m, 300)
		order := rand.New(rand.NewPCG(1, 2))
		for chosen := range uint(1) << len(pieces) {
			if bits.OnesCount(chosen) < c.k {
				continue
			}
			d := must(NewDecoder(s))
			for _, i := range order.Perm(len(pieces)) {
				if chosen>>i&1 == 1 {
					if err := d.Add(i, pieces[i]); err != nil {
						t.Fatal(err)
					}
				}
			}
			for i, want := range pieces {
				if chosen>>i&1 == 0 {
					if got, err := d.Piece(i); err != nil || !bytes.Equal(got, want) {
						t.Fatalf("%s from the pieces %b: piece %d is wrong: %v", s.Code, chosen, i, err)
					}
				}
			}
		}
	}
}

// takeShortcut returns the piece at a position, or the first error.
func takeShortcut(s Stripe, pieces [][]byte, position int, from []int) ([]byte, error) {
	c, err := NewShortcut(s, position, from)
	if err != nil {
		return nil, err
	}
	for _, i := range slices.Backward(from) {
		if err := c.Add(i, pieces[i]); err != nil {
			return nil, err
		}
	}
	return c.Piece()
}

func TestShortcutGivesEveryPiece(t *testing.T) {
	for _, c := range []struct{ k, m, size int }{{2, 1, 1}, {2, 4, 100}, {6, 3, 70_017}, {16, 4, 4001}} {
		s, pieces := encodeRandom(t, c.k, c.m, c.size)
		order := rand.New(rand.NewPCG(1, 2))
		for range 100 {
			chosen := order.Perm(len(pieces))
			position, from := chosen[0], chosen[1:c.k+1]
			if got, err := takeShortcut(s, pieces, position, from); err != nil || !bytes.Equal(got, pieces[position]) {
				t.Fatalf("%s: piece %d from %v is wrong: %v", s.Code, position, from, err)
			}
		}
	}
}

func TestShortcutRefuses(t *testing.T) {
	s, pieces := encodeRandom(t, 2, 2, 100)
	for _, from := range [][]int{{1}, {1, 1}, {0, 1}, {1, 4}, {-1, 1}, {1, 2, 3}} {
		_, err := NewShortcut(s, 0, from)
		wantKind(t, fmt.Sprint("from ", from), err, protocol.InvalidArgument)
	}
	c := must(NewShortcut(s, 0, []int{1, 2}))
	wantKind(t, "a piece that was not chosen", c.Add(3, pieces[3]), protocol.InvalidArgument)
	wantKind(t, "other parity", c.Add(2, pieces[3]), protocol.HashMismatch)
	wantKind(t, "short frames", c.Add(1, pieces[1][1:]), protocol.HashMismatch)
	_, err := c.Piece()
	wantKind(t, "no pieces", err, protocol.DataLost)
	pieces[1][0] ^= 1
	_, err = takeShortcut(s, pieces, 0, []int{1, 2})
	wantKind(t, "a rotten piece", err, protocol.Corrupt)
}

func flipLast(piece []byte) []byte {
	piece = slices.Clone(piece)
	piece[len(piece)-1] ^= 1
	return piece
}

func TestDecoderRefusesWrongPieces(t *testing.T) {
	s, pieces := encodeRandom(t, 2, 2, 100)
	d := must(NewDecoder(s))
	wantKind(t, "another form", d.Add(0, flipLast(pieces[0])), protocol.HashMismatch)
	wantKind(t, "another position", d.Add(2, pieces[3]), protocol.HashMismatch)
	wantKind(t, "short parity", d.Add(2, pieces[2][:len(pieces[2])-1]), protocol.HashMismatch)
	wantKind(t, "no position", d.Add(4, pieces[3]), protocol.InvalidArgument)
	if err := d.Add(0, pieces[0]); err != nil {
		t.Fatal(err)
	}
	wantKind(t, "twice", d.Add(0, pieces[0]), protocol.InvalidArgument)
	_, err := d.Piece(1)
	wantKind(t, "one piece", err, protocol.DataLost)

	rotten := slices.Clone(pieces[2])
	rotten[s.headerSize()] ^= 1
	if err := d.Add(2, rotten); err != nil {
		t.Fatal(err)
	}
	_, err = d.Piece(1)
	wantKind(t, "wrong parity", err, protocol.Corrupt)
}

func TestEncoderTestsItsParity(t *testing.T) {
	s, pieces := encodeRandom(t, 6, 3, 100)
	for row := range 3 {
		e := must(NewEncoder(s.ID, s.Code, Options{TrialDecode: true}))
		for i, b := range s.Data {
			if err := e.Add(i, b.Hash, pieces[i]); err != nil {
				t.Fatal(err)
			}
		}
		e.all.rows[row][5] ^= 1
		_, _, err := e.Finish()
		wantKind(t, fmt.Sprintf("a changed bit in row %d", row), err, protocol.Internal)
	}
	_, _, err := must(NewEncoder(s.ID, s.Code, Options{TrialDecode: true})).Finish()
	wantKind(t, "no data", err, protocol.InvalidArgument)
}

// Each stripe is shorter than the last, and its blocks come by rising size, so that old bytes would show in the padding.
func TestReleasedMemoryLeavesNoTrace(t *testing.T) {
	for _, size := range []int{900, 500, 100} {
		s, pieces := encodeRandom(t, 4, 2, size)
		e := must(NewEncoder(s.ID, s.Code, Options{TrialDecode: true}))
		for _, i := range slices.SortedFunc(slices.Values([]int{0, 1, 2, 3}), func(a, b int) int { return s.Data[a].Size - s.Data[b].Size }) {
			if err := e.Add(i, s.Data[i].Hash, pieces[i]); err != nil {
				t.Fatal(err)
			}
		}
		want := [][]byte{make([]byte, s.ParitySize()), make([]byte, s.ParitySize())}
		if err := s.WriteParity(want, pieces[:4]); err != nil {
			t.Fatal(err)
		}
		if _, got, err := e.Finish(); err != nil || !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("the parity of blocks of %d bytes differs: %v", size, err)
		}
		e.Release()
	}
}

func TestRecipe(t *testing.T) {
	s, pieces := encodeRandom(t, 4, 2, 100)
	r := s.Recipe(pieces[4:])
	if got, err := FromRecipe(r); err != nil || !got.Equal(s) {
		t.Errorf("came back as %v, %v", got, err)
	}
	r.Pieces[1].Form = nil
	_, err := FromRecipe(r)
	wantKind(t, "no form", err, protocol.InvalidArgument)
	_, err = FromRecipe(s.Recipe(nil))
	wantKind(t, "no parity", err, protocol.InvalidArgument)
	_, err = FromRecipe(nil)
	wantKind(t, "no recipe", err, protocol.InvalidArgument)
}

func TestParseHeaderRefuses(t *testing.T) {
	for offset, kind := range map[int]protocol.Kind{0: protocol.InvalidArgument, 4: protocol.Unsupported, 5: protocol.InvalidArgument, 7: protocol.InvalidArgument, 64: protocol.InvalidArgument} {
		header := slices.Clone(goldenHeader)
		header[offset] = 0xff
		_, _, err := ParseHeader(header)
		wantKind(t, fmt.Sprintf("byte %d changed", offset), err, kind)
	}
	for size := range len(goldenHeader) {
		_, _, err := ParseHeader(goldenHeader[:size])
		wantKind(t, fmt.Sprintf("%d bytes", size), err, protocol.InvalidArgument)
	}
}

func FuzzParseHeader(f *testing.F) {
	f.Add(goldenHeader)
	f.Fuzz(func(t *testing.T, plain []byte) {
		if s, position, err := ParseHeader(plain); err == nil && !bytes.HasPrefix(plain, s.appendHeader(nil, position)) {
			t.Errorf("%v at %d has a second spelling", s, position)
		}
	})
}

func BenchmarkDecode(b *testing.B) {
	s, pieces := encodeRandom(b, 6, 3, protocol.DefaultBlockSize)
	b.SetBytes(int64(len(pieces[0])))
	for b.Loop() {
		d := must(NewDecoder(s))
		for i := 1; d.Lacks() > 0; i++ {
			if err := d.Add(i, pieces[i]); err != nil {
				b.Fatal(err)
			}
		}
		must(d.Piece(0))
	}
}
