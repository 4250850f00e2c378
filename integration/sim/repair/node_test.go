//go:build scenarios || mutants

package repair

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/orders"
	"github.com/ashlar/ashlar/blockserver/orders/orderstest"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

type node struct {
	w          *world
	id         uint32
	registered *pb.RegisterAnswer
	// port only lets clients dial. Their connections are replaced by ones in memory, because fake time stands still while
	// a goroutine waits for a socket.
	port   net.Listener
	link   link
	store  *store.Store
	config orders.Config
	worker *orders.Worker
	isLost atomic.Bool
}

// link carries the bytes that a node receives, for all its connections.
type link struct {
	mu sync.Mutex
	// usedAt is when the first byte came.
	usedAt, freeAt time.Time
	bytes          uint64
}

// carry waits until size bytes have passed, behind those that are on their way.
func (l *link) carry(size, rate int) {
	l.mu.Lock()
	if now := time.Now(); l.freeAt.Before(now) {
		l.freeAt = now
	}
	if l.bytes == 0 {
		l.usedAt = l.freeAt
	}
	l.freeAt = l.freeAt.Add(time.Duration(size) * time.Second / time.Duration(rate))
	l.bytes += uint64(size)
	wait := time.Until(l.freeAt)
	l.mu.Unlock()
	<-time.After(wait)
}

func (l *link) countBytes() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

func (w *world) registerNode() *node {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	w.must(err)
	w.t.Cleanup(func() { _ = port.Close() })
	name := fmt.Sprint(len(w.all))
	registered := w.apply(&record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: seeded.IDOf("node" + name), Start: seeded.IDOf("start" + name), Address: port.Addr().String(), Zone: name,
		Disks: []*pb.DiskInfo{{Disk: seeded.IDOf("disk" + name), CapacityBytes: 1 << 30}},
	}}}).GetRegister()
	return &node{w: w, id: registered.Node, registered: registered, port: port}
}

func (n *node) start(capacity uint64) {
	w := n.w
	var err error
	n.store, err = store.Open(store.Config{
		Dirs: []store.Dir{{Path: "disk", FS: crashfs.New(crashfs.Config{Capacity: 1 << 28}), Capacity: capacity}}, Marks: store.DefaultMarks,
	})
	w.must(err)
	w.must(n.store.SetRegistration(storetest.Cluster, protocol.NodeID(n.id), protocol.Incarnation(n.registered.Incarnation), n.registered.DiskNumbers))
	var serving sync.WaitGroup
	client := rpc.ClientConfig{MaxAnswer: protocol.MaxStoredSize, WrapConn: func(dialed net.Conn) net.Conn {
		source := w.nodeAt(dialed.RemoteAddr().String())
		if accepted, err := source.port.Accept(); err == nil {
			_ = accepted.Close()
		}
		_ = dialed.Close()
		near, far := net.Pipe()
		serving.Go(func() { source.serve(far, &n.link) })
		return near
	}}
	n.config = orderstest.WithShards(orders.Config{
		Store: n.store, Client: rpc.NewClient(client), Logger: slog.New(slog.DiscardHandler), Users: yield.NewGate(1),
		Charge: func(int) (func(), error) { return func() {}, nil },
	}, n.port.Addr().String())
	n.worker = orders.New(n.config)
	w.t.Cleanup(func() {
		n.worker.Close()
		n.config.Client.Close()
		serving.Wait()
		w.must(n.store.Close())
	})
}

// serve sends blocks through the link of the node that asks for them.
func (n *node) serve(conn net.Conn, to *link) {
	defer conn.Close()
	for requests := bufio.NewReader(conn); !n.isLost.Load(); {
		var req fasthttp.Request
		if req.Read(requests) != nil {
			return
		}
		frames, err := n.readFrames(strings.TrimPrefix(string(req.URI().Path()), protocol.PathBlocks+"/"))
		if err != nil {
			return
		}
		head := fmt.Appendf(nil, "HTTP/1.1 200 OK\r\n%s: %s\r\nContent-Encoding: zstd\r\nContent-Length: %d\r\n\r\n",
			protocol.HeaderRequest, req.Header.Peek(protocol.HeaderRequest), len(frames))
		if n.w.readTime > 0 {
			<-time.After(n.w.readTime)
		}
		begun := time.Now()
		for packet := range slices.Chunk(append(head, frames...), 16<<10) {
			if n.w.mutant == fixedDeadline && time.Since(begun) > rpc.DefaultTimeout {
				return
			}
			to.carry(len(packet), n.w.rate)
			if _, err := conn.Write(packet); err != nil {
				return
			}
		}
	}
}

func (n *node) readFrames(name string) ([]byte, error) {
	h, err := protocol.ParseHash(name)
	if err != nil {
		return nil, err
	}
	b, err := n.store.Get(context.Background(), h)
	if err != nil {
		return nil, err
	}
	defer b.Close()
	return b.AppendStored(nil)
}

func (w *world) nodeAt(address string) *node {
	return w.all[slices.IndexFunc(w.all, func(n *node) bool { return n.port.Addr().String() == address })]
}

var errLost = protocol.Errorf(protocol.Unavailable, "the node is lost")

func (w *world) ping(_ context.Context, address string) (*pb.BlockserverStatus, error) {
	n := w.nodeAt(address)
	if n.isLost.Load() {
		return nil, errLost
	}
	d := n.store.Disk(0)
	return &pb.BlockserverStatus{
		Node: n.id, Registered: true, Incarnation: n.registered.Incarnation, MakesPieces: true,
		Disks: []*pb.DiskStatus{{CapacityBytes: d.Capacity, UsedBytes: d.Used, FreeBytes: d.Free, Full: d.Full, NearlyFull: d.NearlyFull}},
	}, nil
}

// SendOrders implements dispatch.Nodes. As over HTTP, the node's request ends with its response, or with the leader's patience.
func (w *world) SendOrders(ctx context.Context, address string, q *pb.OrdersRequest) (*pb.OrdersAnswer, error) {
	n := w.nodeAt(address)
	if n.isLost.Load() {
		return nil, errLost
	}
	q = proto.CloneOf(q)
	for _, o := range q.Orders {
		o.CanWait = w.mutant == ordersAlwaysWait || o.CanWait && w.mutant != ordersCannotWait
	}
	request, cancel := context.WithCancel(ctx)
	defer cancel()
	ans, err := n.worker.CarryOut(request, q)
	if err != nil || ctx.Err() != nil {
		return nil, protocol.Errorf(protocol.UnknownOutcome, "no response came: %v", err)
	}
	for _, a := range ans.Answers {
		if a.Running {
			w.count("outlasted its batch")
		} else if a.Outcome == pb.Outcome_OUTCOME_HELD {
			w.count("copied")
		}
	}
	if w.mutant == endsWithItsBatch {
		n.worker.Close()
		n.worker = orders.New(n.config)
	}
	ans.Node, ans.Incarnation = n.id, n.registered.Incarnation
	return ans, nil
}

// QueryInventory implements dispatch.Nodes. An inventory would count copies whose result a batch has lost.
func (*world) QueryInventory(context.Context, string, *pb.InventoryRequest) (*pb.InventoryPage, error) {
	return nil, protocol.Errorf(protocol.Unsupported, "the simulation leaves inventories out")
}
