//go:build scenarios

package integration_test

//lint:file-ignore SA1019 Only WrapConn lets a test see which sockets a client opens.

import (
	"bytes"
	"io"
	"net"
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
	var used sync.Map
	near := open(client.Config{Direct: table, WrapConn: func(conn net.Conn) net.Conn {
		used.Store(conn.RemoteAddr().String(), true)
		return conn
	}})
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
	if _, dialed := used.Load(node.Addr()); dialed {
		t.Error("the client has used a socket to the node in its process")
	}
}
