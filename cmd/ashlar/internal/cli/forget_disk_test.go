package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/cli/cmdutil"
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
// for direct requests. The command also refuses if the node is older and does not check.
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

	direct := rpc.NewClient(rpc.ClientConfig{Cluster: c.Cluster(), Timeout: cmdutil.BlockserverTimeout})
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

	// An older node does not check. So the command does.
	addr, status := node.Addr(), node.Status()
	servers.Close(t, node)
	older := startOlderBlock(t, addr, status)
	args := []string{"disk", "forget", "1", fmt.Sprintf("%x", lost.GetDisk()), "--endpoints", meta.ClientAddr()}
	if code, _, stderr := runCommand(t, nil, args...); code == 0 || older.forgot.Load() {
		t.Errorf("the command, with an older node: exit %d, %s", code, stderr)
	}
	if code, _, stderr := runCommand(t, nil, append(args, "--accept-loss")...); code != 0 || !older.forgot.Load() {
		t.Errorf("the command with --accept-loss, with an older node: exit %d, %s", code, stderr)
	}
	older.stop()
	node = servers.StartBlock(t, meta, store.Dir{Path: first}, store.Dir{Path: second})

	if err := forget(true); err != nil {
		t.Errorf("with accept_loss: %v", err)
	}
	if disks := node.Status().GetDisks(); len(disks) != 1 {
		t.Errorf("the disk is still there: %v", disks)
	}
	servers.Close(t, node, meta)
}

// olderBlock answers like a blockserver from before accept_loss: it forgets a disk without any
// check.
type olderBlock struct {
	forgot atomic.Bool
	stop   func()
}

func startOlderBlock(t *testing.T, addr string, status *pb.BlockserverStatus) *olderBlock {
	t.Helper()
	o := &olderBlock{}
	server := rpc.NewServer(rpc.ServerConfig{Name: "older", Cluster: func() protocol.ID { return protocol.ID(status.GetCluster()) }})
	server.HandleRaw(protocol.PathStatus, func(ctx *fasthttp.RequestCtx) error {
		body, err := status.MarshalVT()
		ctx.SetContentType(protocol.TypeProtobuf)
		ctx.SetBody(body)
		return err
	})
	rpc.Handle(server, protocol.PathDiskForget, func(context.Context, *pb.ForgetDiskRequest) (*pb.ForgetDiskAnswer, error) {
		o.forgot.Store(true)
		return &pb.ForgetDiskAnswer{}, nil
	})
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- server.Serve(ln) }()
	o.stop = func() {
		if err := errors.Join(server.Shutdown(t.Context()), <-done); err != nil {
			t.Error(err)
		}
	}
	return o
}
