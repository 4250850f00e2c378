package blockserver

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// The removal erases the key on the old disk. The metaserver of this test renews no certificate.
func TestTheOnlyDiskWithTheCertificateIsNotRemoved(t *testing.T) {
	t.Parallel()
	a := trusttest.New(t)
	meta := newTLSRegistrar(t, trusttest.Open(t, a.Issue(trust.Meta)))
	cfg := configFor(t)
	cfg.Join, cfg.Data = []string{meta.addr}, []store.Dir{{Path: t.TempDir()}, {Path: t.TempDir()}}
	formatDisks(t, cfg)
	onOld, onNew := filepath.Join(cfg.Data[0].Path, join.FileName), filepath.Join(cfg.Data[1].Path, join.FileName)
	saveCertificate(t, onOld, a, meta.addr)
	n := startNode(t, cfg)
	n.waitReady()
	old := n.store.Disk(0).ID
	mustDo(t, n.drainDisk(t.Context(), &pb.DrainDiskRequest{Disk: old[:]}))
	wait.Until(t, "the disk is drained", func() bool { return n.store.Disk(0).Drain.IsDone })
	isRemoved := func() bool {
		if err := n.removeDisk(t.Context(), old); protocol.KindOf(err) != protocol.Unavailable {
			t.Fatalf("the first step of the removal: %v", err)
		}
		return n.store.Disk(0).IsRemoved
	}
	if isRemoved() {
		t.Fatal("the disk is removed, although the other one has no certificate")
	}
	mustDo(t, join.WriteSecret(onNew, []byte("rot")))
	if isRemoved() {
		t.Fatal("the disk is removed, although the certificate on the other one is damaged")
	}
	saveCertificate(t, onNew, a, meta.addr)
	if isRemoved() {
		t.Fatal("the disk is removed, although the other one has another certificate")
	}
	content, err := os.ReadFile(onOld)
	mustDo(t, err)
	mustDo(t, join.WriteSecret(onNew, content))
	if !isRemoved() {
		t.Error("the disk stays, although the other one has the certificate")
	}
}
