package parity

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func keysIn(period uint32) func(protocol.NodeID) access.SentKeys {
	return access.BlockSecret{1}.Keys(protocol.ID{}, period).For
}

func publicKeysOf(protocol.NodeID) access.SentKeys { return PublicKeys() }

func fixedBytes(seed byte, size int) []byte {
	out := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(out)
	return out
}

// claimShards returns what a gateway commits after it has stored the shards.
func claimShards(s Stripe, shards [][]byte, keysOf func(protocol.NodeID) access.SentKeys) *pb.BornStripe {
	out := &pb.BornStripe{Recipe: s.Recipe(shards[s.Code.Data():])}
	for i, p := range out.Recipe.Pieces {
		c, kind, frames := NewChecksummer(keysOf(protocol.NodeID(i+1))), DataShard, shards[i]
		if i >= s.Code.Data() {
			kind, frames = ParityShard, blockzstd.AppendRaw(nil, frames)
		}
		encrypted := must(c.Encrypt(must(c.Sum(kind, frames)), protocol.Hash(p.Hash), p.Form))
		out.Claims = append(out.Claims, &pb.Claim{Node: uint32(i + 1), Checksum: encrypted})
	}
	return out
}

func TestVerifyFindsEachWrongShard(t *testing.T) {
	for _, c := range [][3]int{{2, 1, 1}, {4, 2, rowSizes[0]}, {6, 3, 290_000}, {2, 1, protocol.MaxCodedSize}} {
		s, shards := encodeRandom(t, c[0], c[1], c[2])
		if proven, err := Verify(claimShards(s, shards, keysIn(5)), keysIn(6)); !proven {
			t.Fatalf("%v: right parity is not proven: %v", c, err)
		}
		for i, shard := range shards {
			for _, at := range []int{min(9, len(shard)-1), len(shard) - 1} {
				shard[at] ^= 4
				_, err := Verify(claimShards(s, shards, keysIn(5)), keysIn(5))
				if shard[at] ^= 4; protocol.KindOf(err) != protocol.Corrupt {
					t.Errorf("%v: byte %d of shard %d is wrong: %v", c, at, i, err)
				}
			}
		}
	}
}

func TestVerifyBelievesOnlyTheNodes(t *testing.T) {
	s, shards := encodeRandom(t, 2, 2, 5000)
	for what, change := range map[string]func(*pb.BornStripe){
		"no checksum":         func(b *pb.BornStripe) { b.Claims[0].Checksum = nil },
		"a truncated one":     func(b *pb.BornStripe) { b.Claims[1].Checksum = b.Claims[1].Checksum[:9] },
		"that of other bytes": func(b *pb.BornStripe) { b.Recipe.Pieces[3].Hash[0]++ },
		"another form":        func(b *pb.BornStripe) { b.Recipe.Pieces[0].Form[0]++ },
		"another node":        func(b *pb.BornStripe) { b.Claims[2].Node++ },
		"public keys":         func(b *pb.BornStripe) { b.Claims = claimShards(s, shards, publicKeysOf).Claims },
		"expired keys":        func(b *pb.BornStripe) { b.Claims = claimShards(s, shards, keysIn(3)).Claims },
		"two key periods":     func(b *pb.BornStripe) { b.Claims[1] = claimShards(s, shards, keysIn(2)).Claims[1] },
	} {
		b := claimShards(s, shards, keysIn(1))
		change(b)
		if proven, err := Verify(b, keysIn(1)); proven || err != nil {
			t.Errorf("%s: proven is %v: %v", what, proven, err)
		}
	}
	for i := range shards {
		padded := slices.Clone(shards)
		padded[i] = append(slices.Clone(shards[i]), 0)
		_, err := Verify(claimShards(s, padded, keysIn(1)), keysIn(1))
		wantKind(t, "a trailing zero", err, protocol.Corrupt)
	}
}

// TestMatricesMustBeSecret solves for wrong parity that passes with the public matrices. Secret ones find it.
func TestMatricesMustBeSecret(t *testing.T) {
	const size = sumSize + 1
	public, basis := NewChecksummer(PublicKeys()), map[int]*big.Int{}
	var unnoticed []byte
	for bit := 0; unnoticed == nil; bit++ {
		unit := new(big.Int).Lsh(big.NewInt(1), uint(bit)).FillBytes(make([]byte, size))
		sum := must(public.Sum(DataShard, unit)).Sum
		row := new(big.Int).SetBytes(append(sum[:], unit...))
		for basis[row.BitLen()] != nil {
			row.Xor(row, basis[row.BitLen()])
		}
		if basis[row.BitLen()] = row; row.BitLen() <= 8*size {
			unnoticed = row.FillBytes(make([]byte, size))
		}
	}
	s, shards := encodeRandom(t, 2, 1, 5000)
	for i, b := range unnoticed {
		shards[2][s.headerSize()+i] ^= b
	}
	if proven, err := Verify(claimShards(s, shards, publicKeysOf), publicKeysOf); !proven {
		t.Fatalf("the test has found no collision: %v", err)
	}
	_, err := Verify(claimShards(s, shards, keysIn(1)), keysIn(1))
	wantKind(t, "with secret matrices", err, protocol.Corrupt)
}

// Nodes of all releases must compute the same values.
func TestGoldenFormat2(t *testing.T) {
	form, sum := RawForm(protocol.Hash{1}), must(NewChecksummer(keysIn(1)(1)).Sum(DataShard, fixedBytes(1, protocol.MaxStoredSize))).Sum
	const want = "eecfd93d9ac22e5c0b8d32c4ea73ac6e" + "a4726e540a949e5f99c46d7452b95bfd0b833116e1533fc4979495b7a08b644e"
	if got := hex.EncodeToString(append(form[:], sum[:]...)); got != want {
		t.Errorf("the raw form and the checksum are %s", got)
	}
}

func TestRawForms(t *testing.T) {
	plain := fixedBytes(1, blockzstd.SegmentSize+5)
	h, raw, other := protocol.HashOf(plain), blockzstd.AppendRaw(nil, plain), fixedBytes(2, len(plain))
	for format, rawForms := range map[byte]bool{1: false, 2: true} {
		s, computed, err := Encode(1, 2<<8|1, []protocol.Hash{h, {2}}, [][]byte{raw, other}, Options{RawForms: rawForms, TrialDecode: true})
		if err != nil {
			t.Fatal(err)
		}
		if parsed, _, err := ParseHeader(computed[0]); err != nil || !parsed.Equal(s) || computed[0][4] != format {
			t.Fatalf("format %d is written as %d: %v", format, computed[0][4], err)
		}
		d := must(NewDecoder(must(FromRecipe(s.Recipe(computed)))))
		if d.Add(1, other) != nil || d.Add(2, computed[0]) != nil || !bytes.Equal(must(d.Piece(0)), raw) {
			t.Errorf("format %d does not decode", format)
		}
		for bit := range 16 * 8 {
			for _, at := range []int{bit / 8, len(raw) - 1 - bit/8} {
				if raw[at] ^= 1 << (bit % 8); s.Data[0].Fits(raw) {
					t.Errorf("format %d accepts a flipped bit in byte %d", format, at)
				}
				raw[at] ^= 1 << (bit % 8)
			}
		}
	}
}

func FuzzShard(f *testing.F) {
	f.Add(blockzstd.AppendRaw(nil, goldenHeader))
	c := NewChecksummer(PublicKeys())
	f.Fuzz(func(t *testing.T, frames []byte) {
		parts := blockzstd.SplitRaw(frames)
		plain := bytes.Join(parts, nil)
		if parts != nil && !bytes.Equal(blockzstd.AppendRaw(nil, plain), frames) {
			t.Error("two raw frames have the same content")
		}
		if sum, err := c.Sum(ParityShard, frames); err == nil && int(sum.Size) != len(plain) {
			t.Errorf("the checksum covers %d of %d bytes", sum.Size, len(plain))
		}
		if _, ok := decrypt(PublicKeys(), frames, nil, nil); ok {
			t.Error("the bytes pass as an encrypted checksum")
		}
	})
}

func BenchmarkChecksum(b *testing.B) {
	c, frames := NewChecksummer(PublicKeys()), fixedBytes(1, 4<<20)
	b.SetBytes(int64(len(frames)))
	for b.Loop() {
		must(c.Sum(DataShard, frames))
	}
}

func BenchmarkVerify(b *testing.B) {
	for _, code := range [][2]int{{2, 2}, {12, 4}} {
		b.Run(fmt.Sprint(code[0], "+", code[1]), func(b *testing.B) {
			s, shards := encodeRandom(b, code[0], code[1], 5000)
			stripe := claimShards(s, shards, keysIn(1))
			for b.Loop() {
				must(Verify(stripe, keysIn(1)))
			}
		})
	}
}
