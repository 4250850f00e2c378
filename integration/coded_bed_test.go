//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	codedBucket = "coded"
	// smallestPut is just too large for an object to be stored in the metadata.
	smallestPut = 4200
	// codedSize is the size of the objects of putStripes. Each is one block.
	codedSize = 40 << 10
)

// sixThree is the code 6+3.
const sixThree = protocol.Code(6<<8 | 3)

// codedBed is a cluster whose bucket codedBucket has the code 6+3.
type codedBed struct {
	*operator
	sdk      *client.Client
	random   *rand.Rand
	contents map[string][]byte
	// codable counts the blocks that awaitCoded expects in stripes.
	codable uint64
}

// newCodedBed starts a cluster in which blocks wait for their stripes until awaitCoded.
func newCodedBed(t *testing.T, nodes int, metaFlags ...string) *codedBed {
	t.Helper()
	c, ctx := startCluster(t, cluster.Config{Metaservers: 1, Blockservers: nodes, MetaFlags: metaFlags})
	b := &codedBed{random: chance.New(t), contents: map[string][]byte{}}
	b.connect(t, ctx, c)
	for _, m := range c.Block {
		// A backup of the metadata may have stored the first blocks before this node registered.
		b.awaitState(m, pb.NodeState_NODE_STATE_UP)
	}
	setCode(t, ctx, b.sdk, codedBucket, sixThree)
	b.setWork(&pb.WorkSetRequest{Pause: 1 << state.ClassCode})
	return b
}

func (b *codedBed) connect(t *testing.T, ctx context.Context, c *cluster.Cluster) {
	sdk := openClient(t, ctx, c)
	t.Cleanup(func() { _ = sdk.Close() })
	b.operator, b.sdk = newOperator(t, ctx, c), sdk
}

// setCode gives a bucket a code, and lets blocks be coded and deleted without delay.
func setCode(t *testing.T, ctx context.Context, sdk *client.Client, bucket string, code protocol.Code) {
	t.Helper()
	var err error
	defer func() {
		if err != nil {
			t.Logf("the last refusal: %v", err)
		}
	}()
	// A new leader does not know yet that its nodes make pieces.
	wait.Within(t, ctx, "the code to be accepted", func() bool {
		_, err = sdk.SetBucket(ctx, bucket, client.BucketChange{Code: &code})
		return err == nil
	})
	q := &pb.WorkSetRequest{GraceMs: new(uint64(0)), CodeAfterMs: new(uint64(1)), TranquilityPercent: new(uint32(0))}
	if err := sdk.Ask(ctx, protocol.PathWorkSet, q, &pb.WorkSetAnswer{}); err != nil {
		t.Fatal(err)
	}
}

func (b *codedBed) setWork(q *pb.WorkSetRequest) {
	b.t.Helper()
	if err := b.sdk.Ask(b.ctx, protocol.PathWorkSet, q, &pb.WorkSetAnswer{}); err != nil {
		b.t.Fatal(err)
	}
}

func (b *codedBed) put(bucket, name string, content []byte, opts ...client.Option) {
	b.t.Helper()
	if _, err := b.sdk.Put(b.ctx, bucket, name, bytes.NewReader(content), opts...); err != nil {
		b.t.Fatalf("put %s/%s: %v", bucket, name, err)
	}
	if bucket == codedBucket {
		b.contents[name] = content
	}
}

// putStripes stores the blocks of n full stripes, as the objects "0", "1" and so on.
func (b *codedBed) putStripes(n int) { b.putStripesOf(n, codedSize) }

func (b *codedBed) putStripesOf(n, blockSize int) {
	b.t.Helper()
	for i := range n * sixThree.Data() {
		b.put(codedBucket, fmt.Sprint(i), randomBytes(b.random, blockSize))
		b.codable++
	}
}

// putOddObjects stores a text whose blocks compress to different sizes, with a last block that is too short for a
// stripe, and an object that is too small for one.
func (b *codedBed) putOddObjects() {
	b.t.Helper()
	const blockSize = 100 << 10
	text := hex.AppendEncode(nil, randomBytes(rand.New(rand.NewPCG(1, 2)), (sixThree.Data()*blockSize+smallestPut)/2))
	b.put(codedBucket, "text", text, client.WithBlockSize(blockSize))
	b.put(codedBucket, "small", randomBytes(b.random, smallestPut))
	b.codable += uint64(sixThree.Data())
}

// awaitCounters waits for a state of the counters, and returns them.
func (b *codedBed) awaitCounters(what string, reached func(*pb.Counters) bool) (n *pb.Counters) {
	b.t.Helper()
	done, begun := false, time.Now()
	defer func() {
		if b.t.Logf("waited %.1f s for %s", time.Since(begun).Seconds(), what); !done {
			b.t.Logf("the last counters: %v", n)
		}
	}()
	wait.Within(b.t, b.ctx, what, func() bool {
		status, err := b.sdk.Status(b.ctx)
		if err == nil {
			n = status.GetCounters()
			done = reached(n)
		}
		return done
	})
	return n
}

// isSettled reports whether all stripes are sealed and whole, and the nodes have only the files that they need.
func (b *codedBed) isSettled(n *pb.Counters) bool {
	pending := n.GetWaitingBlocks() + n.GetFormingStripes() + n.GetEndingStripes() + n.GetMovingBlocks() + n.GetUnderReplicatedBlocks()
	if pending > 0 || len(n.GetStripesByLack()) > 1 || n.GetStripedCopiesBytes() != n.GetCodedStoredBytes()+n.GetSpentStoredBytes()+n.GetParityStoredBytes() {
		return false
	}
	return b.countFiles() == n.GetCountedCopies()
}

func (b *codedBed) countFiles() (files uint64) {
	for _, m := range b.c.Block {
		files += uint64(countMemberFiles(b.t, m))
	}
	return files
}

// awaitCoded waits until all codable blocks are coded.
func (b *codedBed) awaitCoded() *pb.Counters {
	b.t.Helper()
	b.setWork(&pb.WorkSetRequest{Resume: 1 << state.ClassCode})
	return b.awaitCounters("all blocks to be coded", func(n *pb.Counters) bool {
		return n.GetCodedBlocks() == b.codable && b.isSettled(n)
	})
}

func (b *codedBed) checkReads() {
	b.t.Helper()
	checkReadsBack(b.t, b.ctx, b.sdk, codedBucket, b.contents)
}

// holdersOf returns the nodes with a file of this block.
func (b *codedBed) holdersOf(content []byte) (holders []*cluster.Member) {
	for _, m := range b.c.Block {
		if _, err := os.Stat(fileOfBlock(m, content)); err == nil {
			holders = append(holders, m)
		}
	}
	return holders
}

func fileOfBlock(m *cluster.Member, content []byte) string {
	h := protocol.HashOf(content).String()
	return filepath.Join(m.Data, "data", h[:2], h[2:4], h)
}

// destroy kills a node and deletes its folder. It returns the number by which the metadata still knows it.
func (b *codedBed) destroy(m *cluster.Member) uint32 {
	b.t.Helper()
	id := b.nodeID(m)
	m.Kill()
	if err := os.RemoveAll(m.Data); err != nil {
		b.t.Fatal(err)
	}
	b.c.Block = slices.DeleteFunc(b.c.Block, func(o *cluster.Member) bool { return o == m })
	return id
}

// giveUp removes nodes, and waits until the counters no longer have their copies. It does not wait for their pieces to be
// made again.
func (b *codedBed) giveUp(nodes ...uint32) {
	b.t.Helper()
	for _, id := range nodes {
		if err := b.Remove(b.ctx, id, true); err != nil {
			b.t.Fatalf("remove node %d: %v", id, err)
		}
	}
	wait.Within(b.t, b.ctx, "the records to forget the removed nodes", func() bool {
		list, err := b.Nodes(b.ctx, false, true)
		return err == nil && !slices.ContainsFunc(list, func(n *pb.NodeInfo) bool {
			return slices.Contains(nodes, n.GetNode().GetNode()) && n.GetCopies() > 0
		})
	})
}

// checkNothingRemains deletes all objects. Then no row and no file may be left.
func (b *codedBed) checkNothingRemains(bucket string) {
	b.t.Helper()
	b.runCommand("rm", "-r", bucket+"/")
	b.awaitCounters("all rows and files to go", func(n *pb.Counters) bool {
		return n.GetSealedStripes()+n.GetParityBlocks()+n.GetSpentBlocks() == 0 && b.isSettled(n) && isEmpty(b.t, b.ctx, b.c, b.sdk)
	})
	checkNoDrift(b.t, b.ctx, b.c)
}

// checkRefused runs a command that must fail with this text.
func (b *codedBed) checkRefused(want string, args ...string) {
	b.t.Helper()
	text, err := b.c.Command(b.ctx, args...).CombinedOutput()
	if b.t.Logf("ashlar %v:\n%s", args, text); err == nil || !bytes.Contains(text, []byte(want)) {
		b.t.Fatalf("want a failure with %q, got %v", want, err)
	}
}

// awaitAccepted runs a command until it succeeds.
func (b *codedBed) awaitAccepted(args ...string) {
	b.t.Helper()
	var text []byte
	defer func() { b.t.Logf("ashlar %v:\n%s", args, text) }()
	wait.Within(b.t, b.ctx, fmt.Sprint("ashlar ", args), func() (ok bool) {
		out, err := b.c.Command(b.ctx, args...).CombinedOutput()
		if b.ctx.Err() == nil {
			text = out
		}
		return err == nil
	})
}
