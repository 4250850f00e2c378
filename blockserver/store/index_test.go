package store_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

var (
	sdkEncoder, _ = blockzstd.NewEncoder()
	sdkDecoder, _ = zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true))
)

// sdkPut returns the request with which the SDK stores a block.
func sdkPut(plain []byte, counter uint64) store.PutRequest {
	frames := sdkEncoder.Encode(nil, plain, blockzstd.Fast)
	return store.PutRequest{Hash: protocol.HashOf(plain), Version: version(counter), Body: frames, Zstd: true, PlainSize: len(plain)}
}

// readRange fails the test if wrong bytes pass the verification.
func readRange(t *testing.T, b *store.Block, plain []byte, from, to int) error {
	r := blockindex.Cover(from, to, len(plain))
	body, err := b.ReadRange(r, func(size int) ([]byte, error) { return make([]byte, size), nil })
	if err != nil {
		return err
	}
	decompress := func(dst, frames []byte) ([]byte, error) { return sdkDecoder.DecodeAll(frames, dst) }
	got, err := blockindex.Decode(make([]byte, len(plain)), body, b.Info.Hash, len(plain), r, decompress)
	if err == nil && !bytes.Equal(got, plain[r.From:r.To]) {
		t.Fatalf("range %s has wrong bytes", r)
	}
	return err
}

// Files of both formats survive a power cut and a rotation of the root key, and keep their frames.
func TestMixedFileFormats(t *testing.T) {
	tier.Need(t, tier.CI)
	onBothKindsOfDisk(t, func(t *testing.T, keys atrest.Keys) {
		disk := crashfs.New(crashfs.Config{})
		s := openWith(t, keys, disk)
		wantMarker := func(format int) {
			if keys.Root != nil {
				format++
			}
			if got := readAllFiles(t, disk, "data")["data/ashlar-disk.json"]; !strings.Contains(got, fmt.Sprintf(`"format": %d`, format)) {
				t.Fatalf("want format %d in %s", format, got)
			}
		}
		blocks := []struct {
			plain             []byte
			level             uint32
			oneFrame, indexed bool
			put               store.PutRequest
		}{
			{plain: storetest.Random(1, 300_000), level: 4},
			{plain: storetest.Text(2, 300_000), level: 4},
			{plain: storetest.Text(3, 300_000), level: 5, oneFrame: true},
			{plain: storetest.Random(4, blockindex.MinBlockSize-1), level: 5},
			{plain: storetest.Text(5, blockindex.MinBlockSize), level: 5, indexed: true},
			{plain: storetest.Text(6, protocol.MaxBlockSize), level: 5, indexed: true},
			{plain: storetest.Random(7, protocol.MaxBlockSize), level: 5, indexed: true},
			{plain: slices.Concat(storetest.Random(8, 300_000), storetest.Text(8, 300_000)), level: 5, indexed: true},
		}
		for i := range blocks {
			b := &blocks[i]
			if b.put = sdkPut(b.plain, 1); b.oneFrame {
				b.put.Body = storetest.Zstd(t, b.plain)
			}
			s.SetFeatureLevel(b.level)
			_, err := s.Put(t.Context(), b.put)
			if noError(t, err); !b.indexed {
				wantMarker(2)
			}
		}
		if disk = disk.Crash(1); keys.Root != nil {
			keys.OldRoot, keys.Root = keys.Root, atrest.NewRootKey()
		}
		s = openWith(t, keys, disk)
		wantMarker(4)
		var used int64
		for i, b := range blocks {
			size, err := s.Scrub(t.Context(), 0, b.put.Hash, new([]byte))
			noError(t, err)
			used += size
			block, err := s.Get(t.Context(), b.put.Hash)
			noError(t, err)
			if frames, err := block.AppendStored(nil); err != nil || !bytes.Equal(frames, b.put.Body) || block.HasIndex() != b.indexed {
				t.Fatalf("block %d: %d bytes of frames, index %t: %v", i, len(frames), block.HasIndex(), err)
			}
			if n := len(b.plain); b.indexed {
				noError(t, readRange(t, block, b.plain, 0, 1), readRange(t, block, b.plain, n/3, n/2), readRange(t, block, b.plain, n-1, n))
			}
			noError(t, block.Close())
		}
		if got := s.Disk(0).Used; got != uint64(used) {
			t.Errorf("the disk counts %d bytes; its files have %d", got, used)
		}
	})
}

// It flips a bit in each byte of the header, the index and the first frame header, and in samples of the rest.
func TestFlippedBitInAnIndexedFile(t *testing.T) {
	tier.Need(t, tier.CI)
	onBothKindsOfDisk(t, func(t *testing.T, keys atrest.Keys) {
		disk := crashfs.New(crashfs.Config{})
		s := openWith(t, keys, disk)
		s.SetFeatureLevel(5)
		offset := chance.New(t).IntN(3)
		for _, plain := range [][]byte{storetest.Text(1, 140_000), storetest.Random(2, 140_000)} {
			put, names := sdkPut(plain, 1), s.Disk(0).Key.Names()
			folder := names.Folder(binary.BigEndian.Uint16(put.Hash[:]))
			name := fmt.Sprintf("data/%02x/%02x/%s", folder>>8, folder&0xff, names.Encrypt(put.Hash))
			for at, size := 0, 1; at < size; at++ {
				if isEmptySlot := at >= 32 && at < 48; isEmptySlot || at > 600 && at%4001 != 0 && at < size-20 {
					continue
				}
				if !isThorough() && at > 0 && at%3 != offset {
					continue
				}
				_, err := s.Put(t.Context(), put)
				noError(t, err)
				block, err := s.Get(t.Context(), put.Hash)
				noError(t, err)
				content, err := durable.ReadFile(disk, name, 1<<20)
				noError(t, err)
				size = len(content)
				file, err := disk.OpenUpdate(name)
				noError(t, err)
				_, err = file.WriteAt([]byte{content[at] ^ 1<<(at%8)}, int64(at))
				noError(t, err, file.Sync(), file.Close())

				_ = readRange(t, block, plain, len(plain)-1, len(plain))
				if err := readRange(t, block, plain, 0, len(plain)); err == nil && at > 600 {
					t.Fatalf("byte %d: the read has not seen the damage", at)
				}
				noError(t, block.Close())
				_, err = s.Scrub(t.Context(), 0, put.Hash, new([]byte))
				if inIndex := at - blockfile.HeaderSize; keys.Root == nil && inIndex >= 0 && inIndex < blockindex.Size(len(plain)) {
					if after, _ := durable.ReadFile(disk, name, 1<<20); err != nil || !bytes.Equal(after, content) {
						t.Fatalf("byte %d: the scrub has not restored the index: %v", at, err)
					}
				} else if protocol.KindOf(err) != protocol.Quarantined {
					t.Fatalf("byte %d of %d: the scrub returns %v", at, size, err)
				}
			}
		}
	})
}

func TestWrongPageHashesAreRefused(t *testing.T) {
	put := sdkPut(storetest.Random(1, 200_000), 1)
	put.Verified = true
	_, put.PageHashes = blockindex.Sum(storetest.Random(2, 200_000))
	if _, err := openWith(t, atrest.Keys{}, crashfs.New(crashfs.Config{})).Put(t.Context(), put); protocol.KindOf(err) != protocol.HashMismatch {
		t.Error(err)
	}
}
