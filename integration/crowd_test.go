//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// TestOneClientStopsNobody: while one client has thousands of connections in use, or sends many large
// requests, others read and write, and the leader reaches all blockservers.
func TestOneClientStopsNobody(t *testing.T) {
	tier.NeedLinux(t, "loopback addresses besides 127.0.0.1")
	tier.Need(t, tier.Full)
	c, ctx := startCluster(t, cluster.Config{Metaservers: 1})
	meta, block := c.Meta[0], c.Block[0]
	const (
		commit = "POST " + protocol.PathCommit + " HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\n1"
		put    = "POST " + protocol.PathBlocks + " HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000\r\n\r\n1"
	)
	for _, crowd := range []struct {
		from string
		at   *cluster.Member
		n    int
		say  string
	}{
		{"127.0.0.2", meta, 4150, ""},
		{"127.0.0.2", meta, 4150, commit},
		{"127.0.0.1", block, 600, put}, // the address of the leader and of the other client
		{"127.0.0.2", block, 2400, put},
	} {
		t.Run(fmt.Sprintf("%d connections from %s to %s", crowd.n, crowd.from, crowd.at.Name), func(t *testing.T) {
			from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(crowd.from)}}
			for range crowd.n {
				conn, err := from.DialContext(ctx, "tcp", crowd.at.Address)
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = conn.Close() }()
				_, _ = io.WriteString(conn, crowd.say) // an error shows that the server has refused it
			}
			useCluster(t, ctx, c)
		})
	}
	t.Run("large requests", func(t *testing.T) {
		sendLargeRequests(t, ctx, meta.Address, func() { useCluster(t, ctx, c) })
		if used := cluster.PeakMiB(meta.Pid()); used > 900 || used == 0 {
			t.Errorf("the metaserver took up to %d MiB", used)
		}
	})
}

// useCluster writes and reads with a new client, and asks each blockserver for its status, as the leader does.
func useCluster(t *testing.T, ctx context.Context, c *cluster.Cluster) {
	t.Helper()
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	content := []byte(strings.Repeat(t.Name(), 10_000))
	if _, err := sdk.Put(ctx, "crowd", "object", bytes.NewReader(content)); err != nil {
		t.Errorf("put: %v", err)
	}
	r, err := sdk.Get(ctx, "crowd", "object")
	if err != nil {
		t.Fatalf("get: %v", err)
	}
	got, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err != nil || !bytes.Equal(got, content) {
		t.Errorf("get: %d of %d bytes, %v", len(got), len(content), err)
	}
	for _, b := range c.Block {
		resp, err := http.Get("http://" + b.Address + protocol.PathStatus)
		if err != nil {
			t.Errorf("status of %s: %v", b.Name, err)
			continue
		}
		if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
			t.Errorf("status of %s: %s", b.Name, resp.Status)
		}
	}
}

// sendLargeRequests sends the largest requests on 64 connections until during has returned. In memory, each is
// 60 times as large as on the wire.
func sendLargeRequests(t *testing.T, ctx context.Context, addr string, during func()) {
	t.Helper()
	q := &pb.CommitRequest{Claims: make([]*pb.Claim, protocol.MaxMetaRequest/2-100)}
	for i := range q.Claims {
		q.Claims[i] = &pb.Claim{}
	}
	body, err := q.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	hog := rpc.NewClient(rpc.ClientConfig{})
	defer hog.Close()
	var sending sync.WaitGroup
	defer sending.Wait()
	done := make(chan struct{})
	defer close(done)
	for range 64 {
		sending.Go(func() {
			for {
				req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
				req.Header.SetMethod(http.MethodPost)
				req.Header.SetContentType(protocol.TypeProtobuf)
				req.SetBodyRaw(body)
				err := hog.Do(ctx, addr, protocol.PathCommit, req, resp)
				if kind := protocol.KindOf(err); kind != protocol.InvalidArgument && kind != protocol.Busy && kind != protocol.UnknownOutcome {
					t.Errorf("a large request: %v", err)
				}
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}
	during()
}
