//go:build scenarios || mutants

package repair

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	twoOne, twoTwo = 2<<8 | 1, 2<<8 | 2
	// blocksOfBucket is even, so that all of them find a stripe.
	blocksOfBucket = 12
)

// history is a cluster with two buckets, and what an operator and bad luck do to it.
type history struct {
	level, clusters uint32
	// buckets has the first replication factor of each, and percentUsed how full each node is at first.
	buckets     [2]uint32
	percentUsed []int
	steps       []step
}

type step struct {
	kind stepKind
	// at is a bucket or a node, and redundancy a replication factor or an erasure code.
	at         int
	redundancy uint32
	hasConsent bool
	wait       time.Duration
}

type stepKind string

const (
	setBucket        stepKind = "bucket"
	setCluster       stepKind = "cluster"
	pauseConversions stepKind = "pause"
	pauseCoding      stepKind = "pause coding"
	resumeWork       stepKind = "resume"
	electLeader      stepKind = "election"
	loseNode         stepKind = "loss"
)

// knownHistories each need one rule, which integration/mutants leaves out.
var knownHistories = map[string]history{
	"more copies than fit": {10, 3, [2]uint32{1, 1}, []int{70, 70, 70, 70}, []step{{kind: setBucket, redundancy: 4}, {kind: setBucket, at: 1, redundancy: 4}}},
	"the cluster's factor falls below a bucket's": {10, 3, [2]uint32{}, []int{30, 30, 30, 30}, []step{
		{kind: pauseConversions}, {kind: setBucket, redundancy: 3}, {kind: setCluster, redundancy: 1, wait: 20 * time.Second},
	}},
	"copies give way to a code": {11, 1, [2]uint32{3, 1}, []int{30, 30, 30, 30}, []step{
		{kind: pauseCoding}, {kind: setBucket, redundancy: twoTwo, wait: 20 * time.Second},
	}},
}

func drawHistory(seed uint64) history {
	rng := rand.New(rand.NewPCG(seed, 0x6368616e6765))
	h := history{level: seeded.Pick[uint32](rng, 10, 11, 11), clusters: 1 + rng.Uint32N(3), buckets: [2]uint32{rng.Uint32N(4), rng.Uint32N(4)}}
	fullest := seeded.Pick(rng, 20, 60, 85)
	for range 4 + rng.IntN(3) {
		h.percentUsed = append(h.percentUsed, fullest-rng.IntN(fullest/2))
	}
	for range 8 {
		s := step{
			kind: seeded.Pick(rng, setBucket, setBucket, setBucket, setBucket, setCluster, setCluster, pauseConversions, pauseCoding, resumeWork, electLeader),
			at:   rng.IntN(2), redundancy: seeded.Pick[uint32](rng, 0, 1, 2, 3, 4, twoOne, twoTwo), hasConsent: rng.IntN(4) > 0,
			wait: seeded.Pick(rng, 0, time.Second, 15*time.Second),
		}
		if s.kind == setCluster {
			s.redundancy = 1 + rng.Uint32N(3)
		}
		h.steps = append(h.steps, s)
	}
	if rng.IntN(3) == 0 {
		h.steps = slices.Insert(h.steps, rng.IntN(len(h.steps)), step{kind: loseNode, at: rng.IntN(len(h.percentUsed))})
	}
	return h
}

func TestChangesOfRedundancy(t *testing.T) {
	events := map[string]int{}
	try := func(name string, h history) {
		r := h.run(t)
		if r.Failure != "" {
			t.Fatalf("%s: %s\n%+v", name, r.Failure, h)
		}
		for event, n := range r.Counts {
			events[event] += n
		}
	}
	for name, h := range knownHistories {
		try(name, h)
	}
	count := cmp.Or(*seeds, tier.Pick[uint64](2, 24, 600))
	for seed := *first; seed < *first+count; seed++ {
		try(fmt.Sprint("seed ", seed), drawHistory(seed))
	}
	t.Logf("%d seeds from %d: %v", count, *first, events)
	for _, event := range []string{"dropped", "sealed", "dissolved", "waits for space", "converted all"} {
		if count >= 24 && events[event] == 0 {
			t.Errorf("never happened: %s", event)
		}
	}
}

// changes is a world that follows a history.
type changes struct {
	*world
	history
	// least is the redundancy, in copies, below which no entry may take a block, and strength what the log has counted last.
	least, strength []int
	// mayKeepMore is set for a bucket whose objects need not follow a weaker setting.
	mayKeepMore [2]bool
	stopLeader  func()
}

func (h history) run(t *testing.T) (result seeded.Result) {
	synctest.Test(t, func(t *testing.T) {
		s := shape{nodes: len(h.percentUsed), blockSize: protocol.MinCodedSize + 1000, rate: 10 << 20}
		c := &changes{world: &world{shape: s, t: t, begun: time.Now()}, history: h}
		c.result.Counts = map[string]int{}
		c.fill()
		c.afterEntry = c.checkEntry
		c.stopLeader = c.lead()
		for _, s := range h.steps {
			c.take(s)
			<-time.After(s.wait)
		}
		c.take(step{kind: resumeWork})
		for begun := time.Now(); time.Since(begun) < 3*time.Minute && c.findUnconverted() != ""; {
			<-time.After(5 * time.Second)
		}
		c.stopLeader()
		c.checkEnd()
		result = c.result
	})
	return result
}

func nameOfBucket(at int) string { return fmt.Sprint("bucket", at) }

func (c *changes) fill() {
	c.found(&record.Settings{Redundancy: c.clusters, Quorum: 1, FeatureLevel: c.level})
	c.pause(0)
	for at, copies := range c.buckets {
		c.apply(&record.Command{Body: &record.Command_PutBucket{PutBucket: c.draftPut(at, copies)}})
	}
	placing, err := state.ReadPlacing(c.table)
	c.must(err)
	var contents [][]byte
	var holders [][]uint32
	held := make([]int, c.nodes)
	for i := range 2 * blocksOfBucket {
		contents = append(contents, storetest.Random(uint64(i), c.blockSize))
		c.hashes = append(c.hashes, protocol.HashOf(contents[i]))
		holders = append(holders, placing.WantedFor(c.hashes[i][:], uint32(c.worthOf(i/blocksOfBucket))))
		for _, id := range holders[i] {
			held[id-1]++
		}
		c.least, c.strength = append(c.least, len(holders[i])), append(c.strength, len(holders[i]))
	}
	for i, n := range c.all {
		n.start(uint64(max(held[i], 4) * (c.blockSize + 200) * 100 / c.history.percentUsed[i]))
	}
	for i := range contents {
		c.put(nameOfBucket(i/blocksOfBucket), contents[i], holders[i])
	}
}

func (c *changes) worthOf(bucket int) int {
	return int(state.WorthOf(cmp.Or(c.buckets[bucket], c.clusters)))
}

func (c *changes) readCluster() *record.Cluster {
	c.mu.Lock()
	defer c.mu.Unlock()
	row, err := state.ClusterRow(c.table)
	c.must(err)
	return row
}

// draftPut returns the command that the API would make. It asks no plan, because a wrong one must be harmless.
func (c *changes) draftPut(at int, redundancy uint32) *record.PutBucket {
	c.mu.Lock()
	defer c.mu.Unlock()
	present, err := state.BucketSettings(c.table, &pb.BucketGetRequest{Bucket: nameOfBucket(at)})
	c.must(err)
	copies, code := state.SplitRedundancy(redundancy)
	return &record.PutBucket{
		Bucket: nameOfBucket(at), Redundancy: copies, Code: uint32(code), IfVersion: present.GetBucket().GetVersion(),
		Convert: code != 0 || present.GetBucket().GetCode() != 0, AcceptZoneLoss: code != 0,
	}
}

func (c *changes) take(s step) {
	switch s.kind {
	case setBucket:
		q := c.draftPut(s.at, s.redundancy)
		q.MayWeaken = s.hasConsent
		c.changeModel(func() {
			c.buckets[s.at], c.mayKeepMore[s.at] = s.redundancy, !s.hasConsent || c.level < state.LowersCopiesLevel
			if s.hasConsent || c.level < state.LowersCopiesLevel { // At that level, only the API asks for consent.
				c.allowLess(s.at)
			}
		})
		c.apply(&record.Command{Body: &record.Command_PutBucket{PutBucket: q}})
	case setCluster:
		c.changeModel(func() {
			c.clusters = s.redundancy
			c.allowLess(0)
			c.allowLess(1)
		})
		q := &record.SetRedundancy{IfVersion: c.readCluster().SettingsVersion, Asked: &pb.ClusterSetRequest{Redundancy: s.redundancy}}
		c.apply(&record.Command{Body: &record.Command_SetRedundancy{SetRedundancy: q}})
	case pauseConversions:
		c.pause(1 << state.PausedConvert)
	case pauseCoding:
		c.pause(1 << state.ClassCode)
	case resumeWork:
		c.pause(0)
	case electLeader:
		c.stopLeader()
		c.stopLeader = c.lead()
	case loseNode:
		c.stopLeader()
		c.all[s.at].isLost.Store(true)
		c.stopLeader = c.lead()
	}
}

func (c *changes) changeModel(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *changes) allowLess(bucket int) {
	for i := bucket * blocksOfBucket; i < (bucket+1)*blocksOfBucket; i++ {
		c.least[i] = min(c.least[i], c.worthOf(bucket))
	}
}

func (c *changes) pause(classes uint32) {
	row := c.readCluster()
	row.Settings.PausedClasses, row.Settings.CodeAfterMs, row.Settings.RecodeWithinMs = classes, 1000, 1000
	c.apply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: row.Settings, IfVersion: row.SettingsVersion}}})
}

func (c *changes) checkEntry(command *record.Command) {
	for event, happened := range map[string]bool{
		"dropped": command.GetDrop() != nil, "sealed": command.GetSealStripes() != nil, "dissolved": command.GetDissolveStripes() != nil,
	} {
		if happened {
			c.result.Counts[event]++
		}
	}
	cluster, err := state.ClusterRow(c.table)
	c.result.Require(err)
	for i, h := range c.hashes {
		b, _, errRow := state.BlockRow(c.table, h)
		strength, err := state.Strength(c.table, cluster, b)
		c.result.Require(cmp.Or(errRow, err))
		if strength+c.countLostCopiesIn(command.GetDrop(), h) < min(c.strength[i], c.least[i]) {
			c.result.Fail("redundancy", "%T takes block %d from %d to %d, and it must keep %d: %v", command.Body, i, c.strength[i], strength, c.least[i], b)
		}
		c.strength[i] = strength
		if isSettled(b, c.buckets[i/blocksOfBucket], c.clusters) {
			c.least[i] = max(c.least[i], c.worthOf(i/blocksOfBucket))
		}
	}
	c.checkSpace()
}

// countLostCopiesIn counts the copies of a block that a command drops from lost nodes. The log has counted them until
// then, but they protect nothing.
func (c *changes) countLostCopiesIn(drop *record.Drop, h protocol.Hash) (count int) {
	for _, item := range drop.GetItems() {
		if protocol.Hash(item.Hash) == h && c.all[item.Node-1].isLost.Load() {
			count++
		}
	}
	return count
}

// isSettled reports whether a block asks for what its bucket has, and has exactly the files of that redundancy.
func isSettled(b *record.Block, buckets, clusters uint32) bool {
	asked := clusters
	if len(b.Levels) > 0 {
		asked = b.Levels[0].Redundancy
	}
	copies, code := state.SplitRedundancy(asked)
	switch {
	case asked != cmp.Or(buckets, clusters):
		return false
	case code == 0:
		return len(b.Stripes) == 0 && len(b.Copies) == int(copies)
	case len(b.Stripes) == 0:
		return b.LeftOver && len(b.Copies) == int(max(state.CopiesLike(code), clusters))
	}
	return len(b.Stripes) == 1 && b.Stripes[0].Code == uint32(code) && state.IsCoded(b) && len(b.Copies) == 1
}

// checkSpace allows a full disk only after a loss that has left some block without redundancy.
func (c *changes) checkSpace() {
	for _, h := range c.hashes {
		b, _, err := state.BlockRow(c.table, h)
		c.result.Require(err)
		working := slices.DeleteFunc(slices.Clone(b.Copies), func(held *record.Held) bool { return c.all[held.Node-1].isLost.Load() })
		c.hadLastCopy = c.hadLastCopy || len(working) < len(b.Copies) && len(working) <= 1
	}
	for _, n := range c.all {
		if d := n.store.Disk(0); d.Used*100 > d.Capacity*88 && !c.hadLastCopy {
			c.result.Fail("space", "node %d uses %d of %d bytes", n.id, d.Used, d.Capacity)
		}
	}
}

func (c *changes) findUnconverted() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, h := range c.hashes {
		b, _, err := state.BlockRow(c.table, h)
		c.must(err)
		bucket := i / blocksOfBucket
		if !isSettled(b, c.buckets[bucket], c.clusters) && (!c.mayKeepMore[bucket] || c.strength[i] < c.worthOf(bucket)) {
			return fmt.Sprintf("block %d: %v", i, b)
		}
	}
	return ""
}

func (c *changes) checkEnd() {
	switch unconverted := c.findUnconverted(); {
	case unconverted == "":
		c.count("converted all")
	case slices.ContainsFunc(c.all, func(n *node) bool { return n.isLost.Load() }):
	case slices.ContainsFunc(c.all, func(n *node) bool { return !c.hasSpaceOn(n) }):
		c.count("waits for space")
	default:
		c.result.Fail("conversion", "%s", unconverted)
	}
}

func (c *changes) hasSpaceOn(n *node) bool {
	d := n.store.Disk(0)
	return (d.Used+uint64(c.blockSize)+200)*100 < d.Capacity*takesOrders
}
