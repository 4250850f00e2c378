//go:build scenarios

package integration_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

func TestClonedBlockserverIsRefusedWhileItsOriginalRuns(t *testing.T) {
	dir := t.TempDir()
	original, copied := store.Dir{Path: filepath.Join(dir, "original")}, store.Dir{Path: filepath.Join(dir, "copy")}
	meta := servers.StartMeta(t, metaserver.Config{Dir: filepath.Join(dir, "meta"), Bootstrap: true, Redundancy: 1, Quorum: 1})
	defer servers.Close(t, meta)
	servers.Close(t, servers.StartBlock(t, meta, original))
	if err := os.CopyFS(copied.Path, os.DirFS(original.Path)); err != nil {
		t.Fatal(err)
	}
	node := servers.StartBlock(t, meta, original) // at a new port, so this is a move
	defer servers.Close(t, node)

	clone, err := blockserver.Start(t.Context(), blockserver.Config{
		Listen: "127.0.0.1:0", Metaservers: []string{meta.ClientAddr()}, Data: []store.Dir{copied}, Logger: servers.Logger(t),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer servers.Close(t, clone)
	namesBoth := func(text string) bool {
		return strings.Contains(text, node.Addr()) && strings.Contains(text, clone.Addr())
	}
	c := rpc.NewClient(rpc.ClientConfig{})
	defer c.Close()
	wait.Until(t, "doctor names both addresses", func() bool {
		var ans pb.FindingsAnswer
		err := c.Call(t.Context(), meta.ClientAddr(), protocol.PathFindings, &pb.FindingsRequest{}, &ans)
		return err == nil && slices.ContainsFunc(ans.GetFindings(), func(f *pb.Finding) bool { return namesBoth(f.GetWhat()) })
	})
	if err := clone.Wait(); err == nil || !namesBoth(err.Error()) {
		t.Errorf("the clone has ended with %v", err)
	}
	var status pb.ClusterStatus
	if err := c.Call(t.Context(), meta.ClientAddr(), protocol.PathClusterStatus, &pb.ClusterStatusRequest{}, &status); err != nil {
		t.Fatal(err)
	}
	if n := status.GetNodes()[0]; n.GetAddress() != node.Addr() || n.GetSuspect() {
		t.Errorf("the log has %v", n)
	}
}
