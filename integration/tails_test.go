//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

const (
	// tailsSize is the size of the objects that the foreground puts and gets. Each is one block.
	tailsSize = 16 << 10
	// tailsRows is how many objects give lifecycle rules and backups something to do.
	tailsRows = 30_000
)

// disturbance is something that may raise the latency of users' requests.
type disturbance struct {
	name string
	// needsRows says that it works on the bucket "rows".
	needsRows bool
	// begin starts it. It lasts until isOver, or without that until the test ends.
	begin func(b *bed) (isOver func() bool)
}

// disturbances share one cluster, in this order.
var disturbances = []disturbance{
	{"nothing", false, func(*bed) func() bool { return nil }},
	{"slow-disk", false, func(b *bed) func() bool {
		delayCalls(b.t, b.ctx, b.c.Block[1], "fsync,fdatasync,pread64,sendfile", 500*time.Millisecond)
		return nil
	}},
	{"scrub", false, func(b *bed) func() bool {
		b.o.runCommand("scrub", "start")
		// Its status is seconds old. But a node has three fifths of the blocks, and verifies at most 52 of them a second.
		return afterDuration(time.Duration(len(b.contents)) * time.Second * 3 / 5 / 52)
	}},
	{"backup", true, func(b *bed) func() bool {
		ctx, cancel := context.WithCancel(b.ctx)
		var backups sync.WaitGroup
		backups.Go(func() {
			for ctx.Err() == nil {
				if out, err := b.c.Command(ctx, "cluster", "backup", "--into-blocks").CombinedOutput(); err != nil && ctx.Err() == nil {
					b.t.Errorf("backup: %v: %s", err, out)
					return
				}
			}
		})
		b.t.Cleanup(func() { cancel(); backups.Wait() })
		return nil
	}},
	{"lifecycle", true, func(b *bed) func() bool {
		all := lifecycle.Rule{ID: "all", Date: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}
		if err := b.sdk.SetLifecycle(b.ctx, "rows", lifecycle.Config{Rules: []lifecycle.Rule{all}}); err != nil {
			b.t.Fatal(err)
		}
		hasExpired := func(row int) bool {
			_, err := b.sdk.Stat(b.ctx, "rows", rowName(row))
			return protocol.KindOf(err) == protocol.NotFound
		}
		wait.Within(b.t, b.ctx, "the walk to begin", func() bool { return hasExpired(0) })
		return func() bool { return hasExpired(tailsRows - 1) }
	}},
	{"repair", false, func(b *bed) func() bool {
		lost := b.c.Block[1]
		lost.Kill()
		b.o.removeNode(lost)
		left := slices.Clone(b.places)
		return func() bool {
			for len(left) > 0 && b.countCopies(left[0]) >= 3 {
				left = left[1:]
			}
			return len(left) == 0
		}
	}},
	{"coding", false, func(b *bed) func() bool {
		const twoTwo = protocol.Code(2<<8 | 2)
		setCode(b.t, b.ctx, b.sdk, "report", twoTwo)
		coded := func() uint64 {
			status, _ := b.sdk.Status(b.ctx)
			return status.GetCounters().GetCodedStoredBytes()
		}
		return func() bool { return coded() >= uint64(len(b.contents)-twoTwo.Data())*reportBlock }
	}},
}

func afterDuration(d time.Duration) (isOver func() bool) {
	end := time.Now().Add(d)
	return func() bool { return time.Now().After(end) }
}

// countCopies counts the files of one of the bed's objects on all running nodes.
func (b *bed) countCopies(place string) (count int) {
	for _, m := range b.c.Block {
		if _, err := os.Stat(filepath.Join(m.Data, place)); err == nil && m.Running() {
			count++
		}
	}
	return count
}

func rowName(row int) string { return fmt.Sprintf("%06d", row) }

// TestTailsReport prints the 99th percentiles of small puts and gets in a quiet cluster, and during background work or
// with one slow disk. The row "nothing" shows the noise. It checks no time, and uses the flags rebuild.*.
func TestTailsReport(t *testing.T) {
	tier.Need(t, tier.Release)
	seed := chance.Seed(t)
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(w, feltHeader)
	shared, hasRows := newBed(t, seed, "--backup-every", "24h"), false
	set := objectSet{prefix: "small/", count: 200, size: tailsSize}
	shared.fillBucket("report", set.count, set.size, func(i int) string { return fmt.Sprint(set.prefix, i) })
	shared.measureTails("warm-up", set, afterDuration(3*time.Second))
	quiet := shared.measureTails("quiet", set, nil)
	for i, d := range disturbances {
		t.Run(d.name, func(t *testing.T) {
			b := *shared
			b.t, b.o = t, newOperator(t, b.ctx, b.c)
			if d.needsRows && !hasRows {
				b.fillBucket("rows", tailsRows, 200, rowName)
				hasRows = true
			}
			// The servers are busy before the work begins.
			early := b.startLoad("before "+d.name, tailsSize, set)
			early.awaitMore(*rebuildRate / 2)
			isOver := d.begin(&b)
			early.finish()
			during := b.measureTails(d.name, set, isOver)
			writeFeltRow(w, d.name+": put", quiet.puts, during.puts)
			writeFeltRow(w, d.name+": get", quiet.gets, during.gets)
			if isOver != nil && i+1 < len(disturbances) {
				wait.Within(t, b.ctx, "the work to end", isOver)
			}
		})
	}
	_ = w.Flush()
	t.Logf("%d MiB, %d puts and gets of 16 KiB a second, seed %d\n%s", *rebuildMiB, *rebuildRate, seed, &text)
}

// measureTails puts and gets until it has enough samples, or until isOver, which may be nil.
func (b *bed) measureTails(label string, set objectSet, isOver func() bool) latencies {
	f := b.startLoad(label, tailsSize, set)
	wait.Within(b.t, b.ctx, "enough samples", func() bool { return f.hasDone(*rebuildSamples) || isOver != nil && isOver() })
	f.finish()
	return f.sortedLatencies()
}

// fillBucket creates a bucket unless it exists, and stores objects with random content there.
func (b *bed) fillBucket(bucket string, count, size int, name func(int) string) {
	b.t.Helper()
	if _, err := b.sdk.CreateBucket(b.ctx, bucket, client.BucketChange{}); err != nil && protocol.KindOf(err) != protocol.BucketExists {
		b.t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(b.seed, uint64(size)))
	var puts errgroup.Group
	puts.SetLimit(64)
	for i := range count {
		content := randomBytes(random, size)
		puts.Go(func() error {
			_, err := b.sdk.Put(b.ctx, bucket, name(i), bytes.NewReader(content))
			return err
		})
	}
	if err := puts.Wait(); err != nil {
		b.t.Fatal(err)
	}
}
