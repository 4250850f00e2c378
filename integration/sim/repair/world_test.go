//go:build scenarios || mutants

package repair

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	copies = 3
	// The percentages below which a disk with the default watermarks takes other orders, and last copies, in any case.
	takesOrders, takesLastCopies = 86, 90
)

// shape is what the seed decides.
type shape struct {
	nodes, lost, blocks, blockSize int
	// percentUsed is how full the disks are at first, and rate the bytes per second that each node can receive.
	percentUsed, rate int
}

type world struct {
	shape
	t      *testing.T
	mutant mutant
	begun  time.Time
	all    []*node
	hashes []protocol.Hash
	// hadLastCopy is set if the loss has left some block with one copy.
	hadLastCopy bool
	// readTime is how long a node needs to begin its response with a block.
	readTime time.Duration

	mu      sync.Mutex
	result  seeded.Result
	table   *table.Memory
	machine *state.Machine
	// term counts the leaders, and ledSince is when the last one began.
	term     uint64
	ledSince time.Time
	// afterEntry, unless it is nil, is called with mu held.
	afterEntry func(*record.Command)
}

func drawShape(seed uint64, rng *rand.Rand) shape {
	s := shape{nodes: 4 + rng.IntN(3), lost: 1, percentUsed: 55 + rng.IntN(37)}
	if s.nodes > 4 && rng.IntN(2) == 0 {
		s.lost = 2
	}
	switch seed % 3 {
	case 0:
		s.blocks, s.blockSize, s.rate = 120, 8<<10, (8+rng.IntN(1000))<<10
	case 1:
		s.blocks, s.blockSize, s.rate = 40, 100<<10, (70+rng.IntN(1000))<<10
	default:
		s.blocks, s.blockSize, s.rate, s.percentUsed = 6, 2<<20, (70+rng.IntN(100))<<10, s.percentUsed/2
	}
	return s
}

func run(t *testing.T, seed uint64, m mutant) (result seeded.Result) {
	synctest.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(seed, 0x726570616972))
		w := &world{shape: drawShape(seed, rng), t: t, mutant: m, begun: time.Now()}
		w.result.Counts = map[string]int{}
		w.build(seed)
		for _, at := range rng.Perm(w.nodes)[:w.lost] {
			w.all[at].isLost.Store(true)
		}
		w.hadLastCopy = slices.ContainsFunc(w.hashes, func(h protocol.Hash) bool { return w.countCopies(h) == 1 })
		w.repair()
		if result = w.result; result.Failure != "" {
			result.Failure += fmt.Sprintf(" (%+v)", w.shape)
		}
	})
	return result
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) apply(c *record.Command) *record.Result {
	w.t.Helper()
	r, err := w.Propose(w.t.Context(), c)
	w.must(err)
	if r.Kind != 0 {
		w.t.Fatalf("%T: %s", c.Body, r.Detail)
	}
	return r
}

// found makes a cluster whose nodes are registered, and have no disks yet.
func (w *world) found(settings *record.Settings) {
	w.table, w.machine = w.result.Load(state.Open, nil)
	w.term, w.ledSince = 1, w.begun
	settings.DownAfterMs, settings.AwayAfterMs = 5000, 10_000
	w.apply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{Cluster: storetest.Cluster[:], Settings: settings}}})
	for range w.nodes {
		w.all = append(w.all, w.registerNode())
	}
}

// build makes a cluster whose blocks are where they belong.
func (w *world) build(seed uint64) {
	w.found(&record.Settings{Redundancy: copies, Quorum: 2, FeatureLevel: state.FeatureLevel})
	placing, err := state.ReadPlacing(w.table)
	w.must(err)
	contents, held := make([][]byte, w.blocks), make([]int, w.nodes)
	for i := range contents {
		contents[i] = storetest.Random(seed<<16+uint64(i), w.blockSize)
		w.hashes = append(w.hashes, protocol.HashOf(contents[i]))
		for _, id := range placing.WantedNodes(w.hashes[i][:], nil) {
			held[id-1]++
		}
	}
	for i, n := range w.all {
		n.start(uint64(max(held[i], 1) * (w.blockSize + 200) * 100 / w.percentUsed))
	}
	for i, h := range w.hashes {
		w.put("bucket", contents[i], placing.WantedNodes(h[:], nil))
	}
}

// put stores an object of one block on these nodes.
func (w *world) put(bucket string, content []byte, nodes []uint32) {
	h := protocol.HashOf(content)
	q := &pb.CommitRequest{Bucket: bucket, Name: h.String(), Size: uint64(len(content))}
	for _, id := range nodes {
		c, err := w.all[id-1].store.Put(w.t.Context(), store.PutRequest{Hash: h, Version: w.machine.Version(), Body: content, PlainSize: -1})
		w.must(err)
		q.Blocks = &pb.Blocks{Hashes: h[:], PlainSizes: []uint32{c.PlainSize}, StoredSizes: []uint32{c.StoredSize}}
		q.Claims = append(q.Claims, &pb.Claim{
			Node: id, Incarnation: uint64(c.Incarnation), Disk: c.Disk, Ack: c.Ack, Generation: c.Version.Generation, Counter: c.Version.Counter,
		})
	}
	w.apply(&record.Command{Body: &record.Command_Commit{Commit: q}})
}

// lead starts a leader with an empty memory.
func (w *world) lead() (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var leader sync.WaitGroup
	leader.Go(func() {
		dispatch.New(dispatch.Config{Log: w, Nodes: w, Ping: w.ping, Registry: prometheus.NewRegistry()}).Run(ctx, w.term)
	})
	return func() {
		cancel()
		leader.Wait()
		w.term, w.ledSince = w.term+1, time.Now()
	}
}

// repair runs the leader until the repair has ended, or has had twice the time that one link needs for all lost bytes.
func (w *world) repair() {
	stored := w.sumStored()
	stop := w.lead()
	limit := time.Minute + 2*time.Duration(w.lost*w.blocks*w.blockSize/w.rate)*time.Second
	for w.findRepairable() != "" && time.Since(w.begun) < limit {
		<-time.After(5 * time.Second)
	}
	<-time.After(30 * time.Second) // for work that should not be done
	stop()
	w.check(w.sumStored() - stored)
}

func (w *world) check(stored uint64) {
	var sent uint64
	for _, n := range w.all {
		sent += n.link.countBytes()
		if d := n.store.Disk(0); d.Full && !w.hadLastCopy {
			w.result.Fail("space", "node %d refuses clients with %d of %d bytes", n.id, d.Used, d.Capacity)
		} else if d.Full {
			w.count("used the reserve")
		}
	}
	if sent > 2*stored {
		w.result.Fail("waste", "%d bytes were sent, and %d stored", sent, stored)
	}
	if why := w.findRepairable(); why != "" {
		w.result.Fail("progress", "after %v, %s", time.Since(w.begun), why)
	}
	if slices.ContainsFunc(w.hashes, func(h protocol.Hash) bool { return w.countCopies(h) < copies }) {
		w.count("waits for space")
	}
}

// findRepairable describes a block that the log knows too few copies of, although a node has space for another.
func (w *world) findRepairable() string {
	for _, h := range w.hashes {
		count, percent := w.countCopies(h), uint64(takesOrders)
		if count == 1 {
			percent = takesLastCopies
		}
		for _, n := range w.all {
			d := n.store.Disk(0)
			hasSpace := (d.Used+uint64(w.blockSize)+200)*100 < d.Capacity*percent
			if count < copies && !n.isLost.Load() && hasSpace && !slices.Contains(w.listHolders(h), n.id) {
				return fmt.Sprintf("block %s has %d copies, and node %d uses %d of %d bytes", h.Short(), count, n.id, d.Used, d.Capacity)
			}
		}
	}
	return ""
}

// listHolders returns the nodes that are not lost, and have a file of the block that the log counts.
func (w *world) listHolders(h protocol.Hash) (ids []uint32) {
	w.mu.Lock()
	b, _, err := state.BlockRow(w.table, h)
	w.mu.Unlock()
	w.must(err)
	for _, c := range b.Copies {
		if _, err := w.all[c.Node-1].store.Stat(h); err == nil && !w.all[c.Node-1].isLost.Load() {
			ids = append(ids, c.Node)
		}
	}
	return ids
}

func (w *world) countCopies(h protocol.Hash) int { return len(w.listHolders(h)) }

func (w *world) sumStored() (sum uint64) {
	for _, n := range w.all {
		sum += n.store.Disk(0).Used
	}
	return sum
}

func (w *world) count(event string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.Counts[event]++
}

// Propose, View and LeadershipAge implement dispatch.Log.
func (w *world) Propose(_ context.Context, c *record.Command) (*record.Result, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	led, term := w.LeadershipAge()
	c.LedMs, c.LedTerm = uint64(led), term
	if r := w.result.Apply(w.machine, term, led, c); r != nil {
		if w.afterEntry != nil {
			w.afterEntry(c)
		}
		return r, nil
	}
	return nil, protocol.Errorf(protocol.Internal, "%s", w.result.Failure)
}

func (w *world) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.table.View(), nil
}

func (w *world) LeadershipAge() (ms int64, term uint64) {
	return time.Since(w.ledSince).Milliseconds(), w.term
}
