package blocks

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
)

func noise(seed uint64, size int) []byte {
	out := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(out)
	return out
}

// TestUnwrap: for a frame that has only uncompressed blocks, unwrap returns the same bytes
// as the decoder. It leaves other frames unchanged.
func TestUnwrap(t *testing.T) {
	codec, err := NewCodec()
	if err != nil {
		t.Fatal(err)
	}
	text := bytes.Repeat([]byte("a squared building stone. "), 20_000)
	strict, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer strict.Close()
	for _, c := range []struct {
		name  string
		plain []byte
		raw   bool
	}{
		{"one block", noise(1, 5000), true},
		{"many blocks", noise(2, protocol.DefaultBlockSize), true},
		{"an odd end", noise(3, 3<<17+1), true},
		{"text", text, false},
		{"text behind noise", append(noise(4, 1<<18), text...), false},
		{"text within noise", slices.Concat(noise(5, 1<<19), text[:1<<17], noise(6, 1<<19)), false},
	} {
		frame := codec.Encode(nil, c.plain)
		if decoded, err := strict.DecodeAll(frame, nil); err != nil || !bytes.Equal(decoded, c.plain) {
			t.Errorf("%s: decoded %d of %d bytes: %v", c.name, len(decoded), len(c.plain), err)
		}
		before := bytes.Clone(frame)
		got, ok := unwrap(frame)
		if ok != c.raw || ok && !bytes.Equal(got, c.plain) || !ok && !bytes.Equal(frame, before) {
			t.Errorf("%s: %d bytes, %v", c.name, len(got), ok)
		}
		if _, ok := unwrap(append(bytes.Clone(before), before...)); ok {
			t.Errorf("%s: two frames are taken for one", c.name)
		}
		for cut := range 100 {
			if _, ok := unwrap(bytes.Clone(before[:len(before)-1-cut])); ok {
				t.Errorf("%s: taken without its last %d bytes", c.name, cut+1)
			}
		}
	}
}

// TestUnwrapChecksum: other programs, and the first release, add a checksum to a frame.
func TestUnwrapChecksum(t *testing.T) {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderCRC(true))
	if err != nil {
		t.Fatal(err)
	}
	plain := noise(8, 300_000)
	if got, ok := unwrap(enc.EncodeAll(plain, nil)); !ok || !bytes.Equal(got, plain) {
		t.Errorf("%d bytes, %v", len(got), ok)
	}
}

// TestWrap: every decoder must accept the frames, whatever their length.
func TestWrap(t *testing.T) {
	strict, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer strict.Close()
	content := noise(7, 3<<17+1)
	for _, size := range []int{1, 3, 4, 7, 8, 13, 31, 32, 33, 63, 64, 71, 1000, 1 << 17, 1<<17 + 1, len(content)} {
		frame := blockzstd.AppendRaw([]byte("before"), content[:size])
		if got, err := strict.DecodeAll(frame[len("before"):], nil); err != nil || !bytes.Equal(got, content[:size]) || len(frame)-len("before") > MaxEncoded(size) {
			t.Errorf("%d bytes: a frame of %d decodes to %d: %v", size, len(frame), len(got), err)
		}
	}
}

// BenchmarkEncode compresses blocks that do not shrink, and blocks that do.
func BenchmarkEncode(b *testing.B) {
	codec, err := NewCodec()
	if err != nil {
		b.Fatal(err)
	}
	for name, plain := range map[string][]byte{
		"noise": noise(8, protocol.DefaultBlockSize),
		"text":  bytes.Repeat([]byte("a squared building stone. "), protocol.DefaultBlockSize/26),
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(plain)))
			frame := make([]byte, 0, MaxEncoded(len(plain)))
			for b.Loop() {
				codec.Encode(frame, plain)
			}
		})
	}
}

// FuzzUnwrap: if unwrap accepts a frame, it returns the same bytes as the decoder.
func FuzzUnwrap(f *testing.F) {
	codec, err := NewCodec()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(codec.Encode(nil, noise(1, 300)))
	f.Add(codec.Encode(nil, make([]byte, 300)))
	f.Fuzz(func(t *testing.T, frame []byte) {
		want, wantErr := codec.Decode(make([]byte, 0, 1<<20), frame)
		if got, ok := unwrap(bytes.Clone(frame)); ok && wantErr == nil && !bytes.Equal(got, want) {
			t.Errorf("%d bytes, where the decoder gives %d", len(got), len(want))
		}
	})
}

func BenchmarkCodec(b *testing.B) {
	codec, err := NewCodec()
	if err != nil {
		b.Fatal(err)
	}
	text := bytes.Repeat([]byte("a squared building stone. "), protocol.DefaultBlockSize/26)
	for name, plain := range map[string][]byte{"noise": noise(1, protocol.DefaultBlockSize), "text": text} {
		b.Run("encode/"+name, func(b *testing.B) {
			dst := make([]byte, 0, MaxEncoded(len(plain)))
			b.SetBytes(int64(len(plain)))
			for b.Loop() {
				dst = codec.Encode(dst[:0], plain)
			}
		})
		b.Run("decode/"+name, func(b *testing.B) {
			frame, dst := codec.Encode(nil, plain), make([]byte, 0, len(plain))
			b.SetBytes(int64(len(plain)))
			for b.Loop() {
				if _, err := codec.Decode(dst, frame); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	b.Run("unwrap/noise", func(b *testing.B) {
		frame := codec.Encode(nil, noise(1, protocol.DefaultBlockSize))
		work := make([]byte, len(frame))
		b.SetBytes(int64(len(frame)))
		for b.Loop() {
			copy(work, frame)
			if _, ok := unwrap(work); !ok {
				b.Fatal("not raw")
			}
		}
	})
}
