package dispatch_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/tier"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const passNodes, passBlocks = 12, 120

// passBed has so many blocks that inventories share their sections. Each node's is read only once.
type passBed struct {
	*bed
	// scanned counts the block records that were read by scans.
	scanned atomic.Int64
	// slow is the address of a node whose pages come only when resume is closed.
	slow   string
	resume chan struct{}
	// disturb is called before each page, unless it is nil. Its error is the answer.
	disturb func(addr string) error
	// dropped has a key fileOnNode for each drop that was proposed.
	dropped sync.Map
}

func newPassBed(t *testing.T) *passBed {
	b := &passBed{bed: newBed(t, passNodes), resume: make(chan struct{})}
	for i := range uint32(passBlocks) {
		b.commitObject(fmt.Sprint("block", i), i%passNodes+1, (i+1)%passNodes+1, (i+2)%passNodes+1)
	}
	return b
}

func (b *passBed) start(section int) {
	timing := quickTiming
	timing.WalkSection, timing.WalkRest = section, time.Hour
	b.runDispatcher(dispatch.New(dispatch.Config{
		Log: b, Nodes: b, Registry: prometheus.NewRegistry(), Timing: timing,
		Ping: func(context.Context, string) (*pb.BlockserverStatus, error) { return nil, nil },
	}), 1)
}

// View implements dispatch.Log.
func (b *passBed) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return scanCounter{b.rows.View(), &b.scanned}, nil
}

type scanCounter struct {
	state.View
	blocks *atomic.Int64
}

func (v scanCounter) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	return v.View.Scan(lower, upper, func(key, value []byte) bool {
		if key[0] == 'b' {
			v.blocks.Add(1)
		}
		return fn(key, value)
	})
}

// ReadInventoryPage implements dispatch.Nodes.
func (b *passBed) ReadInventoryPage(ctx context.Context, addr string, after protocol.Hash) (*pb.InventoryPage, error) {
	if b.disturb != nil {
		if err := b.disturb(addr); err != nil {
			return nil, err
		}
	}
	if addr == b.slow {
		select {
		case <-b.resume:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return b.bed.ReadInventoryPage(ctx, addr, after)
}

// Propose implements dispatch.Log. It checks that no node is trusted while it has a suspect copy.
func (b *passBed) Propose(ctx context.Context, c *record.Command) (*record.Result, error) {
	for _, item := range c.GetDrop().GetItems() {
		b.dropped.Store(fileOnNode{protocol.Hash(item.Hash), item.Node}, true)
	}
	if taken := c.GetInventoryTaken(); taken != nil {
		for i := range passBlocks {
			for _, held := range b.blockRow(fmt.Sprint("block", i)).Copies {
				if held.Node == taken.Node && state.HeldVersion(held).Less(state.VersionFromPB(taken.Due)) {
					b.t.Errorf("node %d is trusted, and its copy of block %d was not confirmed", taken.Node, i)
				}
			}
		}
	}
	return b.bed.Propose(ctx, c)
}

// loseFiles takes one copy of each block, and tells nobody.
func (b *passBed) loseFiles() {
	for i := range passBlocks {
		n := b.nodes[i%passNodes]
		n.withLock(func() { delete(n.files, protocol.HashOf(fmt.Append(nil, "block", i))) })
	}
}

// strayVersion is that of the files that a test puts on nodes. An order that touches one raises it.
var strayVersion = protocol.Version{Generation: 1, Counter: 1}

type fileOnNode struct {
	hash protocol.Hash
	node uint32
}

// findDifference returns "" if each block has three counted copies that exist, and each stray was touched or proposed
// for a drop. It may still be there: a drop of another copy voids the claim, and leaves it to the next inventory.
func (b *passBed) findDifference() string {
	for i := range passBlocks {
		text := fmt.Sprint("block", i)
		h, row := protocol.HashOf([]byte(text)), b.blockRow(text)
		var files []uint32
		for _, n := range b.nodes {
			var v protocol.Version
			n.withLock(func() { v = n.files[h] })
			if _, dropped := b.dropped.Load(fileOnNode{h, n.id}); v == strayVersion && !dropped {
				return fmt.Sprintf("nobody has seen the stray %s on node %d", text, n.id)
			}
			if !v.IsZero() {
				files = append(files, n.id)
			}
		}
		if len(row.Copies) < 3 || slices.ContainsFunc(row.Copies, func(c *record.Held) bool { return !slices.Contains(files, c.Node) }) {
			return fmt.Sprintf("%s has files on %d, and the record %v", text, files, row)
		}
	}
	return ""
}

func (b *passBed) waitForAgreement() {
	b.t.Helper()
	if !wait.For(func() bool { return len(b.suspects()) == 0 && b.findDifference() == "" }) {
		b.t.Fatalf("the nodes %d are suspect; %s", b.suspects(), b.findDifference())
	}
}

func (b *passBed) suspects() (ids []int) {
	rows, err := state.Nodes(b.rows.View())
	if err != nil {
		b.t.Fatal(err)
	}
	for i, row := range rows {
		if row.InventoryDue != nil {
			ids = append(ids, i+1)
		}
	}
	return ids
}

func TestOnePassServesAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPassBed(t)
		b.loseFiles()
		b.start(2)
		b.waitForAgreement()
		// Nodes that join later need a part of the records again.
		if n := b.scanned.Load(); n < passBlocks/2 || n > 3*passBlocks {
			t.Errorf("the inventories of %d nodes have scanned %d records, of %d", passNodes, n, passBlocks)
		}
	})
}

// TestPassStaysTogetherInLargePartitions: three nodes have all copies of a section, and are not taken for slow.
func TestPassStaysTogetherInLargePartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &passBed{bed: newBed(t, passNodes)}
		for i := range passBlocks {
			text := fmt.Sprint("block", i)
			first := uint32(protocol.HashOf([]byte(text))[0]>>6)*3 + 1
			b.commitObject(text, first, first+1, first+2)
		}
		b.disturb = func(string) error {
			time.Sleep(2 * quickTiming.WalkPause)
			return nil
		}
		b.start(6)
		time.Sleep(1000 * quickTiming.WalkPause)
		if n := b.scanned.Load(); n < passBlocks || n > 2*passBlocks {
			t.Errorf("the inventories of %d nodes have scanned %d records, of %d", passNodes, n, passBlocks)
		}
	})
}

func TestSlowNodeHoldsUpNoOtherInventory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPassBed(t)
		b.slow = nodeAddress(5)
		b.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
		b.start(2)
		wait.Until(t, "all others are trusted", func() bool { return slices.Equal(b.suspects(), []int{5}) })
		close(b.resume)
		wait.Until(t, "the slow node is trusted", func() bool { return len(b.suspects()) == 0 })
	})
}

// TestPassesMissNothing: walks join anywhere, fail, fall behind and become suspect. No inventory that has ended is
// repeated, so a range of hashes that one of them skips leaves a difference for good.
func TestPassesMissNothing(t *testing.T) {
	seeds := chance.New(t)
	for range tier.Pick(3, 20, 400) {
		random := rand.New(rand.NewPCG(seeds.Uint64(), 0))
		synctest.Test(t, func(t *testing.T) {
			b := newPassBed(t)
			b.loseFiles()
			for i := range passBlocks {
				b.nodes[(i+3+random.IntN(passNodes-3))%passNodes].addFile(protocol.HashOf(fmt.Append(nil, "block", i)), strayVersion)
			}
			var mu sync.Mutex
			draw := func(n int) int {
				mu.Lock()
				defer mu.Unlock()
				return random.IntN(n)
			}
			b.disturb = func(string) error {
				switch draw(50) {
				case 0:
					return protocol.Errorf(protocol.Unavailable, "no page")
				case 1, 2, 3:
					time.Sleep(time.Duration(draw(100)) * quickTiming.WalkPause)
				}
				return nil
			}
			b.start(1 + draw(6))
			for start := range 4 {
				time.Sleep(time.Duration(draw(40)) * quickTiming.WalkPause)
				// The node counts fewer acknowledgements than the records, as after a rollback of its disk.
				n := b.nodes[start*3+draw(3)]
				n.withLock(func() {
					b.registerNode(int(n.id-1), 2+start, 0)
					n.incarnation++
				})
				if !slices.Contains(b.suspects(), int(n.id)) {
					t.Fatalf("node %d is not suspect", n.id)
				}
			}
			b.waitForAgreement()
		})
	}
}
