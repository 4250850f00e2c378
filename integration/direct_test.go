//go:build scenarios

package integration_test

import (
	"bytes"
	"io"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestDirectCalls: blocks that compress, and blocks that do not, reach a node in the same process without a socket. Another client
// reads them over HTTP.
func TestDirectCalls(t *testing.T) {
	meta := servers.StartMeta(t, metaserver.Config{Dir: t.TempDir(), Bootstrap: true, Redundancy: 1, Quorum: 1})
	defer servers.Close(t, meta)
	endpoints, table := []string{meta.ClientAddr()}, &inprocess.Table{}
	node, err := blockserver.Start(t.Context(), blockserver.Config{
		Listen: "127.0.0.1:0", Metaservers: endpoints, Data: []store.Dir{{Path: t.TempDir()}}, Direct: table, Logger: servers.Logger(t),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer servers.Close(t, node)
	<-node.Ready()
	open := func(cfg client.Config) *client.Client {
		cfg.Endpoints = endpoints
		c, err := client.Open(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	far := open(client.Config{})
	defer far.Close()
	wait.Until(t, "the cluster takes blocks", func() bool {
		_, err := far.PutBlock(t.Context(), []byte("a block"))
		return err == nil
	})
	seen := &watchedNode{Node: table.Find(node.Addr())}
	table.Add(node.Addr(), seen)
	near := open(client.Config{Direct: table})
	defer near.Close()
	content := append(securerandom.Bytes(1<<20), bytes.Repeat([]byte("text "), 100_000)...)
	if _, err := near.Put(t.Context(), "bucket", "name", bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*client.Client{near, far} {
		r, err := c.Get(t.Context(), "bucket", "name")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
			t.Errorf("read %d of %d bytes, %v", len(got), len(content), err)
		}
		_ = r.Close()
	}
	putBytes := 0
	for hash, size := range seen.stored.Range {
		putBytes += size.(int)
		if _, wasRead := seen.read.Load(hash); !wasRead {
			t.Errorf("the client has read the block %s through a socket", hash)
		}
	}
	if putBytes != len(content) {
		t.Errorf("the client has stored %d of %d bytes without a socket", putBytes, len(content))
	}
}

// watchedNode notes the blocks of the direct calls that succeed.
type watchedNode struct {
	inprocess.Node
	stored, read sync.Map
}

func (n *watchedNode) Put(from inprocess.Caller, b inprocess.Block) (*pb.Ack, error) {
	ack, err := n.Node.Put(from, b)
	if err == nil {
		n.stored.Store(b.Hash, b.PlainSize)
	}
	return ack, err
}

func (n *watchedNode) Get(from inprocess.Caller, h protocol.Hash, dst []byte) ([]byte, error) {
	body, err := n.Node.Get(from, h, dst)
	if err == nil {
		n.read.Store(h, true)
	}
	return body, err
}
