package dispatch_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// bed is what a leader works with: a state machine that plays the log, and blockservers
// that keep their files' versions in maps. Tests can make them fail.
type bed struct {
	t    testing.TB
	mu   sync.Mutex
	m    *state.Machine
	rows *table.Memory
	// index is the index of the last log entry.
	index uint64
	// led is how many milliseconds the leader has led. Zero means that the real time
	// counts.
	led   atomic.Int64
	began time.Time
	nodes []*node
}

func newBed(t testing.TB, n int) *bed {
	t.Helper()
	rows := table.NewMemory()
	m, err := state.Open(rows)
	if err != nil {
		t.Fatal(err)
	}
	return newBedAt(t, m, rows, state.FeatureLevel, n)
}

// newBedAt begins a cluster with n nodes at a feature level.
func newBedAt(t testing.TB, m *state.Machine, rows *table.Memory, level uint32, n int) *bed {
	b := &bed{t: t, m: m, rows: rows, began: time.Now()}
	b.mustApply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: idOf("cluster"), Settings: &record.Settings{Redundancy: 3, Quorum: 2, FeatureLevel: level},
	}}})
	for i := range n {
		b.nodes = append(b.nodes, &node{bed: b, id: uint32(i + 1), incarnation: 1, files: map[protocol.Hash]protocol.Version{}})
		b.registerNode(i, 1, 0)
	}
	return b
}

func idOf(name string) []byte {
	h := protocol.HashOf([]byte(name))
	return h[:16]
}

func (b *bed) registerNode(i int, start int, acks uint64) {
	b.t.Helper()
	b.mustApply(&record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: idOf(fmt.Sprint("node", i)), Address: nodeAddress(uint32(i + 1)), Start: idOf(fmt.Sprint("start", i, start)),
		Disks: []*pb.DiskInfo{{Disk: idOf(fmt.Sprint("disk", i)), CapacityBytes: 1 << 30, Acks: acks}},
	}}})
}

func nodeAddress(n uint32) string { return fmt.Sprintf("node-%d:1", n) }

// Propose implements dispatch.Log.
func (b *bed) Propose(ctx context.Context, cmd *record.Command) (*record.Result, error) {
	if ctx.Err() != nil {
		return nil, protocol.Errorf(protocol.Canceled, "too late")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	led, _ := b.LeadershipAge()
	cmd.LedMs, cmd.LedTerm = uint64(led), 1
	data, err := (&record.Entry{Commands: []*record.Command{cmd}}).MarshalVT()
	if err != nil {
		return nil, err
	}
	b.index++
	results, err := b.m.Apply(b.index, 1, data)
	if err != nil {
		return nil, err
	}
	return results[0], nil
}

// LeadershipAge implements dispatch.Log.
func (b *bed) LeadershipAge() (ms int64, term uint64) {
	if set := b.led.Load(); set != 0 {
		return set, 1
	}
	return time.Since(b.began).Milliseconds(), 1
}

// View implements dispatch.Log.
func (b *bed) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return b.rows.View(), nil
}

func (b *bed) mustApply(c *record.Command) *record.Result {
	b.t.Helper()
	r, err := b.Propose(context.Background(), c)
	if err != nil || r.Kind != 0 {
		b.t.Fatalf("%T: %v, %v", c.Body, r, err)
	}
	return r
}

func (b *bed) version() protocol.Version {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.m.Version()
}

// commitObject stores a block on these nodes and commits an object that consists of it.
func (b *bed) commitObject(text string, nodes ...uint32) {
	b.t.Helper()
	h, v := protocol.HashOf([]byte(text)), b.version()
	var claims []*pb.Claim
	for _, n := range nodes {
		at := b.nodes[n-1]
		at.addFile(h, v)
		claims = append(claims, &pb.Claim{Node: n, Incarnation: at.incarnation, Ack: 5, Generation: v.Generation, Counter: v.Counter})
	}
	b.mustApply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
		Bucket: "bucket", Name: text, Size: 100, Claims: claims,
		Blocks: &pb.Blocks{Hashes: h[:], PlainSizes: []uint32{100}, StoredSizes: []uint32{60}},
	}}})
}

func (b *bed) deleteObject(text string) {
	b.t.Helper()
	b.mustApply(&record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: "bucket", Items: []*pb.DeleteItem{{Name: text}}}}})
}

func (b *bed) blockRow(text string) *record.Block {
	b.t.Helper()
	row, _, err := state.BlockRow(b.rows.View(), protocol.HashOf([]byte(text)))
	if err != nil {
		b.t.Fatal(err)
	}
	return row
}

// runDispatcher runs a dispatcher for one term, until end is called.
func (b *bed) runDispatcher(d *dispatch.Dispatcher, term uint64) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		d.Run(ctx, term)
	}()
	end = func() { cancel(); <-done }
	b.t.Cleanup(end)
	return end
}

var quickTiming = dispatch.Timing{
	UnreferenceTick: 20 * time.Millisecond, RoundTick: 20 * time.Millisecond, Rest: 10 * time.Millisecond, MaxRest: 40 * time.Millisecond,
	EffectWait: 50 * time.Millisecond, WriterWait: 20 * time.Millisecond, WalkPause: 5 * time.Millisecond, WalkRest: 50 * time.Millisecond,
	OrderTimeout: 200 * time.Millisecond,
}

func (b *bed) newDispatcher() *dispatch.Dispatcher {
	return dispatch.New(dispatch.Config{
		Log: b, Nodes: b, Registry: prometheus.NewRegistry(), Ping: func(context.Context, string) (*pb.BlockserverStatus, error) { return nil, nil },
		Timing: quickTiming,
	})
}

// node is one blockserver. Tests set its faults while they hold mu.
type node struct {
	bed *bed
	id  uint32

	mu          sync.Mutex
	incarnation uint64
	files       map[protocol.Hash]protocol.Version
	// says is the node number in its answers; 0 means its own number.
	says uint32
	// fault is called before each batch. If it returns an error, that is the answer. after
	// says whether the node carries out the batch all the same.
	fault func(q *pb.OrdersRequest) (err error, after bool)
	// answer replaces the answer to an order, unless it returns nil.
	answer func(o *pb.Order) *pb.OrderAnswer
	busy   int
	seen   []*pb.OrdersRequest
	// anew makes the node register again when its orders name a higher incarnation.
	anew bool
	// pages counts the pages of its inventory that were read.
	pages int
}

func (n *node) pagesRead() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.pages
}

func (n *node) addFile(h protocol.Hash, v protocol.Version) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.files[h] = n.files[h].Max(v)
}

func (n *node) countFiles() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.files)
}

func (n *node) withLock(fn func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fn()
}

func (b *bed) nodeAt(addr string) *node {
	for _, n := range b.nodes {
		if nodeAddress(n.id) == addr {
			return n
		}
	}
	return nil
}

// SendOrders implements dispatch.Nodes.
func (b *bed) SendOrders(ctx context.Context, addr string, q *pb.OrdersRequest) (*pb.OrdersAnswer, error) {
	n := b.nodeAt(addr)
	n.mu.Lock()
	if n.busy++; n.busy > 1 {
		b.t.Errorf("node %d has %d batches in flight", n.id, n.busy)
	}
	n.seen = append(n.seen, q)
	fault, superseded := n.fault, n.anew && q.Incarnation > n.incarnation
	n.mu.Unlock()
	defer n.withLock(func() { n.busy-- })
	if superseded {
		b.registerNode(int(n.id-1), int(q.Incarnation)+100, 0)
		n.withLock(func() { n.incarnation = q.Incarnation + 1 })
		return nil, protocol.Errorf(protocol.NotRegistered, "registers anew")
	}
	var err error
	after := true
	if fault != nil {
		err, after = fault(q)
	}
	if ctx.Err() != nil {
		return nil, protocol.Errorf(protocol.UnknownOutcome, "no response came")
	}
	ans := &pb.OrdersAnswer{FreeSlots: 8, Node: n.id}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.says != 0 {
		ans.Node = n.says
	}
	if after {
		for _, o := range q.Orders {
			ans.Answers = append(ans.Answers, n.carryOut(o))
		}
	}
	if err != nil {
		return nil, err
	}
	return ans, nil
}

func (n *node) carryOut(o *pb.Order) *pb.OrderAnswer {
	if n.answer != nil {
		if a := n.answer(o); a != nil {
			a.Id = o.Id
			return a
		}
	}
	h, v := protocol.Hash(o.Hash), protocol.Version{Generation: o.Version.Generation, Counter: o.Version.Counter}
	have, found := n.files[h]
	switch {
	case o.Kind == pb.OrderKind_ORDER_KIND_DELETE && (!found || have.Less(v)):
		delete(n.files, h)
		return &pb.OrderAnswer{Id: o.Id, Outcome: pb.Outcome_OUTCOME_NONE_BELOW}
	case o.Kind == pb.OrderKind_ORDER_KIND_DELETE:
		return n.acknowledge(o, pb.Outcome_OUTCOME_KEPT)
	case o.Kind == pb.OrderKind_ORDER_KIND_COPY:
		n.files[h] = have.Max(v)
	case !found:
		return &pb.OrderAnswer{Id: o.Id, Outcome: pb.Outcome_OUTCOME_LOST}
	}
	return n.acknowledge(o, pb.Outcome_OUTCOME_HELD)
}

func (n *node) acknowledge(o *pb.Order, outcome pb.Outcome) *pb.OrderAnswer {
	v := n.files[protocol.Hash(o.Hash)]
	return &pb.OrderAnswer{Id: o.Id, Outcome: outcome, Ack: &pb.Ack{
		Hash: o.Hash, Node: n.id, Incarnation: n.incarnation, Ack: 9, PlainSize: 100, StoredSize: 60,
		Version: &pb.Version{Generation: v.Generation, Counter: v.Counter},
	}}
}

// QueryInventory lists the files with their headers. The scrubber has verified none.
func (b *bed) QueryInventory(_ context.Context, addr string, q *pb.InventoryRequest) (*pb.InventoryPage, error) {
	if q.Kind == pb.InventoryRequest_SCRUBBED {
		return &pb.InventoryPage{}, nil
	}
	return b.listFiles(addr, q), nil
}

// listFiles returns a page of three entries.
func (b *bed) listFiles(addr string, q *pb.InventoryRequest) *pb.InventoryPage {
	after, _ := protocol.HashFromBytes(q.After)
	n := b.nodeAt(addr)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pages++
	page := &pb.InventoryPage{Node: n.id, Incarnation: n.incarnation}
	if n.says != 0 {
		page.Node = n.says
	}
	for h, v := range n.files {
		if h.Compare(after) > 0 {
			page.Items = append(page.Items, &pb.InventoryItem{Hash: h[:], Version: &pb.Version{Generation: v.Generation, Counter: v.Counter}, State: "good"})
		}
	}
	slices.SortFunc(page.Items, func(x, y *pb.InventoryItem) int { return bytes.Compare(x.Hash, y.Hash) })
	if len(page.Items) > 3 {
		page.Items = page.Items[:3]
		page.Next = page.Items[2].Hash
	}
	return page
}
