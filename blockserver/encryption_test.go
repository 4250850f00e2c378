package blockserver

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/rand"
	"encoding/pem"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func withRootKey(cfg *Config) { cfg.Keys.Root = atrest.NewRootKey() }

// TestEncryptedBlockIsSentAsFrames: the kernel must not send an encrypted file.
func TestEncryptedBlockIsSentAsFrames(t *testing.T) {
	t.Parallel()
	n := startReady(t, withRootKey)
	plain := storetest.Random(1, 2*sendFileFrom)
	frames := storetest.Zstd(t, plain)
	if a := n.do(http.MethodPut, pathOf(plain), frames, "Content-Encoding", "zstd"); a.StatusCode != http.StatusCreated {
		t.Fatalf("PUT: %d %s", a.StatusCode, a.body)
	}
	if a := n.do(http.MethodGet, pathOf(plain), nil, "Accept-Encoding", "zstd", protocol.HeaderCluster, n.store.Cluster().String()); !bytes.Equal(a.body, frames) {
		t.Errorf("GET: %d, %d bytes that are not the %d stored", a.StatusCode, len(a.body), len(frames))
	}
}

func TestNodeAnnouncesItsWeakestDisk(t *testing.T) {
	t.Parallel()
	meta := newRegistrar(t)
	cfg := configFor(t, meta.addr)
	expect := func(node pb.EncryptionState, disks ...pb.EncryptionState) {
		t.Helper()
		n := startNode(t, cfg)
		defer n.stop()
		n.waitReady()
		if asked := meta.registerRequests(); asked[len(asked)-1].GetEncryption() != node {
			t.Errorf("registered as %s, want %s", asked[len(asked)-1].GetEncryption(), node)
		}
		for i, want := range disks {
			if got := n.Status().GetDisks()[i].GetEncryption().GetState(); got != want {
				t.Errorf("disk %d is %s, want %s", i, got, want)
			}
		}
	}
	const plain, encrypted, declared = pb.EncryptionState_ENCRYPTION_STATE_PLAIN, pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED, pb.EncryptionState_ENCRYPTION_STATE_DECLARED
	expect(plain, plain)
	withRootKey(&cfg)
	if _, err := Start(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "would not be encrypted") {
		t.Fatalf("with a root key and only a plain disk: %v", err)
	}
	cfg.Data = append([]store.Dir{{Path: t.TempDir()}}, cfg.Data...)
	expect(plain, encrypted, plain)
	cfg.DisksAreEncrypted = true
	expect(declared, encrypted, declared)
	cfg.Data, cfg.DisksAreEncrypted = cfg.Data[:1], false
	expect(encrypted, encrypted)

	cfg.Insecure = true
	if _, err := Start(t.Context(), cfg); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("with --insecure: %v", err)
	}
}

func TestPlainNodeStopsWhenEncryptionIsRequired(t *testing.T) {
	t.Parallel()
	meta := newRegistrar(t)
	meta.setResponse(func(*pb.RegisterRequest) (*pb.RegisterAnswer, error) {
		return nil, protocol.Errorf(protocol.PreconditionFailed, "encryption is required")
	})
	cfg := configFor(t, meta.addr)
	if err := startNode(t, cfg).Wait(); protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), cfg.Data[0].Path) {
		t.Errorf("the node stops with %v", err)
	}
}

func TestRecoverySlotFollowsTheCluster(t *testing.T) {
	t.Parallel()
	a := trusttest.New(t)
	meta := newTLSRegistrar(t, trusttest.Open(t, a.Issue(trust.Meta)))
	first, _ := ecdh.X25519().GenerateKey(rand.Reader)
	second, _ := ecdh.X25519().GenerateKey(rand.Reader)
	meta.setResponse(func(q *pb.RegisterRequest) (*pb.RegisterAnswer, error) {
		admitted, err := meta.admit(q)
		admitted.RecoveryPublicKey = first.PublicKey().Bytes()
		return admitted, err
	})
	cfg := configFor(t, meta.addr)
	cfg.keysEvery, cfg.TLS = 10*time.Millisecond, a.Issue(trust.Block)
	withRootKey(&cfg)
	n := startNode(t, cfg)
	isFor := func(key *ecdh.PrivateKey) bool {
		return n.Status().GetDisks()[0].GetEncryption().GetRecoveryKey() == atrest.RecoveryKeyName(key.PublicKey().Bytes())
	}
	if n.waitReady(); !isFor(first) {
		t.Error("the node is ready without its recovery slot")
	}
	meta.giveKeys(&pb.NodeKeysAnswer{RecoveryPublicKey: second.PublicKey().Bytes()})
	wait.Until(t, "the slot is renewed", func() bool { return isFor(second) })
	for key, opens := range map[*ecdh.PrivateKey]bool{first: false, second: true} {
		if _, err := atrest.OpenFolder(atrest.Dir(filepath.Join(cfg.Data[0].Path, "data")), atrest.Keys{Recovery: key}); (err == nil) != opens {
			t.Errorf("should open: %v; %v", opens, err)
		}
	}
}

// TestEachDiskSealsTheCertificateKey: the node starts from the sealed key alone.
func TestEachDiskSealsTheCertificateKey(t *testing.T) {
	t.Parallel()
	a := trusttest.New(t)
	meta := newTLSRegistrar(t, trusttest.Open(t, a.Issue(trust.Meta)))
	cfg := configFor(t)
	cfg.Join = []string{meta.addr}
	formatDisks(t, cfg)
	plainFile := filepath.Join(cfg.Data[0].Path, join.FileName)
	saveCertificate(t, plainFile, a, meta.addr)
	withRootKey(&cfg)
	cfg.Data = append(cfg.Data, store.Dir{Path: t.TempDir()})
	n := startNode(t, cfg)
	n.waitReady()

	text, err := os.ReadFile(plainFile)
	if err != nil {
		t.Fatal(err)
	}
	var chain []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			chain = append(chain, pem.EncodeToMemory(block)...)
		}
	}
	renewed := join.NewFile(chain, n.cfg.trust.Key().(*ecdsa.PrivateKey))
	renewed.Servers.Client, renewed.EncryptionRequired = []string{meta.addr}, true
	if err := n.saveCertificate(renewed); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("saved on a plain disk, although encryption is required: %v", err)
	}
	renewed.EncryptionRequired = false
	if err := n.saveCertificate(renewed); err != nil {
		t.Fatal(err)
	}
	n.stop()
	if sealed, err := os.ReadFile(filepath.Join(cfg.Data[1].Path, join.FileName)); err != nil || bytes.Contains(sealed, []byte("BEGIN PRIVATE KEY")) {
		t.Fatalf("the encrypted disk has a plain key, or %v", err)
	}
	cfg.Data = cfg.Data[1:]
	startNode(t, cfg).waitReady()
}

func TestMissingDiskKeepsTheOldRootKey(t *testing.T) {
	t.Parallel()
	cfg := configFor(t, newRegistrar(t).addr)
	withRootKey(&cfg)
	both := append(cfg.Data, store.Dir{Path: t.TempDir()})
	start := func(data []store.Dir, want string) {
		t.Helper()
		var log bytes.Buffer // The handler has a lock.
		cfg.Data, cfg.Logger = data, slog.New(slog.NewTextHandler(&log, nil))
		startNode(t, cfg).stop()
		if got := regexp.MustCompile("keep the old root key|rotation is complete").FindAllString(log.String(), -1); strings.Join(got, ", ") != want {
			t.Errorf("with %d disks, the log has %q, not %q", len(data), got, want)
		}
	}
	start(both, "")
	cfg.Keys.OldRoot = cfg.Keys.Root
	start(both, "keep the old root key")
	withRootKey(&cfg)
	start(both[:1], "keep the old root key")
	start(both, "rotation is complete")
	cfg.Keys.OldRoot = nil
	start(both, "")
}
