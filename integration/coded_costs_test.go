//go:build scenarios

package integration_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These tests measure what the code 6+3 costs. They fail if space or traffic is above its limit, and only report speeds.

// copiesBucket has three copies, for comparison.
const copiesBucket = "copies"

func checkLimit(t *testing.T, what string, got, limit float64) {
	t.Helper()
	if t.Logf("%s: %.3f, limit %.2f", what, got, limit); !(got <= limit) { // also for 0/0
		t.Errorf("%s is above its limit", what)
	}
}

// overhead is the space of all stripes, as a multiple of the blocks in them that objects use.
func overhead(n *pb.Counters) float64 {
	return float64(n.GetStripedCopiesBytes()) / float64(n.GetCodedStoredBytes())
}

// settle codes what can be coded, and waits until all work is done.
func (b *codedBed) settle() *pb.Counters {
	b.t.Helper()
	b.setWork(&pb.WorkSetRequest{Resume: 1 << state.ClassCode})
	defer b.setWork(&pb.WorkSetRequest{Pause: 1 << state.ClassCode})
	return b.awaitCounters("coding to end", func(n *pb.Counters) bool {
		garbage := n.GetUnreferenceLeft() + n.GetUnreferencedBlocks() + n.GetCondemnedBlocks()
		return garbage == 0 && b.isSettled(n) && !b.hasDueRecodes()
	})
}

// hasDueRecodes reports whether a stripe is at least a quarter spent. Only objects of one block show their stripes.
func (b *codedBed) hasDueRecodes() bool {
	for _, content := range b.contents {
		if len(content) != codedSize {
			continue
		}
		block, err := b.sdk.StatBlock(b.ctx, protocol.HashOf(content))
		if err != nil {
			return true
		}
		for _, s := range block.Stripes {
			spent := slices.DeleteFunc(s.Pieces, func(p client.Piece) bool { return p.Use == "needed" || p.Use == "parity" })
			if 4*len(spent) >= s.Code.Data() {
				return true
			}
		}
	}
	return false
}

func TestCodeCostsReplacements(t *testing.T) {
	tier.Need(t, tier.Release)
	const stripes, rounds, replacedInRound = 60, 20, 36
	b := newCodedBed(t, 10)
	b.putStripes(stripes)
	b.awaitCoded()
	var sum float64
	for round := range rounds {
		for range replacedInRound {
			b.put(codedBucket, fmt.Sprint(b.random.IntN(len(b.contents))), randomBytes(b.random, codedSize))
		}
		if n := b.settle(); round >= rounds/2 {
			sum += overhead(n)
		}
	}
	checkLimit(t, "mean space while single blocks are replaced", sum/(rounds/2), 1.70)
	b.checkReads()
}

// stripesOfBlocks returns the stripes of each block of the objects, which are cut into blocks of codedSize.
func (b *codedBed) stripesOfBlocks() map[protocol.Hash]string {
	b.t.Helper()
	stripes := map[protocol.Hash]string{}
	for _, content := range b.contents {
		for plain := range slices.Chunk(content, codedSize) {
			block, err := b.sdk.StatBlock(b.ctx, protocol.HashOf(plain))
			if err != nil {
				b.t.Fatal(err)
			}
			for _, s := range block.Stripes {
				stripes[protocol.HashOf(plain)] += s.ID
			}
		}
	}
	return stripes
}

func TestCodeCostsDeletions(t *testing.T) {
	tier.Need(t, tier.Release)
	const objects, blocks = 12, 200
	b := newCodedBed(t, 10)
	for i := range objects {
		b.put(codedBucket, fmt.Sprint(i), randomBytes(b.random, blocks*codedSize), client.WithBlockSize(codedSize))
	}
	b.settle()
	before := b.stripesOfBlocks()
	b.setWork(&pb.WorkSetRequest{RecodeWithinMs: new(uint64(1)), Resume: 1 << state.ClassCode})
	for i := 0; i < objects; i += 2 {
		if err := b.sdk.Delete(b.ctx, codedBucket, fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
		delete(b.contents, fmt.Sprint(i))
	}
	b.awaitCounters("the deleted blocks to go", func(n *pb.Counters) bool {
		return n.GetReferences() == objects/2*blocks && n.GetSpentBlocks() == 0 && b.isSettled(n)
	})
	recoded, after := 0, b.stripesOfBlocks()
	for h, stripes := range after {
		if stripes != before[h] {
			recoded++
		}
	}
	recoded += objects/2*blocks - len(after) // they have gone back to copies
	checkLimit(t, "blocks recoded per deleted block", float64(recoded)/(objects/2*blocks), 0.05)
	b.checkReads()
}

// sumSentBytes adds up the bytes of blocks that the nodes have sent.
func (b *codedBed) sumSentBytes() float64 {
	b.t.Helper()
	return sumOverNodes(b.t, b.c, "ashlar_blockserver_sent_bytes_total")
}

// sumOverNodes adds up one series of all blockservers.
func sumOverNodes(t testing.TB, c *cluster.Cluster, series string) (sum float64) {
	t.Helper()
	for _, m := range c.Block {
		answer, err := http.Get("http://" + m.Address + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(answer.Body) // a part fails to parse
		_ = answer.Body.Close()
		_, rest, _ := strings.Cut(string(text), "\n"+series+" ")
		number, _, _ := strings.Cut(rest, "\n")
		value, err := strconv.ParseFloat(number, 64)
		if err != nil {
			t.Fatalf("the metrics of %s: %v", m.Name, err)
		}
		sum += value
	}
	return sum
}

// measureRepair loses a node for good. It returns how many blocks were read for each of its files, and how many files
// were made again in a second.
func (b *codedBed) measureRepair() (reads, rate float64) {
	b.t.Helper()
	files, total := float64(countMemberFiles(b.t, b.c.Block[0])), b.countFiles()
	gone := b.destroy(b.c.Block[0])
	sent, begun := b.sumSentBytes(), time.Now()
	b.giveUp(gone)
	b.awaitCounters("the repair", func(n *pb.Counters) bool { return n.GetCountedCopies() == total && b.isSettled(n) })
	return (b.sumSentBytes() - sent) / codedSize / files, files / time.Since(begun).Seconds()
}

func (b *codedBed) drain(m *cluster.Member) {
	b.t.Helper()
	b.changeLayout("drain", &pb.NodeChange{Node: b.nodeID(m), Kind: pb.NodeChange_DRAIN})
	b.awaitState(m, pb.NodeState_NODE_STATE_DRAINED)
}

func TestCodeCostsTraffic(t *testing.T) {
	tier.Need(t, tier.Release)
	const stripes = 200
	b := newCodedBed(t, 12)
	b.putStripes(stripes)
	b.awaitCoded()

	drained := b.c.Block[len(b.c.Block)-1]
	pieces, sent := float64(countMemberFiles(t, drained)), b.sumSentBytes()
	b.drain(drained)
	b.awaitCoded()
	checkLimit(t, "reads per drained piece", (b.sumSentBytes()-sent)/codedSize/pieces, 1.1)

	reads, rate := b.measureRepair()
	checkLimit(t, "reads per lost piece", reads, 6.6)
	b.checkReads()

	copies := newCodedBed(t, 12)
	for i := range stripes * 3 {
		copies.put(copiesBucket, fmt.Sprint(i), randomBytes(copies.random, codedSize))
	}
	// The leader leaves new blocks to their writers for a while. After a drain they are as old as the coded ones.
	copies.drain(copies.c.Block[len(copies.c.Block)-1])
	copies.awaitAllPlaced()
	_, copyRate := copies.measureRepair()
	t.Logf("repair: %.0f files/s, %.0f %% of the rate of copying; the aim is 25 %%", rate, 100*rate/copyRate)
}

// measureRate calls do for each file, eight at a time, and returns the MiB per second.
func measureRate(t *testing.T, files map[string][]byte, do func(name string, content []byte) error) float64 {
	t.Helper()
	var group errgroup.Group
	group.SetLimit(8)
	begun, size := time.Now(), 0
	for name, content := range files {
		size += len(content)
		group.Go(func() error { return do(name, content) })
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	return float64(size) / (1 << 20) / time.Since(begun).Seconds()
}

func TestCodeCostsSpeed(t *testing.T) {
	tier.Need(t, tier.Release)
	const rounds = 5
	b := newCodedBed(t, 12)
	var zones []*pb.NodeChange
	var firstZone []*cluster.Member
	for i, m := range b.c.Block {
		if zones = append(zones, &pb.NodeChange{Node: b.nodeID(m), Kind: pb.NodeChange_ZONE, Zone: fmt.Sprint("room-", i%3)}); i%3 == 0 {
			firstZone = append(firstZone, m)
		}
	}
	b.changeLayout("three zones", zones...)
	// Only full blocks, so that all are coded.
	files := map[string]map[string][]byte{codedBucket: {}, copiesBucket: {}}
	for _, contents := range files {
		for i := range 12 {
			contents[fmt.Sprint(i)] = randomBytes(b.random, sixThree.Data()*protocol.DefaultBlockSize)
		}
	}
	// The buckets take turns, and the best round counts, because other load only slows a round down.
	compare := func(what string, aim int, do func(bucket, name string, content []byte) error) {
		rates := map[string]float64{}
		for range rounds {
			for bucket, contents := range files {
				rates[bucket] = max(rates[bucket], measureRate(t, contents, func(name string, content []byte) error { return do(bucket, name, content) }))
			}
		}
		t.Logf("%s: %.0f MiB/s, %.0f %% of the rate with copies; the aim is %d %%", what, rates[codedBucket], 100*rates[codedBucket]/rates[copiesBucket], aim)
	}
	get := func(bucket, name string, want []byte) error {
		r, err := b.sdk.Get(b.ctx, bucket, name)
		if err != nil {
			return err
		}
		if got, err := readAll(r); err != nil || !bytes.Equal(got, want) {
			return fmt.Errorf("%s/%s came back as %d bytes: %v", bucket, name, len(got), err)
		}
		return nil
	}
	compare("put", 95, func(bucket, name string, content []byte) error {
		for at := 0; at < len(content); at += protocol.DefaultBlockSize {
			content[at]++ // or the second round would be deduplicated
		}
		_, err := b.sdk.Put(b.ctx, bucket, name, bytes.NewReader(content), client.WithBlockSize(protocol.DefaultBlockSize))
		return err
	})
	b.settle()
	compare("get", 95, get)
	b.whileGone(firstZone[:1], func() { compare("get with a node down", 50, get) })
	b.whileGone(firstZone, func() { compare("get with a zone down", 25, get) })
}
