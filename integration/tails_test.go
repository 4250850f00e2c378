package integration_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

const (
	// tailsSize is the size of the objects that the foreground puts and gets. Each is one block.
	tailsSize = 16 << 10
	// tailsRows is how many objects give lifecycle rules and backups something to do.
	tailsRows = 50_000
)

// disturbance is something that may raise the latency of users' requests.
type disturbance struct {
	name string
	// rows is how many small objects the bucket "rows" needs.
	rows int
	// begin starts it. isOver is called again and again.
	begin func(b *bed) (isOver func() bool)
}

var disturbances = []disturbance{
	{"nothing", 0, func(*bed) func() bool { return isNeverOver }},
	{"repair", 0, func(b *bed) func() bool {
		b.c.Block[1].Kill()
		b.o.removeNode(b.c.Block[1])
		return func() bool { return b.countAllFiles() >= 3*len(b.places) }
	}},
	{"scrub", 0, func(b *bed) func() bool {
		b.o.runCommand("scrub", "start")
		return isNeverOver
	}},
	{"coding", 0, func(b *bed) func() bool {
		const threeTwo = protocol.Code(3<<8 | 2)
		setCode(b.t, b.ctx, b.sdk, "report", threeTwo)
		return func() bool {
			status, err := b.sdk.Status(b.ctx)
			return err == nil && status.GetCounters().GetCodedStoredBytes() >= uint64(len(b.contents)-threeTwo.Data())*reportBlock
		}
	}},
	{"lifecycle", tailsRows, func(b *bed) func() bool {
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
	{"backup", tailsRows, func(b *bed) func() bool {
		return func() bool {
			b.o.runCommand("cluster", "backup", "--into-blocks")
			return false
		}
	}},
	{"slow-disk", 0, func(b *bed) func() bool {
		delayCalls(b.t, b.ctx, b.c.Block[1], "fsync,fdatasync,pread64,sendfile", 100*time.Millisecond)
		return isNeverOver
	}},
}

func isNeverOver() bool { return false }

func rowName(row int) string { return fmt.Sprintf("%06d", row) }

// TestTailsReport prints the 99th percentiles of small puts and gets in a quiet cluster, and during background work or
// with one slow disk. The row "nothing" shows the noise. It checks no time, and uses the flags rebuild.*.
func TestTailsReport(t *testing.T) {
	tier.Need(t, tier.Release)
	seed := rand.Uint64()
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(w, feltHeader)
	for _, d := range disturbances {
		t.Run(d.name, func(t *testing.T) {
			b := newBed(t, seed, "--backup-every", "24h")
			set := objectSet{prefix: "small/", count: 200, size: tailsSize}
			b.fillBucket("report", set.count, set.size, func(i int) string { return fmt.Sprint(set.prefix, i) })
			b.fillBucket("rows", d.rows, 200, rowName)
			before := b.startLoad("before", tailsSize, set)
			before.awaitMore(*rebuildSamples)
			before.finish()

			isOver := d.begin(b)
			during := b.startLoad("during", tailsSize, set)
			wait.Within(t, b.ctx, "enough samples", func() bool { return isOver() || during.hasDone(*rebuildSamples) })
			during.finish()
			writeFeltRow(w, d.name+": put", before.sortedLatencies().puts, during.sortedLatencies().puts)
			writeFeltRow(w, d.name+": get", before.sortedLatencies().gets, during.sortedLatencies().gets)
		})
	}
	_ = w.Flush()
	t.Logf("%d MiB, %d puts and gets of 16 KiB a second, seed %d\n%s", *rebuildMiB, *rebuildRate, seed, &text)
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
