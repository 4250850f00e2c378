//go:build scenarios

package integration_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/disk/directio"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

var (
	powerCuts      = flag.Int("powercut.cuts", 2, "how often TestPowerCut cuts the power")
	cutIsEncrypted = flag.Bool("powercut.encrypted", false, "TestPowerCut and TestPowerCutWhileWritingStripes use encrypted folders")
)

// absent is the digest of an object that is not there.
var absent [sha256.Size]byte

// step is one put or delete of a name. Its end is zero while nobody was told that it is done.
type step struct {
	digest     [sha256.Size]byte
	begin, end time.Time
}

// TestPowerCut cuts the power of a whole cluster. Six processes keep all their data on one
// image while clients put, replace and delete objects, most of them small. Now and then the image is
// cloned as it is, without what was not synced, and later a cluster starts on each clone.
// What was acknowledged before the cut is there, and what was deleted is not.
func TestPowerCut(t *testing.T) {
	tier.Need(t, tier.Full)
	test := powerCut{least: smallestPut, steps: 500}
	if *cutIsEncrypted {
		test.cfg.Secrets = t.TempDir()
	}
	t.Run("ext4", func(t *testing.T) { cutPower(t, test) })
	test.isXFS = true
	t.Run("XFS", func(t *testing.T) { cutPower(t, test) })
}

// TestPowerCutWhileCoding does the same while blocks are coded with 6+3, and stripes are replaced. After each cut, the
// objects are read again without one node, which is what a new block survives. After the last one, coding ends, they
// are read without three nodes, and nothing remains when they are deleted.
func TestPowerCutWhileCoding(t *testing.T) {
	tier.Need(t, tier.Release)
	b := &codedBed{random: chance.New(t)}
	cutPower(t, powerCut{
		cfg: cluster.Config{Blockservers: 10, MetaFlags: []string{"--session-idle=5s"}}, least: codedSize, steps: 100,
		prepare: func(ctx context.Context, c *cluster.Cluster) {
			b.connect(t, ctx, c)
			setCode(t, ctx, b.sdk, cutBucket, sixThree)
		},
		awaitMoment: func() {
			n := b.awaitCounters("sealed and forming stripes", func(n *pb.Counters) bool { return n.GetSealedStripes() > 0 && n.GetFormingStripes() > 0 })
			t.Logf("a cut at %d sealed, %d forming and %d ending stripes", n.GetSealedStripes(), n.GetFormingStripes(), n.GetEndingStripes())
		},
		check: func(ctx context.Context, c *cluster.Cluster, compareNames func(), isLast bool) {
			checkNoDrift(t, ctx, c)
			if !isLast {
				b.shuffleNodes()[0].Kill()
				compareNames()
				return
			}
			b.connect(t, ctx, c)
			b.awaitCounters("coding to end", b.isSettled)
			b.awaitAccepted("verify", "--read")
			b.whileGone(b.shuffleNodes()[:3], compareNames)
			b.checkNothingRemains(cutBucket)
		},
	})
}

// TestPowerCutWhileWritingStripes does the same in a bucket that codes its writes with 4+2. After each cut, the objects
// are read again without two nodes, at once. After the last one, nothing remains when they are deleted.
func TestPowerCutWhileWritingStripes(t *testing.T) {
	tier.Need(t, tier.Full)
	b := &codedBed{random: chance.New(t)}
	test := powerCut{
		cfg:   cluster.Config{Blockservers: fourTwo.Pieces() + 1, MetaFlags: []string{"--session-idle=5s"}},
		least: fourTwo.Data() * codedSize, blockSize: codedSize, steps: 60,
		prepare: func(ctx context.Context, c *cluster.Cluster) {
			b.connect(t, ctx, c)
			setCode(t, ctx, b.sdk, cutBucket, fourTwo)
			b.runCommand("bucket", "set", cutBucket, "--code-writes", "on")
			b.setWork(&pb.WorkSetRequest{Pause: 1 << state.ClassCode}) // So every stripe is from a put.
		},
		awaitMoment: func() {
			n := b.awaitCounters("stripes", func(n *pb.Counters) bool { return n.GetSealedStripes()+n.GetBornStripes() > 0 })
			t.Logf("a cut at %d stripes, of which %d are born", n.GetSealedStripes(), n.GetBornStripes())
		},
		check: func(ctx context.Context, c *cluster.Cluster, compareNames func(), isLast bool) {
			checkNoDrift(t, ctx, c)
			gone := b.shuffleNodes()[:fourTwo.Parity()]
			killAll(gone)
			if compareNames(); !isLast {
				return
			}
			for _, m := range gone {
				if err := m.Start(); err != nil {
					t.Fatal(err)
				}
			}
			b.connect(t, ctx, c)
			b.setWork(&pb.WorkSetRequest{Resume: 1 << state.ClassCode})
			b.awaitAccepted("verify", "--read")
			b.checkNothingRemains(cutBucket)
		},
	}
	if *cutIsEncrypted {
		test.cfg.Secrets = t.TempDir()
	}
	cutPower(t, test)
}

const (
	cutBucket = "cut"
	// indexedBlockSize is above blockindex.MinBlockSize.
	indexedBlockSize = 144 << 10
	// directBytes is the series of a blockserver's bytes that have bypassed the page cache.
	directBytes = `ashlar_blockserver_disk_direct_written_bytes_total{disk="0"}`
)

// powerCut describes a test of power cuts.
type powerCut struct {
	cfg cluster.Config
	// isXFS puts the cluster on XFS instead of ext4.
	isXFS bool
	// least is the size of the smallest object. steps is how many changes are acknowledged between two cuts.
	least, steps int
	// blockSize is 0 for the default.
	blockSize int
	// prepare is called before the clients begin, awaitMoment before each cut, and check after it. All may be nil.
	prepare     func(context.Context, *cluster.Cluster)
	awaitMoment func()
	check       func(ctx context.Context, c *cluster.Cluster, compareNames func(), isLast bool)
}

func cutPower(t *testing.T, test powerCut) {
	cluster.SkipRaced(t)
	if os.Getuid() != 0 {
		t.Skip("mounting a file system takes root")
	}
	seed := chance.Seed(t)
	ctx, cancel := context.WithTimeout(t.Context(), cluster.ScenarioTimeout+time.Duration(*powerCuts)*time.Minute)
	defer cancel()
	clones, disk := t.TempDir(), t.TempDir()
	outer, live := filepath.Join(t.TempDir(), "clones"), filepath.Join(clones, "live")
	storetest.RunOrSkip(t, "truncate", "-s", "40G", outer)
	storetest.RunOrSkip(t, "mkfs.xfs", "-q", "-m", "reflink=1", outer)
	storetest.RunOrSkip(t, "mount", "-o", "loop", outer, clones)
	t.Cleanup(func() { unmount(t, clones) })
	storetest.RunOrSkip(t, "truncate", "-s", "5G", live)
	options := "loop"
	if test.isXFS {
		options += ",nouuid" // Another mount namespace may still hold an earlier clone.
		storetest.RunOrSkip(t, "mkfs.xfs", "-q", live)
	} else {
		storetest.RunOrSkip(t, "mkfs.ext4", "-q", "-F", live)
	}
	storetest.RunOrSkip(t, "mount", "-o", options, live, disk)
	mounted := true
	t.Cleanup(func() {
		if mounted {
			unmount(t, disk)
		}
	})

	test.cfg.Binary, test.cfg.Dir = binary, disk
	c, err := cluster.Start(ctx, test.cfg)
	if err != nil {
		t.Fatal(err)
	}
	c.StopAfter(t)
	if test.prepare != nil {
		test.prepare(ctx, c)
	}
	type cut struct {
		image         string
		before, after time.Time
	}
	var cuts []cut
	names := churn(t, ctx, c, seed, test.least, test.blockSize, func(work func(int)) {
		for i := range *powerCuts {
			next := cut{image: filepath.Join(clones, fmt.Sprintf("cut%d", i))}
			earlier := sumOverNodes(t, c, directBytes)
			work(test.steps)
			direct := sumOverNodes(t, c, directBytes) - earlier
			for direct == 0 && ctx.Err() == nil { // Each cut must follow direct writes.
				work(1)
				direct = sumOverNodes(t, c, directBytes) - earlier
			}
			t.Logf("%.0f bytes were written directly before cut %d", direct, i)
			if test.awaitMoment != nil {
				test.awaitMoment()
			}
			next.before = time.Now()
			storetest.RunOrSkip(t, "cp", "--reflink=always", live, next.image)
			next.after = time.Now()
			cuts = append(cuts, next)
		}
	})
	killAll(c.Members())
	checkBothFormats(t, c)
	unmount(t, disk)
	mounted = false
	for i, next := range cuts {
		if text, err := exec.Command("mount", "-o", options, next.image, disk).CombinedOutput(); err != nil {
			t.Fatalf("mount after cut %d: %v: %s", i, err, text)
		}
		mounted = true
		for _, m := range c.Members() {
			if err := m.Start(); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
		compareNames := func() { checkNames(t, ctx, c, names, next.before, next.after) }
		compareNames()
		if test.check != nil {
			test.check(ctx, c, compareNames, i == len(cuts)-1)
		}
		t.Logf("cut %d: %d names compared", i, len(names))
		killAll(c.Members())
		unmount(t, disk)
		mounted = false
	}
}

// checkBothFormats expects block files with and without an index on the stopped cluster.
func checkBothFormats(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	files := map[bool]int{}
	for _, m := range c.Block {
		paths, _ := filepath.Glob(filepath.Join(m.Data, "data", "??", "??", "*"))
		for _, path := range paths {
			content, _ := os.ReadFile(path)
			if head, err := blockfile.ParseHeader(content); err == nil {
				files[head.Indexed]++
			}
		}
	}
	if t.Logf("%d block files with an index, %d without", files[true], files[false]); len(files) < 2 {
		t.Error("the clients must write block files of both formats")
	}
}

// TestKillAllBlockservers kills all blockservers at once, again and again, while clients put,
// replace and delete small objects. Afterwards everything is as it was acknowledged.
func TestKillAllBlockservers(t *testing.T) {
	tier.Need(t, tier.Full)
	seed := chance.Seed(t)
	c, ctx := startCluster(t, cluster.Config{})
	names := churn(t, ctx, c, seed, smallestPut, 0, func(work func(int)) {
		for range 5 {
			work(300)
			killAll(c.Block)
			for _, m := range c.Block {
				if err := m.Start(); err != nil {
					t.Error(err)
				}
			}
		}
	})
	if err := c.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	end := time.Now()
	checkNames(t, ctx, c, names, end, end)
	t.Logf("%d names compared", len(names))
}

// churn puts, replaces and deletes objects until meanwhile returns, whose argument waits for
// this many more acknowledgements. It returns what was done to each name, in order.
func churn(t *testing.T, ctx context.Context, c *cluster.Cluster, seed uint64, least, blockSize int, meanwhile func(work func(int))) map[string][]step {
	const writers = 12
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	working, stop := context.WithCancel(ctx)
	var all sync.Mutex
	names := map[string][]step{}
	acknowledged := make(chan struct{})
	var wg sync.WaitGroup
	defer func() {
		stop()
		wg.Wait()
	}()
	for w := range writers {
		wg.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(w)))
			for working.Err() == nil {
				name := fmt.Sprintf("%d/%d", w, random.IntN(200))
				done := change(working, sdk, random, name, least, blockSize)
				all.Lock()
				names[name] = append(names[name], done)
				all.Unlock()
				if !done.end.IsZero() {
					select {
					case acknowledged <- struct{}{}:
					default:
					}
				}
			}
		})
	}
	// Blocks of deleted objects are to go while the power is cut.
	wg.Go(func() {
		for working.Err() == nil {
			_ = c.Command(ctx, "gc", "run").Run()
			select {
			case <-time.After(time.Second):
			case <-working.Done():
			}
		}
	})
	meanwhile(func(steps int) {
		for range steps {
			select {
			case <-acknowledged:
			case <-ctx.Done():
				t.Error("the clients no longer get on")
				return
			}
		}
	})
	return names
}

// checkNames expects each name to be as it may be after a cut between two times.
func checkNames(t *testing.T, ctx context.Context, c *cluster.Cluster, names map[string][]step, before, after time.Time) {
	t.Helper()
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	for name, steps := range names {
		got, err := digestOf(ctx, sdk, name)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if !possible(steps, before, after, got) {
			t.Errorf("%s is none of what it may be", name)
		}
	}
}

func change(ctx context.Context, sdk *client.Client, random *rand.Rand, name string, least, blockSize int) step {
	s := step{begin: time.Now()}
	var err error
	if random.IntN(4) == 0 {
		err = sdk.Delete(ctx, cutBucket, name)
		if protocol.KindOf(err) == protocol.NotFound {
			err = nil
		}
	} else {
		size := least + random.IntN(17_000)
		if random.IntN(20) == 0 {
			size *= 20
		}
		// One put in four has as many blocks as the smallest, but they are large enough for an index, and some for
		// direct writes.
		indexed := random.IntN(4) == 0
		if indexed {
			blocks := least / cmp.Or(blockSize, least)
			blockSize = indexedBlockSize
			if random.IntN(3) == 0 {
				blockSize = directio.MinSize
			}
			size = blocks * blockSize
		}
		content := randomBytes(random, size)
		if indexed && random.IntN(2) == 0 {
			for block := range slices.Chunk(content, blockSize) {
				clear(block[codedSize:]) // The compressed file is small enough for the journal.
			}
		}
		s.digest = sha256.Sum256(content)
		_, err = sdk.Put(ctx, cutBucket, name, bytes.NewReader(content), client.WithBlockSize(blockSize))
	}
	if err == nil {
		s.end = time.Now()
	}
	return s
}

func digestOf(ctx context.Context, sdk *client.Client, name string) ([sha256.Size]byte, error) {
	r, err := sdk.Get(ctx, cutBucket, name)
	if protocol.KindOf(err) == protocol.NotFound {
		return absent, nil
	}
	if err != nil {
		return absent, err
	}
	defer func() { _ = r.Close() }()
	sum := sha256.New()
	if _, err := io.Copy(sum, r); err != nil {
		return absent, err
	}
	return [sha256.Size]byte(sum.Sum(nil)), nil
}

// possible reports whether a name may have this content after a cut between two times: that
// of the last step acknowledged before it, or of any step after that which had begun.
func possible(steps []step, before, after time.Time, got [sha256.Size]byte) bool {
	may := map[[sha256.Size]byte]bool{absent: true}
	for _, s := range steps {
		if s.begin.After(after) {
			break
		}
		if !s.end.IsZero() && s.end.Before(before) {
			clear(may)
		}
		may[s.digest] = true
	}
	return may[got]
}

// unmount detaches a file system. The kernel may let go of an image that was mounted from it
// only a little later, so -l does not wait for that.
func unmount(t *testing.T, dir string) {
	t.Helper()
	storetest.Unmount(t, "-l", dir)
}
