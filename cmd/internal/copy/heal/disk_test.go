//go:build scenarios

package heal

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestDisksThatWereGivenUpMendObjects(t *testing.T) {
	t.Parallel()
	b := newBed(t, 5)
	b.createBucket("one", client.BucketChange{Redundancy: new(1)})
	content := b.newContent(32 * 100 << 10)
	b.put("one", "x", content, client.WithBlockSize(100<<10))
	var lost uint64
	for _, h := range b.hashesOf("one", "x") {
		if b.filesOf(h); b.stat(h).Copies[0].Node == b.NodeOf(0) || b.stat(h).Copies[0].Node == b.NodeOf(1) {
			lost++
		}
	}
	b.giveUp(0)
	b.giveUp(1)
	// The second is as `ashlar server` has it.
	server := t.TempDir()
	must(t, os.Rename(b.BlockDir(1), filepath.Join(server, "blocks")))
	before := describeTree(t, b.BlockDir(0))
	b.healAll(Config{Disks: []string{b.BlockDir(0), server}, Quick: true}, map[string]uint64{"disk": lost})
	b.expectContent("one", "x", content)
	if !maps.Equal(before, describeTree(t, b.BlockDir(0))) {
		t.Error("the disk was changed")
	}
}

func TestADiskHasBlocksOutsideItsFiles(t *testing.T) {
	t.Parallel()
	b := newBed(t, 1)
	content := b.newContent(3 * blockSize)
	b.put("docs", "x", content)
	hashes := b.hashesOf("docs", "x")
	disk := b.diskWith(hashes[0], hashes[1])
	must(t, os.Mkdir(filepath.Join(disk, "quarantine"), 0o700))
	must(t, os.Rename(blockPath(disk, hashes[0]), filepath.Join(disk, "quarantine", hashes[0].String()+"-1.5")))
	file, err := os.ReadFile(blockPath(disk, hashes[1]))
	must(t, err)
	clear(file[:20])
	writeFile(t, blockPath(disk, hashes[1]), file)
	writeFile(t, blockPath(disk, hashes[2]), file[:len(file)/2])
	b.lose(hashes...)
	if r := b.heal(Config{Disks: []string{disk}}); r.MendedBlocks != 2 || r.LostBlocks != 1 {
		t.Fatalf("%+v", r)
	}

	journal, err := os.ReadFile(filepath.Join(b.BlockDir(0), "data", "ashlar-journal-0"))
	must(t, err)
	if len(store.ListJournaled(journal)) == 0 {
		t.Skip("on this file system, the journal has no content")
	}
	writeFile(t, filepath.Join(disk, "data", "ashlar-journal-0"), journal)
	b.healAll(Config{Disks: []string{disk}}, map[string]uint64{"disk": 1})
	b.expectContent("docs", "x", content)
}

// putStripe stores an object whose three blocks are one sealed stripe of the code 3+2, and returns the pieces.
func (b *bed) putStripe(content []byte) (pieces []protocol.Hash) {
	b.t.Helper()
	b.createBucket("coded", client.BucketChange{Code: new(protocol.Code(3<<8 | 2))})
	b.put("coded", "x", content)
	b.setWork(&pb.WorkSetRequest{CodeAfterMs: new(uint64(1)), TranquilityPercent: new(uint32(0))})
	first := b.hashesOf("coded", "x")[0]
	wait.Until(b.t, "the stripe is sealed", func() bool {
		s := b.stat(first).Stripes
		if len(s) > 0 && s[0].Whole && s[0].State == "forming" {
			_ = b.c.Ask(b.t.Context(), protocol.PathWorkBackup, &pb.WorkBackupRequest{}, &pb.WorkBackupAnswer{}) // one may be running
		}
		return len(s) > 0 && s[0].State == "sealed"
	})
	for _, p := range b.stat(first).Stripes[0].Pieces {
		pieces = append(pieces, p.Hash)
		wait.Until(b.t, "the surplus copies are dropped", func() bool { return len(b.stat(p.Hash).Copies) == 1 })
	}
	return pieces
}

func TestAllSourcesTogetherDecodeAStripe(t *testing.T) {
	tier.Need(t, tier.Full)
	b, folder := newBed(t, 5), t.TempDir()
	content := b.newContent(3 * blockSize)
	pieces := b.putStripe(content)
	b.awaitDeletes(pieces)
	// The cluster keeps one parity block, the disk has the other, and a file has the first third.
	disk := b.diskWith(pieces[3])
	writeFile(t, filepath.Join(folder, "x"), content[:blockSize])
	b.lose(pieces[:4]...)
	if r := b.heal(Config{Disks: []string{disk}, DryRun: true}); r.MendedBlocks != 0 || r.LostBlocks != 3 {
		t.Fatalf("with two pieces: %+v", r)
	}
	cfg, from := Config{Disks: []string{disk}, Files: []string{folder}, DryRun: true}, map[string]uint64{"files": 1, "stripes": 2}
	b.healAll(cfg, from)
	cfg.DryRun = false
	b.healAll(cfg, from)
	b.expectStrength(3, pieces[:3]...)
	must(t, b.KillBlockserver(0))
	must(t, b.KillBlockserver(1))
	b.expectContent("coded", "x", content)
}

func TestAnObjectWithTheBytesOfParity(t *testing.T) {
	tier.Need(t, tier.Full)
	b, folder := newBed(t, 5), t.TempDir()
	content := b.newContent(3 * blockSize)
	pieces := b.putStripe(content)
	b.awaitDeletes(pieces)
	twin, err := b.c.GetBlock(t.Context(), pieces[3])
	must(t, err)
	b.put("docs", "twin", twin, client.WithBlockSize(2*blockSize))
	writeFile(t, filepath.Join(folder, "x"), content)
	writeFile(t, filepath.Join(folder, "twin"), twin)
	b.lose(pieces...)
	b.healAll(Config{Buckets: []string{"docs"}, Files: []string{folder}}, map[string]uint64{"files": 1})
	b.expectContent("docs", "twin", twin)
}

// The metadata counts a whole stripe whose files are gone. Unless it learns that first, it drops the new copies.
func TestAStripeThatVanishedUnnoticed(t *testing.T) {
	tier.Need(t, tier.Full)
	b, folder := newBed(t, 5), t.TempDir()
	content := b.newContent(3 * blockSize)
	pieces := b.putStripe(content)
	b.awaitDeletes(pieces)
	writeFile(t, filepath.Join(folder, "x"), content)
	b.lose(pieces...)
	b.healAll(Config{Files: []string{folder}}, map[string]uint64{"files": 3})
	must(t, b.KillBlockserver(2))
	must(t, b.KillBlockserver(3))
	b.expectContent("coded", "x", content)
}

// Stand-ins answer from the dropped copies, so the object can be read until the deletes continue.
func TestDroppedCopiesDoNotHideALostStripe(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newBed(t, 5)
	b.setWork(&pb.WorkSetRequest{Pause: 1 << state.ClassDelete})
	content := b.newContent(3 * blockSize)
	pieces := b.putStripe(content)
	for _, h := range pieces {
		b.removeCounted(h)
	}
	if r := b.heal(Config{}); r.Err() != nil {
		t.Fatalf("%+v", r)
	}
	for _, h := range pieces[:3] {
		s := b.stat(h)
		if len(s.Copies) == 0 {
			t.Fatalf("no copy is counted: %+v", s)
		}
		_, err := b.c.ReadFrames(t.Context(), h, s.Copies[0].Node)
		must(t, err)
	}
	b.setWork(&pb.WorkSetRequest{Resume: 1 << state.ClassDelete})
	b.awaitDeletes(pieces)
	b.expectContent("coded", "x", content)
}

func TestParityThatTheMetadataDoesNotKnow(t *testing.T) {
	tier.Need(t, tier.Full)
	coded, b := newBed(t, 5), newBed(t, 1)
	content := b.newContent(3 * blockSize)
	pieces := coded.putStripe(content)
	b.put("docs", "x", content)
	b.lose(pieces[0], pieces[2])
	// One piece is in quarantine, behind the empty file of an interrupted move.
	second := coded.diskWith(pieces[4])
	aside := filepath.Join(second, "quarantine", pieces[4].String())
	writeFile(t, aside+"-1.4", nil)
	must(t, os.Rename(blockPath(second, pieces[4]), aside+"-1.5"))
	b.healAll(Config{Disks: []string{coded.diskWith(pieces[3]), second}}, map[string]uint64{"stripes": 2})
	b.expectContent("docs", "x", content)
}

// The first disk has a copy of parity with a flipped bit in its description of the stripe.
func TestRottenParityHidesNoGoodParity(t *testing.T) {
	for _, goodCopy := range []string{"disk", "node"} {
		t.Run(goodCopy, func(t *testing.T) {
			b := newBed(t, 1)
			content := b.newContent(2 * blockSize)
			b.put("docs", "x", content)
			hashes := b.hashesOf("docs", "x")
			described, blocks, err := parity.Encode(1, 2<<8|2, hashes,
				[][]byte{blockzstd.AppendRaw(nil, content[:blockSize]), blockzstd.AppendRaw(nil, content[blockSize:])},
				parity.Options{RawForms: true})
			must(t, err)
			for i, block := range blocks {
				b.put("parity", strconv.Itoa(i), block, client.WithBlockSize(2*blockSize))
			}
			first, second := protocol.HashOf(blocks[0]), protocol.HashOf(blocks[1])
			disks := []string{b.diskWith(first), b.diskWith(second)}
			if goodCopy == "disk" {
				disks = append(disks, b.diskWith(first))
				must(t, os.Remove(b.filesOf(first)[0]))
			}
			file, err := os.ReadFile(blockPath(disks[0], first))
			must(t, err)
			file[bytes.Index(file, described.Data[0].Form[:])] ^= 1
			writeFile(t, blockPath(disks[0], first), file)
			b.lose(hashes...)
			b.heal(Config{Disks: disks})
			b.expectContent("docs", "x", content)
		})
	}
}

// The stripe of 2+3 has lost both data blocks, and a gateway has spoiled its first parity block.
func TestRightParityIsFoundAmongWrong(t *testing.T) {
	b := newBed(t, 1)
	content := b.newContent(2 * blockSize)
	b.put("docs", "x", content)
	hashes := b.hashesOf("docs", "x")
	_, blocks, err := parity.Encode(1, 2<<8|3, hashes,
		[][]byte{b.c.CompressBlock(content[:blockSize]), b.c.CompressBlock(content[blockSize:])}, parity.Options{})
	must(t, err)
	blocks[0][len(blocks[0])-1] ^= 1
	var parityHashes []protocol.Hash
	for i, block := range blocks {
		b.put("parity", strconv.Itoa(i), block, client.WithBlockSize(2*blockSize))
		parityHashes = append(parityHashes, protocol.HashOf(block))
	}
	b.lose(hashes...)
	b.healAll(Config{Disks: []string{b.diskWith(parityHashes...)}}, map[string]uint64{"stripes": 2})
	b.expectContent("docs", "x", content)
}
