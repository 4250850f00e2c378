//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

var (
	rebuildMiB     = flag.Int("rebuild.mib", 16, "size of the cluster's content in the reports of rebuild and drain")
	rebuildPaces   = flag.String("rebuild.tranquility", "0", "settings of tranquility that rebuilds are reported with")
	rebuildRate    = flag.Int("rebuild.rate", 25, "puts, and gets, a second of the foreground")
	rebuildSamples = flag.Int("rebuild.samples", 50, "puts, and gets, of the foreground that are waited for before the rebuild")
)

// reportBlock is the size of the objects in the reports. Each has one block.
const reportBlock = 1 << 20

// bed is a cluster with data, for one report.
type bed struct {
	t        *testing.T
	ctx      context.Context
	c        *cluster.Cluster
	o        *operator
	sdk      *client.Client
	contents [][]byte
	// places are the paths of the blocks' files below the folder of a node.
	places []string
	seed   uint64
}

// TestRebuildReport removes one of five blockservers that is lost for good, and drains one
// of five, while a steady foreground runs. It reports how long the copies take, compared
// with plain copies of the same files on the same disk, and how the foreground slows down.
// It tests that the copies are on the right nodes at the end, but not the times. With
// larger values of the flags rebuild.*, the figures become meaningful.
func TestRebuildReport(t *testing.T) {
	tier.Need(t, tier.Full)
	seed := chance.Seed(t)
	r := &report{title: fmt.Sprintf("%d objects of 1 MiB, 3 copies, 5 blockservers, %d CPUs, %d puts and %d gets a second, seed %d",
		*rebuildMiB, runtime.NumCPU(), *rebuildRate, *rebuildRate, seed)}
	for pace := range strings.SplitSeq(*rebuildPaces, ",") {
		t.Run("rebuild-"+pace, func(t *testing.T) { newBed(t, seed).reportRebuild(r.logTo(t), pace) })
	}
	t.Run("drain", func(t *testing.T) { newBed(t, seed).reportDrain(r.logTo(t)) })
	t.Logf("%s", r)
}

// newBed starts a cluster and fills it with objects.
func newBed(t *testing.T, seed uint64, metaFlags ...string) *bed {
	t.Helper()
	c, ctx := startCluster(t, cluster.Config{Blockservers: 5, MetaFlags: metaFlags})
	b := &bed{t: t, ctx: ctx, c: c, o: newOperator(t, ctx, c), sdk: openClient(t, ctx, c), seed: seed}
	t.Cleanup(func() { _ = b.sdk.Close() })
	b.o.runCommand("gc", "set", "--grace", "0s")
	random := rand.New(rand.NewPCG(seed, 0))
	numbers := make(chan int)
	var group sync.WaitGroup
	for range *rebuildMiB {
		content := randomBytes(random, reportBlock)
		h := protocol.HashOf(content).String()
		b.contents = append(b.contents, content)
		b.places = append(b.places, filepath.Join("data", h[:2], h[2:4], h))
	}
	for range 4 {
		group.Go(func() {
			for i := range numbers {
				if _, err := b.sdk.Put(ctx, "report", fmt.Sprint("set/", i), bytes.NewReader(b.contents[i])); err != nil {
					t.Errorf("put %d: %v", i, err)
				}
			}
		})
	}
	for i := range b.contents {
		numbers <- i
	}
	close(numbers)
	group.Wait()
	b.o.awaitAllPlaced()
	return b
}

// measureQuiet measures the foreground alone, before any data is copied.
func (b *bed) measureQuiet() latencies {
	f := b.startForeground("before")
	f.awaitMore(*rebuildSamples)
	f.finish()
	// Writes return before their third copy is stored. Wait for these copies.
	b.o.awaitAllPlaced()
	return f.sortedLatencies()
}

// reportRebuild removes a lost node and measures how long it takes to make its copies
// again. pace is the setting of tranquility.
func (b *bed) reportRebuild(r *report, pace string) {
	b.o.runCommand("gc", "set", "--tranquility", pace)
	before := b.measureQuiet()
	lost := b.c.Block[1]
	id := b.o.nodeID(lost)
	lost.Kill()
	files := b.measurePlainCopies(r, lost)

	f := b.startForeground("during")
	begun := time.Now()
	b.o.removeNode(lost)
	b.t.Logf("removed after %v", time.Since(begun))
	var written, took time.Duration
	wait.Within(b.t, b.ctx, "the lost copies to be made again", func() bool {
		if written == 0 && b.countAllFiles() >= 3*len(b.places) {
			written = time.Since(begun)
		}
		// New objects of the foreground often lack a copy for a moment. So the counters of
		// the cluster do not show when the rebuild has ended.
		took = time.Since(begun)
		return written > 0 && b.isForgotten(id) && b.o.unretiredLayout() == ""
	})
	f.finish()
	r.addCopy("copies made, tranquility "+pace, int64(b.countFilesOn(lost))*reportBlock, written)
	r.addCopy("no mention left, layouts retired", files, took)
	r.addForeground("rebuild, tranquility "+pace, before, f.sortedLatencies())
	b.o.awaitAllPlaced()
	b.checkContents()
}

// countAllFiles counts the files of the bed's objects on all running nodes.
func (b *bed) countAllFiles() (count int) {
	for _, m := range b.c.Block {
		if m.Running() {
			count += b.countFilesOn(m)
		}
	}
	return count
}

// countFilesOn counts the files of the bed's objects on one node.
func (b *bed) countFilesOn(m *cluster.Member) (count int) {
	for _, place := range b.places {
		if _, err := os.Stat(filepath.Join(m.Data, place)); err == nil {
			count++
		}
	}
	return count
}

// isForgotten reports whether the metadata no longer mentions a removed node.
func (b *bed) isForgotten(id uint32) bool {
	list, err := b.o.Nodes(b.ctx, false, true)
	if err != nil {
		return false
	}
	for _, n := range list {
		if n.GetNode().GetNode() == id {
			return n.GetWaitsFor() == ""
		}
	}
	return false
}

// reportDrain drains a node and measures how long that takes.
func (b *bed) reportDrain(r *report) {
	before := b.measureQuiet()
	going := b.c.Block[1]
	files := b.measurePlainCopies(r, going)
	f := b.startForeground("during")
	begun := time.Now()
	b.o.changeLayout("drain", &pb.NodeChange{Node: b.o.nodeID(going), Kind: pb.NodeChange_DRAIN})
	b.o.awaitState(going, pb.NodeState_NODE_STATE_DRAINED)
	took := time.Since(begun)
	f.finish()
	if n := countMemberFiles(b.t, going); n > 0 {
		b.t.Errorf("a drained node has %d files", n)
	}
	r.addCopy("drain", files, took)
	r.addForeground("drain", before, f.sortedLatencies())
	b.o.awaitAllPlaced()
	b.checkContents()
}

// measurePlainCopies measures how long it takes to copy the files of a node without
// Ashlar.
func (b *bed) measurePlainCopies(r *report, m *cluster.Member) (bytes int64) {
	b.t.Helper()
	from, to := filepath.Join(m.Data, "data"), b.t.TempDir()
	for _, way := range []struct {
		name string
		copy func(from, to string) (int64, error)
	}{{limitCp, copyThenSync}, {limitDurable, copyDurably}} {
		begun := time.Now()
		n, err := way.copy(from, filepath.Join(to, strconv.Itoa(len(way.name))))
		if err != nil {
			b.t.Fatal(err)
		}
		bytes = n
		r.addCopy(way.name, n, time.Since(begun))
	}
	return bytes
}

// checkContents reads all objects of the bed and compares their contents.
func (b *bed) checkContents() {
	b.t.Helper()
	for i, want := range b.contents {
		reader, err := b.sdk.Get(b.ctx, "report", fmt.Sprint("set/", i))
		var got []byte
		if err == nil {
			got, err = readAll(reader)
		}
		if err != nil || !bytes.Equal(got, want) {
			b.t.Fatalf("object %d reads as %d bytes, %v", i, len(got), err)
		}
	}
}
