package cli

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// TestLastResortNeedsTheFolder: an operator's login is refused, and the folder of a metaserver is enough.
func TestLastResortNeedsTheFolder(t *testing.T) {
	dir := t.TempDir()
	servers.WriteAuthority(t, dir)
	s := servers.StartMeta(t, metaserver.Config{Dir: dir, Bootstrap: true})
	defer servers.Close(t, s)
	login := filepath.Join(t.TempDir(), "login.pem")
	f, err := metaserver.Folder{Dir: dir}.IssueAdmin()
	if err != nil || f.Save(login) != nil {
		t.Fatal(err)
	}
	expect := func(code int, part string, args ...string) {
		t.Helper()
		got, stdout, stderr := runCommand(t, nil, append(args, "--endpoints", s.ClientAddr(), "--tls-cert", login, "--tls-key", login, "--tls-ca", login)...)
		if (got == 0) != (code == 0) || !strings.Contains(stdout+stderr, part) {
			t.Fatalf("%v: exit %d\n%s%s", args, got, stdout, stderr)
		}
	}
	expect(0, "object lock", "bucket", "create", "vault", "--lock")
	expect(1, "--yes", "cluster", "last-resort", "--dir", dir)
	expect(1, "certificate of a metaserver", "cluster", "last-resort", "--yes")
	expect(0, "for one hour", "cluster", "last-resort", "--dir", dir, "--yes")
	expect(0, "begun; with the certificate meta ", "audit", "--kind", "last-resort")
	expect(1, "break-glass mode", "doctor")
}

// TestLockedBlocksOutliveOperators: a cluster keeps the blocks of a locked version through --accept-loss, and through
// a restore of a backup from before its first lock.
func TestLockedBlocksOutliveOperators(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	dir := t.TempDir()
	first, second, backup := filepath.Join(dir, "first"), filepath.Join(dir, "second"), filepath.Join(dir, "backup")
	meta := servers.StartMeta(t, metaserver.Config{Dir: filepath.Join(dir, "meta"), Bootstrap: true, Redundancy: 1})
	node := servers.StartBlock(t, meta, store.Dir{Path: first}, store.Dir{Path: second})
	run := func(refusal string, args ...string) {
		t.Helper()
		if code, _, stderr := runCommand(t, nil, append(args, "--endpoints", meta.ClientAddr())...); (code == 0) != (refusal == "") || !strings.Contains(stderr, refusal) {
			t.Fatalf("%v: exit %d, %s", args, code, stderr)
		}
	}
	run("", "cluster", "backup", backup)
	run("", "bucket", "create", "vault", "--lock", "--retention", "compliance:1d")
	c, err := client.Open(t.Context(), client.Config{Endpoints: []string{meta.ClientAddr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := range 32 {
		content := make([]byte, 50_000)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(content)
		if _, err := c.Put(t.Context(), "vault", fmt.Sprint(i), bytes.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(t, "the node knows of object lock", func() bool { return node.Status().GetFirstLock() != nil })
	run("last-resort", "node", "remove", "1", "--accept-loss")

	lost := node.Status().GetDisks()[1]
	servers.Close(t, node)
	if err := errors.Join(os.Rename(second, second+"-gone"), os.Mkdir(second, 0o700)); err != nil {
		t.Fatal(err)
	}
	node = servers.StartBlock(t, meta, store.Dir{Path: first}, store.Dir{Path: second})
	wait.Until(t, "the leader knows what is lost", func() bool {
		s, err := c.Status(t.Context())
		return err == nil && s.GetUnreadableBlocks() == lost.GetBlocks() && !s.GetAtRiskAtMost()
	})
	direct := rpc.NewClient(rpc.ClientConfig{Cluster: c.Cluster(), Timeout: app.BlockserverTimeout})
	defer direct.Close()
	forget := &pb.ForgetDiskRequest{Disk: lost.GetDisk(), AcceptLoss: true}
	if err := direct.Call(t.Context(), node.Addr(), protocol.PathDiskForget, forget, &pb.ForgetDiskAnswer{}); protocol.KindOf(err) != protocol.Locked {
		t.Errorf("forgetting a disk with last copies: %v", err)
	}
	run("", "cluster", "last-resort", "--yes")
	run("", "disk", "forget", "1", fmt.Sprintf("%x", lost.GetDisk()), "--accept-loss")
	servers.Close(t, node, meta)

	meta = servers.StartMeta(t, metaserver.Config{Dir: filepath.Join(dir, "restored"), RestoreFrom: backup, RestoreGeneration: 2})
	run("", "gc", "resume")
	node = servers.StartBlock(t, meta, store.Dir{Path: first})
	run("may lack locked versions", "gc", "resume")
	run("", "cluster", "last-resort", "--yes")
	run("", "gc", "resume")
	servers.Close(t, node, meta)
}
