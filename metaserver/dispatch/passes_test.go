package dispatch_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const passBlocks = 120

// passNodes is the size of a cluster whose blocks are spread over the partitions, and crowdedNodes of one whose
// sections have runs.
const passNodes, crowdedNodes = 12, 30

// passBed has so many blocks that inventories share their sections. Each node's is read only once.
type passBed struct {
	*bed
	// texts are the contents of the blocks.
	texts []string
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
		b.addBlock(fmt.Sprint("block", i), i%passNodes+1, (i+1)%passNodes+1, (i+2)%passNodes+1)
	}
	return b
}

// crowdedTexts has the contents of blocks for each of a few partitions.
var crowdedTexts = sync.OnceValue(func() (texts [crowdedNodes / 3][]string) {
	const perPartition, apart = 48, protocol.Partitions / len(texts)
	for i, found := 0, 0; found < perPartition*len(texts); i++ {
		text := strconv.Itoa(i)
		h := protocol.HashOf([]byte(text))
		if p := state.PartitionOf(h[:]); p%apart == 0 && p/apart < len(texts) && len(texts[p/apart]) < perPartition {
			texts[p/apart], found = append(texts[p/apart], text), found+1
		}
	}
	return texts
})

// newCrowdedBed has up to 48 blocks in each of a few partitions, and other nodes for each of these.
func newCrowdedBed(t *testing.T, perPartition int) *passBed {
	b := &passBed{bed: newBed(t, crowdedNodes)}
	for p, texts := range crowdedTexts() {
		first := uint32(p)*3 + 1
		for _, text := range texts[:perPartition] {
			b.addBlock(text, first, first+1, first+2)
		}
	}
	return b
}

func (b *passBed) addBlock(text string, nodes ...uint32) {
	b.texts = append(b.texts, text)
	b.commitObject(text, nodes...)
}

// start runs a leader, until end is called.
func (b *passBed) start(section int) (end func()) {
	timing := quickTiming
	timing.WalkSection, timing.WalkRest = section, time.Hour
	return b.runDispatcher(dispatch.New(dispatch.Config{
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

func (b *passBed) QueryInventory(ctx context.Context, addr string, q *pb.InventoryRequest) (*pb.InventoryPage, error) {
	if q.Kind == pb.InventoryRequest_SCRUBBED {
		return b.bed.QueryInventory(ctx, addr, q)
	}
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
	return b.bed.QueryInventory(ctx, addr, q)
}

// Propose implements dispatch.Log. It checks that no node is trusted while it has a suspect copy.
func (b *passBed) Propose(ctx context.Context, c *record.Command) (*record.Result, error) {
	for _, item := range c.GetDrop().GetItems() {
		b.dropped.Store(fileOnNode{protocol.Hash(item.Hash), item.Node}, true)
	}
	if taken := c.GetInventoryTaken(); taken != nil {
		for _, text := range b.texts {
			for _, held := range b.blockRow(text).Copies {
				if held.Node == taken.Node && state.HeldVersion(held).Less(state.VersionFromPB(taken.Due)) {
					b.t.Errorf("node %d is trusted, and its copy of %s was not confirmed", taken.Node, text)
				}
			}
		}
	}
	return b.bed.Propose(ctx, c)
}

// loseFiles takes one copy of each block, and tells nobody.
func (b *passBed) loseFiles() {
	for i, text := range b.texts {
		n := b.nodes[b.blockRow(text).Copies[i%3].Node-1]
		n.withLock(func() { delete(n.files, protocol.HashOf([]byte(text))) })
	}
}

// addStrays puts a file of each block on a node that has no copy of it.
func (b *passBed) addStrays(random *rand.Rand) {
	for _, text := range b.texts {
		row := b.blockRow(text)
		others := slices.DeleteFunc(slices.Clone(b.nodes), func(n *node) bool { return hasNode(row.Copies, n.id) })
		others[random.IntN(len(others))].addFile(protocol.HashOf([]byte(text)), strayVersion)
	}
}

func hasNode(held []*record.Held, node uint32) bool {
	return slices.ContainsFunc(held, func(c *record.Held) bool { return c.Node == node })
}

// strayVersion is that of the files that a test puts on nodes. An order that touches one raises it.
var strayVersion = protocol.Version{Generation: 1, Counter: 1}

type fileOnNode struct {
	hash protocol.Hash
	node uint32
}

// findDifference returns "" if each block has three counted copies that exist, and no other file. With mayRace,
// it accepts a stray if the inventory has acted on it, and the state has overtaken that.
func (b *passBed) findDifference(mayRace bool) string {
	for _, text := range b.texts {
		h, row := protocol.HashOf([]byte(text)), b.blockRow(text)
		if len(row.Copies) < 3 || len(row.Drops) > 0 {
			return fmt.Sprintf("%s has the record %v", text, row)
		}
		for _, n := range b.nodes {
			var v protocol.Version
			n.withLock(func() { v = n.files[h] })
			if v.IsZero() != hasNode(row.Copies, n.id) {
				continue
			}
			// The loss or drop of another copy raises the floor, which voids a claim that is in flight. A drop is
			// refused if a copy that it relies on has become suspect.
			_, refused := b.dropped.Load(fileOnNode{h, n.id})
			voided := v != strayVersion && v.Less(state.VersionFromPB(row.Floor))
			if v.IsZero() || !mayRace || !voided && !refused {
				return fmt.Sprintf("%s has version %s on node %d, and the record %v", text, v, n.id, row)
			}
		}
	}
	return ""
}

func (b *passBed) waitForAgreement(mayRace bool) {
	b.t.Helper()
	if !wait.For(func() bool { return len(b.suspects()) == 0 && b.findDifference(mayRace) == "" }) {
		b.t.Fatalf("the nodes %d are suspect; %s", b.suspects(), b.findDifference(mayRace))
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
		b.waitForAgreement(false)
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
			b.addBlock(text, first, first+1, first+2)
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

// TestNodesCompareTheirRunsSideBySide: a partition is larger than a section, as from 300 million blocks on. Neither
// does each node scan all records, nor does the pass wait for the nodes of one partition after the other.
func TestNodesCompareTheirRunsSideBySide(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, perPartition := range []int{24, 48} {
		synctest.Test(t, func(t *testing.T) {
			const pageTime = 20 * time.Millisecond // After a longer page, a node would also rest.
			b, begun := newCrowdedBed(t, perPartition), time.Now()
			var lastPage atomic.Int64
			b.disturb = func(string) error {
				time.Sleep(pageTime)
				lastPage.Store(int64(time.Since(begun) / pageTime))
				return nil
			}
			b.start(2)
			blocks := int64(len(b.texts))
			time.Sleep(time.Duration(blocks/3) * pageTime)
			t.Logf("%d blocks: %d records scanned, in the time of %d pages", blocks, b.scanned.Load(), lastPage.Load())
			// The pass reads each record once, and so do three nodes. After each page of three files they look at one more.
			if n := b.scanned.Load(); n < 3*blocks || n > 6*blocks {
				t.Errorf("the inventories of %d nodes have scanned %d records, of %d", crowdedNodes, n, blocks)
			}
			if inTurn := blocks / 3; lastPage.Load() > inTurn*2/3 {
				t.Errorf("they took the time of %d pages; one partition after the other takes %d", lastPage.Load(), inTurn)
			}
		})
	}
}

func TestSlowNodeHoldsUpNoOtherInventory(t *testing.T) {
	tier.Need(t, tier.CI)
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

// TestPassesMissNothing: walks join anywhere, skip runs, fail, fall behind and become suspect. No inventory that has
// ended is repeated, so a range of hashes that one of them misses leaves a difference. Only a stray that has lost a
// race may stay, until the next inventory.
func TestPassesMissNothing(t *testing.T) {
	tier.Need(t, tier.CI)
	seeds := chance.New(t)
	for round := range tier.Sample(2, 12, 400) {
		random := rand.New(rand.NewPCG(seeds.Uint64(), 0))
		synctest.Test(t, func(t *testing.T) {
			b, section := newPassBed(t), 1+random.IntN(6)
			if round%2 == 1 {
				b, section = newCrowdedBed(t, 12), 1+random.IntN(2)
			}
			b.loseFiles()
			b.addStrays(random)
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
			end := b.start(section)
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
			b.waitForAgreement(true)
			end()
			b.start(section)
			b.waitForAgreement(false)
		})
	}
}
