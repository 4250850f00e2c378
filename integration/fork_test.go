//go:build scenarios

package integration_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/pb"
)

var forkedObjects = flag.Int("fork.objects", 0, "the objects of TestForkMovesNoBlock (default: 2,000, and a million in the release tier)")

func startCopier(t *testing.T) copier {
	c, ctx := startCluster(t, cluster.Config{})
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = sdk.Close() })
	return copier{t, ctx, c, sdk}
}

func (c copier) run(args ...string) string { return runCommand(c.t, c.ctx, c.cluster, args...) }

// setCopies gives a name its replication factor without creating the bucket.
func (c copier) setCopies(bucket string, copies int) {
	_, err := c.sdk.SetBucket(c.ctx, bucket, client.BucketChange{Redundancy: &copies})
	c.must(err)
}

func (c copier) counters() *pb.Counters {
	status, err := c.sdk.Status(c.ctx)
	c.must(err)
	return status.GetCounters()
}

// settledBlocks describes the blocks and their copies, once no repair is left.
func (c copier) settledBlocks() (text string) {
	wait.Until(c.t, "all copies", func() bool {
		n := c.counters()
		text = fmt.Sprintf("%d blocks and %d of parity, %d copies of %d bytes", n.GetLiveBlocks(), n.GetParityBlocks(), n.GetCountedCopies(), n.GetCopiesStoredBytes())
		return n.GetUnderReplicatedBlocks()+n.GetMovingBlocks()+n.GetFormingStripes() == 0
	})
	return text
}

// deleteBucket returns when the references of the bucket's objects are gone.
func (c copier) deleteBucket(bucket string) {
	c.run("rm", "-r", bucket+"/")
	c.run("bucket", "rm", bucket)
	wait.Until(c.t, "the end of the references", func() bool { return c.counters().GetUnreferenceJobs() == 0 })
}

// TestForkMovesNoBlock forks a bucket whose 100 folders have the same objects of one block each.
func TestForkMovesNoBlock(t *testing.T) {
	tier.Need(t, tier.Full)
	const folders = 100
	objects := tier.Pick(0, 2000, 1_000_000)
	if *forkedObjects > 0 {
		objects = *forkedObjects
	}
	c, each := startCopier(t), objects/folders
	content := func(i int) []byte { return append(fmt.Append(nil, i), fixedBytes(8<<10)...) }
	var puts errgroup.Group
	puts.SetLimit(128)
	for i := range each {
		puts.Go(func() error {
			_, err := c.sdk.Put(c.ctx, "source", fmt.Sprint("0/", i), bytes.NewReader(content(i)))
			return err
		})
	}
	c.must(puts.Wait())
	for folder := 1; folder < folders; folder++ {
		job, err := c.sdk.CopyPrefix(c.ctx, "source", "0/", "source", fmt.Sprint(folder, "/"))
		c.must(err)
		_, err = c.sdk.WaitPrefix(c.ctx, job, nil)
		c.must(err)
	}

	before, begun := c.settledBlocks(), time.Now()
	said := c.run("bucket", "fork", "source", "fork")
	t.Logf("%d objects with %s: %.1f s\n%s", each*folders, before, time.Since(begun).Seconds(), said)
	if now, after := c.counters().GetUnderReplicatedBlocks(), c.settledBlocks(); now > 0 || after != before || c.counters().GetLiveBlocks() < uint64(each) {
		t.Errorf("the fork has made %s of %s, and %d blocks lacked copies", after, before, now)
	}
	used, err := c.sdk.Usage(c.ctx, "fork")
	if c.must(err); used.Current.Objects != int64(each*folders) {
		t.Errorf("the fork has %d objects", used.Current.Objects)
	}
	for i := 0; i < each; i += 1 + each/100 {
		c.checkContent("fork", fmt.Sprint(i%folders, "/", i), content(i), 1)
	}
}

func TestFork(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	c := startCopier(t)
	t.Run("coded", func(t *testing.T) { copier{t, c.ctx, c.cluster, c.sdk}.testCodedFork() })
	t.Run("waiting", func(t *testing.T) { copier{t, c.ctx, c.cluster, c.sdk}.testWaitingFork() })
}

// testCodedFork shares write-time stripes. Both sides then go their own ways.
func (c copier) testCodedFork() {
	content := fixedBytes(2 << 20)
	c.run("bucket", "create", "coded", "--code", "2+1", "--code-writes", "on", "--block-size", "128KiB")
	// This client was opened before any bucket had a block size, so its first put would use the cluster's.
	_, err := c.sdk.Put(c.ctx, "coded", "large", bytes.NewReader(content), client.WithBlockSize(128<<10))
	c.must(err)
	before := c.settledBlocks()
	c.run("bucket", "fork", "coded", "coded-fork")
	if after := c.settledBlocks(); after != before || c.counters().GetParityBlocks() == 0 {
		c.t.Errorf("the fork has made %s of %s", after, before)
	}
	for _, bucket := range []string{"coded", "coded-fork"} {
		_, err := c.sdk.Put(c.ctx, bucket, "own", strings.NewReader(bucket))
		c.must(err)
	}
	c.checkContent("coded", "own", []byte("coded"), 1)
	c.deleteBucket("coded")
	if n := c.counters(); n.GetUnreferencedBlocks()+n.GetSpentBlocks() > 0 {
		c.t.Errorf("blocks of the fork have become garbage: %v", n)
	}
	c.checkContent("coded-fork", "own", []byte("coded-fork"), 1)
	c.checkContent("coded-fork", "large", content, 1)
}

// testWaitingFork stops jobs at a known point: the fork's name asks for more copies, and none are made. SIGINT cancels a
// job. Another one outlives its command, its leader and the objects of its source.
func (c copier) testWaitingFork() {
	content := fixedBytes(64 << 10)
	c.setCopies("cache", 1)
	c.setCopies("ledger", 3)
	c.run("resync", "pause")
	_, err := c.sdk.Put(c.ctx, "cache", "large", bytes.NewReader(content[1:]))
	c.must(err)
	_, err = c.sdk.Put(c.ctx, "cache", "small", strings.NewReader("needs no block"))
	c.must(err)
	wantState := func(state string) {
		c.t.Helper()
		_, err := c.sdk.Put(c.ctx, "ledger", "new", strings.NewReader("text"))
		if listed := c.run("bucket", "list"); !errors.Is(err, client.ErrReadOnly) || !strings.Contains(listed, state) {
			c.t.Errorf("a put into a fork that is %s: %v\n%s", state, err, listed)
		}
	}

	var said strings.Builder
	cmd := c.cluster.Command(c.ctx, "bucket", "fork", "cache", "ledger")
	cmd.Stdout, cmd.Stderr = &said, &said
	c.must(cmd.Start())
	canceled := c.awaitWaitingJob()
	c.must(cmd.Process.Signal(os.Interrupt))
	if cmd.Wait() == nil || !strings.Contains(said.String(), "the fork ledger is incomplete") {
		c.t.Errorf("the canceled command says: %s", &said)
	}
	wantState("incomplete")
	if _, err := c.sdk.WaitFork(c.ctx, canceled, nil); !errors.Is(err, client.ErrCanceled) {
		c.t.Errorf("the SDK says about the canceled fork: %v", err)
	}
	if said, err := c.cluster.Command(c.ctx, "bucket", "fork", "cache", "ledger", "--watch").CombinedOutput(); err == nil {
		c.t.Errorf("--watch says about the canceled fork: %s", said)
	}
	c.deleteBucket("ledger")

	c.setCopies("ledger", 3) // A name keeps only more copies than the cluster's default.
	c.run("bucket", "fork", "cache", "ledger", "--no-wait")
	job := "fork-" + c.awaitWaitingJob().String()
	c.run("rm", "-r", "cache/")
	restartLeader(c.t, c.ctx, c.cluster)
	c.must(c.cluster.WaitReady(c.ctx))
	wantState("forking")
	if shown := c.run("job", "show", job); !strings.Contains(shown, "1 of 2 objects done") {
		c.t.Errorf("the job does not say how far it is: %s", shown)
	}
	c.run("resync", "resume")
	if said := c.run("bucket", "fork", "cache", "ledger", "--watch"); !strings.Contains(said, "2 objects") {
		c.t.Errorf("--watch says: %s", said)
	}
	c.run("bucket", "rm", "cache")
	c.checkContent("ledger", "large", content[1:], 1)
}

// TestForkInARestoredBackup: two forks wait for copies when the backup is made. Both go on after the restore. The blocks
// of one were deleted in between, so it must not end as complete.
func TestForkInARestoredBackup(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	c := startCopier(t)
	c.run("gc", "set", "--grace", "0s")
	c.run("resync", "pause")
	content, jobs := fixedBytes(64<<10), map[string]client.Version{}
	for i, source := range []string{"stays", "goes"} {
		c.setCopies(source, 1)
		c.setCopies(source+"-fork", 3)
		_, err := c.sdk.Put(c.ctx, source, "large", bytes.NewReader(content[i:]))
		c.must(err)
		jobs[source], err = c.sdk.ForkBucket(c.ctx, source, source+"-fork", client.Fork{})
		c.must(err)
	}
	c.run("rm", "stays/large")
	file := filepath.Join(t.TempDir(), "backup")
	c.run("cluster", "backup", file)

	c.must(c.sdk.CancelPrefix(c.ctx, jobs["goes"]))
	c.deleteBucket("goes")
	wait.Until(t, "the deletion of a block", func() bool {
		files := 0
		for _, m := range c.cluster.Block {
			files += countMemberFiles(t, m)
		}
		return files == 1
	})
	for _, m := range c.cluster.Members() {
		m.Kill()
	}
	c.must(c.cluster.Restore(c.ctx, file, 2))
	c.sdk = openClient(t, c.ctx, c.cluster)
	defer c.sdk.Close()

	c.run("resync", "resume")
	if _, err := c.sdk.Put(c.ctx, "stays-fork", "new", strings.NewReader("text")); !errors.Is(err, client.ErrReadOnly) {
		t.Errorf("a put into the paused fork: %v", err)
	}
	c.run("gc", "resume", "--without-salvage")
	c.run("bucket", "fork", "stays", "stays-fork", "--watch")
	c.checkContent("stays-fork", "large", content, 1)
	if _, err := c.sdk.WaitFork(c.ctx, jobs["goes"], nil); !errors.Is(err, client.ErrDataLost) {
		t.Errorf("the fork without its block: %v", err)
	}
	c.run("bucket", "rm", "stays")
	checkNoDrift(t, c.ctx, c.cluster)
}
