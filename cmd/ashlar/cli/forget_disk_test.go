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

// TestForgetDiskWithLastCopies: a node refuses to forget a missing disk that has the only
// copy of some blocks, unless the request accepts the loss. It does so for the command and
// for direct requests.
func TestForgetDiskWithLastCopies(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	dir := t.TempDir()
	first, second := filepath.Join(dir, "first"), filepath.Join(dir, "second")
	meta := servers.StartMeta(t, metaserver.Config{Dir: filepath.Join(dir, "meta"), Bootstrap: true, Redundancy: 1})
	node := servers.StartBlock(t, meta, store.Dir{Path: first}, store.Dir{Path: second})
	c, err := client.Open(t.Context(), client.Config{Endpoints: []string{meta.ClientAddr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := range 32 {
		content := make([]byte, 50_000)
		rand.NewChaCha8([32]byte{byte(i)}).Read(content)
		if _, err := c.Put(t.Context(), "docs", fmt.Sprint(i), bytes.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}
	lost := node.Status().GetDisks()[1]
	if lost.GetBlocks() == 0 {
		t.Fatal("the second disk holds no block")
	}
	servers.Close(t, node)
	if err := errors.Join(os.Rename(second, second+"-gone"), os.Mkdir(second, 0o700)); err != nil {
		t.Fatal(err)
	}
	node = servers.StartBlock(t, meta, store.Dir{Path: first}, store.Dir{Path: second})

	direct := rpc.NewClient(rpc.ClientConfig{Cluster: c.Cluster(), Timeout: app.BlockserverTimeout})
	defer direct.Close()
	forget := func(acceptLoss bool) error {
		return direct.Call(t.Context(), node.Addr(), protocol.PathDiskForget, &pb.ForgetDiskRequest{Disk: lost.GetDisk(), AcceptLoss: acceptLoss}, &pb.ForgetDiskAnswer{})
	}
	wait.Until(t, "the leader knows what is lost", func() bool {
		s, err := c.Status(t.Context())
		return err == nil && s.GetUnreadableBlocks() == lost.GetBlocks() && !s.GetAtRiskAtMost()
	})
	if err := forget(false); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("a request without accept_loss: %v", err)
	}
	code, _, stderr := runCommand(t, nil, "disk", "forget", "1", fmt.Sprintf("%x", lost.GetDisk()), "--endpoints", meta.ClientAddr())
	if code == 0 || !strings.Contains(stderr, "may hold the last one") {
		t.Errorf("the command: exit %d, %s", code, stderr)
	}

	if err := forget(true); err != nil {
		t.Errorf("with accept_loss: %v", err)
	}
	if disks := node.Status().GetDisks(); len(disks) != 1 {
		t.Errorf("the disk is still there: %v", disks)
	}
	servers.Close(t, node, meta)
}
