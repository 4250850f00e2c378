package storetest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// Bed is a test fixture: a store under test and its disks.
type Bed struct {
	t     testing.TB
	make  Maker
	keys  atrest.Keys
	Disks []store.Dir
	*store.Store
}

// Cluster and Node are what a Bed registers its store with.
var (
	Cluster = protocol.ID{0xc1}
	Node    = protocol.NodeID(7)
)

func newBed(t testing.TB, make Maker, keys atrest.Keys) *Bed {
	b := &Bed{t: t, make: make, keys: keys}
	b.addDisk(0)
	return b
}

func (b *Bed) addDisk(capacity uint64) {
	fs, path := b.make(b.t)
	b.Disks = append(b.Disks, store.Dir{Path: path, FS: fs, Capacity: capacity})
}

// open opens the store without registering it.
func (b *Bed) open() *store.Store {
	b.t.Helper()
	s, err := store.Open(store.Config{Dirs: b.Disks, Keys: b.keys})
	if err != nil {
		b.t.Fatalf("open: %v", err)
	}
	b.t.Cleanup(func() {
		if err := s.Close(); err != nil {
			b.t.Errorf("close: %v", err)
		}
	})
	return s
}

// start closes the store that is open, opens it again and registers it.
func (b *Bed) start() {
	b.t.Helper()
	b.stop()
	b.Store = b.open()
	b.register(b.Store)
}

func (b *Bed) register(s *store.Store) {
	b.t.Helper()
	numbers := make([]uint32, len(b.Disks))
	for i := range numbers {
		numbers[i] = uint32(10 + i)
	}
	if err := s.SetRegistration(Cluster, Node, 1, numbers); err != nil {
		b.t.Fatalf("adopt: %v", err)
	}
}

func (b *Bed) stop() {
	b.t.Helper()
	if b.Store != nil {
		if err := b.Close(); err != nil {
			b.t.Fatalf("close: %v", err)
		}
	}
}

// put stores the bytes in plain with the given version counter, and checks that the acknowledgement has version want.
func (b *Bed) put(plain []byte, counter, want uint64) protocol.Hash {
	b.t.Helper()
	h := protocol.HashOf(plain)
	c, err := b.Put(b.t.Context(), store.PutRequest{Hash: h, Version: version(counter), Body: plain, PlainSize: -1})
	if err != nil {
		b.t.Fatalf("put: %v", err)
	}
	if c.Version != version(want) || c.Hash != h || c.Node != Node || int(c.PlainSize) != len(plain) {
		b.t.Fatalf("put at %d answers %+v, want version %d", counter, c, want)
	}
	return h
}

// wantPlain checks that block h has the uncompressed content plain and the version want.
func (b *Bed) wantPlain(h protocol.Hash, plain []byte, want uint64) {
	b.t.Helper()
	blk, err := b.Get(b.t.Context(), h)
	if err != nil {
		b.t.Fatalf("get: %v", err)
	}
	defer blk.Close()
	got, err := blk.AppendPlain([]byte("head"))
	if err != nil || !bytes.Equal(got, append([]byte("head"), plain...)) {
		b.t.Fatalf("plain: %d bytes, %v", len(got), err)
	}
	if blk.Info.Version != version(want) {
		b.t.Fatalf("version %s, want %d", blk.Info.Version, want)
	}
}

// wantKind checks that err has this kind; 0 means no error.
func (b *Bed) wantKind(kind protocol.Kind, err error) {
	b.t.Helper()
	if protocol.KindOf(err) != kind {
		b.t.Fatalf("error %v, want kind %s", err, kind)
	}
}

// wantNoTmpFiles checks that no disk has a temporary file.
func (b *Bed) wantNoTmpFiles() {
	b.t.Helper()
	for _, d := range b.Disks {
		entries, err := d.FS.ReadDir("tmp")
		if err != nil || len(entries) > 0 {
			b.t.Fatalf("tmp holds %v, %v", entries, err)
		}
	}
}

// wantEmpty checks that the store has no blocks.
func (b *Bed) wantEmpty() {
	b.t.Helper()
	items, _, _, err := b.List(b.t.Context(), protocol.Hash{}, 10)
	if err != nil || len(items) > 0 {
		b.t.Fatalf("list: %v, %v", items, err)
	}
	for _, d := range b.Store.Disks() {
		if d.Blocks != 0 || d.Used != 0 {
			b.t.Fatalf("disk counts %d blocks of %d bytes", d.Blocks, d.Used)
		}
	}
	b.wantNoTmpFiles()
}

// blockPath returns the path of h's file on the first disk.
func (b *Bed) blockPath(h protocol.Hash) string {
	folder := b.Disk(0).Key.Names().Folder(binary.BigEndian.Uint16(h[:]))
	return fmt.Sprintf("data/%02x/%02x/%s", folder>>8, folder&0xff, b.fileName(h))
}

func (b *Bed) fileName(h protocol.Hash) string { return b.Disk(0).Key.Names().Encrypt(h).String() }

// editFile changes a file's bytes without the store's knowledge.
func (b *Bed) editFile(disk int, file string, change func([]byte) []byte) {
	b.t.Helper()
	fs := b.Disks[disk].FS
	content, err := durable.ReadFile(fs, file, 1<<30)
	if err == nil {
		err = fs.Remove(file)
	}
	if err == nil {
		err = durable.WriteFile(fs, file, change(content))
	}
	if err != nil {
		b.t.Fatalf("edit %s: %v", file, err)
	}
}

func version(counter uint64) protocol.Version {
	return protocol.Version{Generation: 1, Counter: counter}
}

// Random returns size incompressible bytes that depend only on seed.
func Random(seed uint64, size int) []byte {
	var key [32]byte
	key[0], key[1], key[2] = byte(seed), byte(seed>>8), byte(seed>>16)
	b := make([]byte, size)
	// ChaCha8 never fails to read.
	_, _ = rand.NewChaCha8(key).Read(b)
	return b
}

// Text returns size compressible bytes whose beginning depends on seed.
func Text(seed uint64, size int) []byte {
	line := append(Random(seed, 8), "an ashlar is a squared building stone; "...)
	return bytes.Repeat(line, size/len(line)+1)[:size]
}

// Zstd compresses plain as a client would.
func Zstd(t testing.TB, plain []byte, opts ...zstd.EOption) []byte {
	t.Helper()
	enc, err := zstd.NewWriter(nil, append([]zstd.EOption{zstd.WithEncoderConcurrency(1), zstd.WithZeroFrames(true)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	return enc.EncodeAll(plain, nil)
}
