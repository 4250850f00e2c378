package blockfile_test

import (
	"bytes"
	"encoding/hex"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// goldenPlain is the block in testdata/indexed.
var (
	goldenPlain              = bytes.Repeat([]byte("a squared building stone. "), 6000)
	goldenHash, goldenHashes = blockindex.Sum(goldenPlain)
)

func readGolden(t testing.TB) []byte {
	file, err := os.ReadFile("testdata/indexed")
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func indexedFile(key *atrest.Key, frames []byte) []byte {
	head := blockfile.NewHeader(version(5), uint32(len(goldenPlain)), uint32(len(frames)), protocol.ID{1})
	head.Indexed, head.Encrypted = true, key != nil
	header, index := head.Encode(), blockfile.NewIndex(frames, len(goldenPlain), goldenHashes)
	if key != nil {
		return blockfile.SealBody(key, goldenHash, index, frames, header[:])
	}
	return slices.Concat(header[:], index, frames)
}

func checkFile(codec *blockfile.Codec, file []byte) error {
	head, err := blockfile.ParseHeader(file)
	if err != nil {
		return err
	}
	index, frames, err := blockfile.OpenBody(nil, goldenHash, head, file)
	if err != nil {
		return err
	}
	return codec.CheckBody(goldenHash, index, frames, head.PlainSize)
}

func TestGoldenIndexedFile(t *testing.T) {
	file := readGolden(t)
	if err := checkFile(newCodec(t), file); err != nil {
		t.Error(err)
	}
	if got := indexedFile(nil, blockfile.RecoverFrames(nil, goldenHash, file)); !bytes.Equal(got, file) {
		t.Errorf("the file is\n%x, want\n%x", got, file)
	}
	raw := blockzstd.AppendRaw(nil, goldenPlain)
	index := blockfile.NewIndex(raw, len(goldenPlain), goldenHashes)
	if got := hex.EncodeToString(bytes.Replace(index, goldenHashes, nil, 1)); got != "5b2a4d1850010000000000012e7e80750002000d00026170" {
		t.Errorf("without its hashes, the index of a raw frame is %s", got)
	}
	if got := indexedFile(atrest.NewKey(), raw)[:16]; string(got) != "ASHXD\x00\x00\x00ASHB\x00\x03\x00\x00" {
		t.Errorf("an encrypted file begins with %q", got)
	}
}

func TestZstdReadsAnIndexedFile(t *testing.T) {
	tier.NeedProgram(t, "zstd")
	if got, err := exec.CommandContext(t.Context(), "zstd", "-dc", "testdata/indexed").Output(); err != nil || !bytes.Equal(got, goldenPlain) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

func TestEveryFlippedBitIsCorrupt(t *testing.T) {
	file, codec := readGolden(t), newCodec(t)
	for bit := blockfile.HeaderSize * 8; bit < len(file)*8; bit++ {
		file[bit/8] ^= 1 << (bit % 8)
		if err := checkFile(codec, file); protocol.KindOf(err) != protocol.Corrupt {
			t.Errorf("bit %d: %v", bit, err)
		}
		file[bit/8] ^= 1 << (bit % 8)
	}
}

func TestFramesAreRecoveredWithoutHeaderAndIndex(t *testing.T) {
	frames := blockzstd.AppendRaw(nil, goldenPlain)
	for key, damaged := range map[*atrest.Key]int{nil: blockfile.HeaderSize + 100, atrest.NewKey(): blockfile.HeaderSize} {
		file := indexedFile(key, frames)
		copy(file[:damaged], bytes.Repeat(frames[:4], damaged))
		if got := blockfile.RecoverFrames(key, goldenHash, file); !bytes.Equal(got, frames) {
			t.Errorf("encrypted %t: %d bytes, want %d", key != nil, len(got), len(frames))
		}
	}
}

// FuzzIndexedFile: the scrub must accept every index that a node derives.
func FuzzIndexedFile(f *testing.F) {
	f.Add(readGolden(f))
	codec := newCodec(f)
	f.Fuzz(func(t *testing.T, file []byte) {
		_ = checkFile(codec, file)
		frames := blockfile.RecoverFrames(nil, goldenHash, file)
		index := blockfile.NewIndex(frames, len(goldenPlain), goldenHashes)
		if _, err := codec.Verify(goldenHash, frames, -1); err != nil || index == nil {
			return
		}
		if _, err := blockindex.Parse(index, len(goldenPlain)); err != nil {
			t.Fatal(err)
		}
		if err := checkFile(codec, indexedFile(nil, frames)); err != nil {
			t.Fatal(err)
		}
	})
}
