//go:build scenarios

package console_test

import (
	"crypto/rand"
	"flag"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

var scaleNodes = flag.Int("nodes", 300, "nodes in BenchmarkClusterPages")

// holdPort returns an address that stays the test's, and where nobody responds.
func holdPort(t testing.TB) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_ = conn.Close()
		}
	}()
	return l.Addr().String()
}

func drawID() []byte { return []byte(rand.Text()[:len(protocol.ID{})]) }

// register adds nodes without servers.
func register(t testing.TB, c *consoletest.Console, certificate trust.Files, count int) {
	meta := rpc.NewClient(rpc.ClientConfig{Cluster: c.Client.Cluster(), Timeout: time.Minute, Trust: trusttest.Open(t, certificate), Servers: trust.Meta})
	defer meta.Close()
	for i := range count {
		must(t, meta.Call(t.Context(), c.Cluster.Endpoints()[0], protocol.PathNodeRegister, &pb.RegisterRequest{
			Identity: drawID(), Start: drawID(), Address: holdPort(t), Zone: fmt.Sprint("rack-", i%10), Disks: []*pb.DiskInfo{{Disk: drawID(), CapacityBytes: 1 << 40}},
		}, &pb.RegisterAnswer{}))
	}
}

// BenchmarkClusterPages measures whole requests, with a real metaserver behind the console. All nodes are in the layout, and
// all but three are silent. Each page should take less than 200 ms.
func BenchmarkClusterPages(b *testing.B) {
	var certificate trust.Files
	c := consoletest.Start(b, func(cfg *embedded.Config) { certificate = cfg.BlockTLS })
	_, err := c.Client.Put(b.Context(), "docs", "a", strings.NewReader(strings.Repeat(rand.Text(), 10_000)))
	must(b, err)
	register(b, c, certificate, *scaleNodes-3)
	var changes []*pb.NodeChange
	for id := 4; id <= *scaleNodes; id++ {
		changes = append(changes, &pb.NodeChange{Node: uint32(id), Kind: pb.NodeChange_ADD})
	}
	for some := range slices.Chunk(changes, state.MaxLayoutChanges) {
		plan, err := admin.New(c.Client).Plan(b.Context(), some)
		must(b, err)
		_, err = admin.New(c.Client).Apply(b.Context(), plan, "")
		must(b, err)
	}
	operator := c.SignInOperator()
	operator.Await("/cluster", fmt.Sprintf("shows %d more", *scaleNodes-3-50))

	for _, page := range [][3]string{
		{"overview", "/", "What the cluster survives"},
		{"cluster", "/cluster", fmt.Sprintf(`id="node-%d"`, *scaleNodes)},
		{"node", "/cluster/nodes/1", "Works"},
		{"plan", "/cluster/plan?drain=1", "Start the drain"},
	} {
		b.Run(page[0], func(b *testing.B) {
			var slowest time.Duration
			for b.Loop() {
				began := time.Now()
				p := operator.Get(page[1]).Expect(200)
				slowest = max(slowest, time.Since(began))
				if !strings.Contains(p.Body, page[2]) {
					b.Fatal(p.Text())
				}
			}
			b.ReportMetric(float64(slowest.Microseconds())/1000, "slowest-ms")
		})
	}
}
