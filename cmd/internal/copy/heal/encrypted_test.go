//go:build scenarios

package heal

import (
	"bytes"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// encryptedDiskWith returns the folder of an encrypted disk with copies of these blocks, and its recovery key. The
// first block is in quarantine.
func (b *bed) encryptedDiskWith(hashes ...protocol.Hash) (string, atrest.Keys) {
	b.t.Helper()
	folder := b.t.TempDir()
	recovery, err := ecdh.X25519().GenerateKey(rand.Reader)
	must(b.t, err)
	s, err := store.Open(store.Config{Dirs: []store.Dir{{Path: folder}}, Keys: atrest.Keys{Root: atrest.NewRootKey()}})
	must(b.t, err)
	must(b.t, s.SetRegistration(protocol.ID{1}, 1, 1, []uint32{0}))
	s.SetFeatureLevel(featurelevel.Floor)
	for _, h := range hashes {
		plain, err := b.c.GetBlock(b.t.Context(), h)
		must(b.t, err)
		_, err = s.Put(b.t.Context(), store.PutRequest{
			Hash: h, Version: protocol.Version{Generation: 1, Counter: 1}, Body: b.c.CompressBlock(plain), Zstd: true, PlainSize: -1,
		})
		must(b.t, err)
	}
	must(b.t, errors.Join(s.Quarantine(hashes[0]), s.SetRecoveryKey(b.t.Context(), recovery.PublicKey().Bytes()), s.Close()))
	return folder, atrest.Keys{Recovery: recovery}
}

func TestAnEncryptedDiskMendsObjects(t *testing.T) {
	t.Parallel()
	b := newBed(t, 1)
	content := b.newContent(3 * blockSize)
	b.put("docs", "x", content)
	hashes := b.hashesOf("docs", "x")
	folder, keys := b.encryptedDiskWith(hashes...)
	data := filepath.Join(folder, "data")
	b.lose(hashes...)
	if _, err := Run(t.Context(), Config{Cluster: b.c, Disks: []string{folder}}); !errors.Is(err, atrest.ErrLocked) {
		t.Fatalf("without a key: %v", err)
	}

	// The journal has all three blocks. Without it, the files and the quarantine do.
	d, err := (&healer{Config: Config{Keys: keys}}).openDisk(folder)
	must(t, err)
	journal, err := os.ReadFile(filepath.Join(data, "ashlar-journal-0"))
	must(t, err)
	if len(store.ListJournaled(journal)) > 0 && len(d.elsewhere[hashes[1]]) != 1 {
		t.Errorf("outside of the files: %v", d.elsewhere)
	}
	must(t, errors.Join(os.RemoveAll(filepath.Join(data, "ashlar-journal-0")), os.RemoveAll(filepath.Join(data, "ashlar-journal-1"))))
	file, err := os.ReadFile(d.pathOf(hashes[1]))
	must(t, err)
	clear(file[:60])
	writeFile(t, d.pathOf(hashes[1]), file)

	before := describeTree(t, folder)
	b.healAll(Config{Disks: []string{folder}, Keys: keys}, map[string]uint64{"disk": 3})
	b.expectContent("docs", "x", content)
	var printed bytes.Buffer
	if err := Cat(t.Context(), &printed, []string{folder}, keys, hashes); err != nil || !bytes.Equal(printed.Bytes(), content) {
		t.Errorf("cat printed %d bytes, %v", printed.Len(), err)
	}
	if !maps.Equal(before, describeTree(t, folder)) {
		t.Error("the disk was changed")
	}

	rot(t, d.pathOf(hashes[2]))
	if err := Cat(t.Context(), io.Discard, []string{folder}, keys, hashes); protocol.KindOf(err) != protocol.NotFound {
		t.Errorf("cat of a damaged block: %v", err)
	}
	must(t, errors.Join(os.Remove(filepath.Join(data, atrest.KeyFile)), os.Remove(filepath.Join(data, atrest.KeyFileCopy))))
	if err := Cat(t.Context(), io.Discard, []string{folder}, keys, hashes); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("without the key files: %v", err)
	}
}

func TestUnreadableKeyFileStopsOnlyAnEncryptedDisk(t *testing.T) {
	t.Parallel()
	for marker, want := range map[string]protocol.Kind{"": 0, `{"format": 2}`: 0, `{"format": 3, "key": "01"}`: protocol.Disk} {
		folder := t.TempDir()
		writeFile(t, filepath.Join(folder, "data", "ashlar-disk.json"), []byte(marker))
		must(t, os.Mkdir(filepath.Join(folder, "data", atrest.KeyFile), 0o700)) // Every read of it fails.
		if _, err := (&healer{}).openDisk(folder); protocol.KindOf(err) != want {
			t.Errorf("with the marker %q: %v", marker, err)
		}
	}
}

func TestParityOnAnEncryptedDisk(t *testing.T) {
	tier.Need(t, tier.Full)
	coded, b := newBed(t, 5), newBed(t, 1)
	content := b.newContent(3 * blockSize)
	pieces := coded.putStripe(content)
	b.put("docs", "x", content)
	b.lose(pieces[0], pieces[2])
	folder, keys := coded.encryptedDiskWith(pieces[3], pieces[4])
	b.healAll(Config{Disks: []string{folder}, Keys: keys}, map[string]uint64{"stripes": 2})
	b.expectContent("docs", "x", content)
}

// TestEncryptedNodesLeaveNothingToHeal: the scrub finds a flipped byte in a piece of a stripe, and the cluster
// computes the piece again, from files under other keys.
func TestEncryptedNodesLeaveNothingToHeal(t *testing.T) {
	tier.Need(t, tier.Full)
	a, keys := trusttest.New(t), atrest.Keys{Root: atrest.NewRootKey()}
	b := newBed(t, 5, func(cfg *embedded.Config) {
		cfg.MetaTLS, cfg.BlockTLS, cfg.Keys = a.Issue(trust.Meta), a.Issue(trust.Block), keys
	})
	operator := a.Issue(trust.Admin)
	b.c = b.Open(client.Config{TLS: operator})
	content := b.newContent(3 * blockSize)
	pieces := b.putStripe(content)
	b.awaitDeletes(pieces)
	node := 0
	for b.NodeOf(node) != b.stat(pieces[0]).Copies[0].Node {
		node++
	}
	d, err := (&healer{Config: Config{Keys: keys}}).openDisk(b.BlockDir(node))
	must(t, err)
	rot(t, d.pathOf(pieces[0]))

	caller := rpc.NewClient(rpc.ClientConfig{Trust: trusttest.Open(t, operator), Servers: trust.Block})
	defer caller.Close()
	must(t, caller.Call(t.Context(), b.BlockEndpoints()[node], protocol.PathScrub, &pb.ScrubRequest{Action: pb.ScrubRequest_START}, &pb.ScrubAnswer{}))
	h := &healer{}
	wait.Until(t, "the file is replaced, and the bad one is gone", func() bool {
		quarantined, err := os.ReadDir(filepath.Join(b.BlockDir(node), "quarantine"))
		return len(h.readFrames(d, pieces[0], wholeFile(d.pathOf(pieces[0])))) > 0 && err == nil && len(quarantined) == 0
	})
	if r := b.heal(Config{}); r.Err() != nil || r.MendedBlocks > 0 {
		t.Errorf("%+v", r)
	}
	must(t, b.KillBlockserver((node+1)%5))
	must(t, b.KillBlockserver((node+2)%5))
	b.expectContent("coded", "x", content)
}

func TestIndexedFilesMendObjects(t *testing.T) {
	t.Parallel()
	const size = 300_000
	b := newBed(t, 1)
	content := append(b.newContent(2*size), hex.Dump(b.newContent(size))[:2*size]...)
	b.put("docs", "x", content, client.WithBlockSize(size))
	hashes := b.hashesOf("docs", "x")
	plain := b.diskWith(hashes[0], hashes[2])
	encrypted, keys := b.encryptedDiskWith(hashes[1], hashes[3])
	b.lose(hashes...)
	b.healAll(Config{Disks: []string{plain, encrypted}, Keys: keys}, map[string]uint64{"disk": 4})
	b.expectContent("docs", "x", content)
}
