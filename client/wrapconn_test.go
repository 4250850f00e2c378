package client_test

import (
	"bytes"
	"net"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
)

// notingConn notes each address that it writes to.
type notingConn struct {
	*net.TCPConn
	used *sync.Map
}

func (c notingConn) Write(p []byte) (int, error) {
	c.used.Store(c.RemoteAddr().String(), true)
	return c.TCPConn.Write(p)
}

// TestWrapConn: requests to metaservers and to blockservers use the connections that WrapConn returns.
func TestWrapConn(t *testing.T) {
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	var used sync.Map
	c, err := client.Open(t.Context(), client.Config{
		Endpoints: cluster.Endpoints(),
		WrapConn:  func(conn net.Conn) net.Conn { return notingConn{conn.(*net.TCPConn), &used} },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Put(t.Context(), "bucket", "name", bytes.NewReader(randomBytes(newRandom(t), 1<<20))); err != nil {
		t.Fatal(err)
	}
	status, err := c.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, addr := range []string{cluster.Endpoints()[0], status.GetNodes()[0].GetAddress()} {
		if _, ok := used.Load(addr); !ok {
			t.Errorf("nothing was written to a wrapped connection to %s", addr)
		}
	}
}
