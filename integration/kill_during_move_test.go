//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestKillLeaderWithin copies and renames a large object and a prefix within the cluster: first undisturbed, then
// with the leader killed in the middle. Everything arrives, and no block is stored again. With `make scale`, the
// object has 10 GiB and the prefix 100,000 objects.
func TestKillLeaderWithin(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	blockSize, pieces, objects := client.MinBlockSize, 2, 300
	if tier.Includes(tier.Release) {
		blockSize, pieces, objects = 1<<20, 40, 100_000
	}
	c, ctx := startCluster(t, cluster.Config{})
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	t.Run("object", func(t *testing.T) { copier{t, ctx, c, sdk}.testObject(blockSize, pieces) })
	t.Run("prefix", func(t *testing.T) { copier{t, ctx, c, sdk}.testPrefix(objects) })
	t.Run("job", func(t *testing.T) { copier{t, ctx, c, sdk}.testWaitingJob() })
}

// copier copies and renames objects within a cluster.
type copier struct {
	t       *testing.T
	ctx     context.Context
	cluster *cluster.Cluster
	sdk     *client.Client
}

// testObject stores one piece, and composes the large object by repeating it. The piece is longer than a page of
// blocks, so all blocks of a page differ, as in an object that does not repeat itself.
func (c copier) testObject(blockSize, pieces int) {
	piece := fixedBytes(256 * blockSize)
	_, err := c.sdk.Put(c.ctx, "large", "piece", bytes.NewReader(piece), client.WithBlockSize(blockSize))
	c.must(err)
	large, err := c.sdk.Compose(c.ctx, "large", "a", slices.Repeat([]client.Source{{Bucket: "large", Name: "piece"}}, pieces))
	c.must(err)
	c.t.Logf("an object of %d bytes, composed of %d times the same piece", large.Size, pieces)

	c.measure("cp", 1, func() error { return <-c.start("cp", "ashlar://large/a", "ashlar://large/b") })
	c.measure("mv", 0, func() error { return <-c.start("mv", "large/b", "large/c") })
	// The commands end too soon to be hit from outside. So the test makes their calls of the SDK itself.
	kills := 0
	killHalfway := func() client.Option {
		before := kills
		return client.WithProgress(func(done int64) {
			if done >= large.Size/2 && done < large.Size && kills == before {
				kills++
				restartLeader(c.t, c.ctx, c.cluster)
			}
		})
	}
	c.measure("Copy, leader killed", 1, func() error {
		_, err := c.sdk.Copy(c.ctx, client.Source{Bucket: "large", Name: "c"}, "large", "d", killHalfway())
		return err
	})
	c.measure("Move, leader killed", 0, func() error {
		_, err := c.sdk.Move(c.ctx, client.Source{Bucket: "large", Name: "d"}, "large", "e", killHalfway())
		return err
	})
	if kills != 2 {
		c.t.Errorf("%d leaders were killed, not 2", kills)
	}
	c.checkContent("large", "e", piece, pieces)
}

// testPrefix stores objects that share a few contents. One of ten is so small that it is kept in the metadata.
func (c copier) testPrefix(objects int) {
	const contents, writers = 50, 256
	all := fixedBytes(8 << 10)
	nameOf := func(i int) string { return fmt.Sprintf("tree/%06d", i) }
	contentOf := func(i int) []byte {
		if i%10 == 0 {
			return []byte(nameOf(i))
		}
		return all[i%contents:]
	}
	digests := make([]client.Hash, objects)
	var group sync.WaitGroup
	for first := range writers {
		group.Go(func() {
			for i := first; i < objects; i += writers {
				o, err := c.sdk.Put(c.ctx, "first", nameOf(i), bytes.NewReader(contentOf(i)))
				if err != nil {
					c.t.Error(err)
					return
				}
				digests[i] = o.Digest
			}
		})
	}
	group.Wait()
	c.t.Logf("a prefix of %d objects", objects)

	run := func(verb, from, to string, kills bool) func() error {
		return func() error {
			args := []string{verb, "-r", "ashlar://" + from + "/tree", "ashlar://" + to + "/tree"}
			if !kills {
				return <-c.start(args...)
			}
			done := c.start(args...)
			wait.Until(c.t, "half of the objects", func() bool {
				_, err := c.sdk.Stat(c.ctx, to, nameOf(objects/2))
				return err == nil || len(done) > 0
			})
			restartLeader(c.t, c.ctx, c.cluster)
			if len(done) > 0 && tier.Includes(tier.Release) {
				c.t.Error("the command ended before the leader was killed")
			}
			return <-done
		}
	}
	c.measure("cp -r", objects, run("cp", "first", "second", false))
	c.measure("cp -r again", 0, run("cp", "first", "second", false))
	c.measure("mv -r", 0, run("mv", "second", "third", false))
	c.measure("cp -r, leader killed", objects, run("cp", "third", "fourth", true))
	c.measure("mv -r, leader killed", 0, run("mv", "fourth", "fifth", true))

	for _, bucket := range []string{"first", "third", "fifth"} {
		i := 0
		for e, err := range c.sdk.List(c.ctx, bucket) {
			c.must(err)
			if i == objects || e.Name != nameOf(i) || e.Digest != digests[i] {
				c.t.Fatalf("object %d of bucket %s is %+v", i, bucket, e.Object)
			}
			i++
		}
		if i != objects {
			c.t.Errorf("bucket %s has %d objects, not %d", bucket, i, objects)
		}
	}
	for i := 0; i < objects; i += 1 + objects/1000 {
		c.checkContent("fifth", nameOf(i), contentOf(i), 1)
	}
}

// testWaitingJob stops jobs at a known point: the target asks for more copies, and none are made. SIGINT cancels a
// job. Another job outlives its command and its leader.
func (c copier) testWaitingJob() {
	const objects = protocol.MaxPendingCopies + 20
	all := fixedBytes(16 << 10)
	run := func(args ...string) string { return runCommand(c.t, c.ctx, c.cluster, args...) }
	run("bucket", "create", "cache", "--copies", "1")
	run("resync", "pause")
	_, err := c.sdk.Put(c.ctx, "cache", "-small", strings.NewReader("needs no block"))
	c.must(err)
	for i := range objects {
		_, err := c.sdk.Put(c.ctx, "cache", fmt.Sprint(i), bytes.NewReader(all[i:]))
		c.must(err)
	}
	signalWaiting := func(verb string, signal os.Signal) (id client.Version, said string) {
		var text strings.Builder
		cmd := c.cluster.Command(c.ctx, verb, "-r", "ashlar://cache", "ashlar://ledger")
		cmd.Stdout, cmd.Stderr = &text, &text
		c.must(cmd.Start())
		id = c.awaitWaitingJob()
		c.must(cmd.Process.Signal(signal))
		if cmd.Wait() == nil {
			c.t.Errorf("%s reports success: %s", verb, &text)
		}
		return id, text.String()
	}
	if id, said := signalWaiting("cp", os.Interrupt); !strings.Contains(said, "copy-"+id.String()+" was canceled after it had copied 1 object") {
		c.t.Errorf("the command did not say how far it got: %s", said)
	}
	id, said := signalWaiting("mv", syscall.SIGHUP)
	if !strings.Contains(said, "move-"+id.String()+" continues") {
		c.t.Errorf("the command did not name its job: %s", said)
	}
	if text, err := c.cluster.Command(c.ctx, "job", "cancel", "delete-"+id.String()).CombinedOutput(); err == nil {
		c.t.Errorf("a move was canceled as a delete: %s", text)
	}
	restartLeader(c.t, c.ctx, c.cluster)
	c.must(c.cluster.WaitReady(c.ctx))
	wait.Until(c.t, "the status to say what the job waits for", func() bool {
		status, _ := c.cluster.Command(c.ctx, "status").CombinedOutput()
		return strings.Contains(string(status), "waits for more copies of the blocks of 100 objects")
	})
	if _, err := c.sdk.Stat(c.ctx, "ledger", "0"); !errors.Is(err, client.ErrNotFound) {
		c.t.Errorf("an object with one copy has appeared: %v", err)
	}
	run("resync", "resume")
	if job, err := c.sdk.WaitPrefix(c.ctx, id, nil); err != nil || job.State != "done" || job.Objects != objects+1 {
		c.t.Fatalf("%+v, %v", job, err)
	}
	for i := range objects {
		c.checkContent("ledger", fmt.Sprint(i), all[i:], 1)
	}
	for e, err := range c.sdk.List(c.ctx, "cache", client.AcceptIncomplete()) {
		c.t.Errorf("%s is left, %v", e.Name, err)
	}

	// A script must learn that a source has stayed, because its new name was written meanwhile.
	run("resync", "pause")
	_, err = c.sdk.Put(c.ctx, "cache", "late", bytes.NewReader(all[objects:]))
	c.must(err)
	done := c.start("mv", "-r", "cache", "ledger")
	c.awaitWaitingJob()
	_, err = c.sdk.Put(c.ctx, "ledger", "late", strings.NewReader("newer"))
	c.must(err)
	run("resync", "resume")
	if exit, ok := errors.AsType[*exec.ExitError](<-done); !ok || exit.ExitCode() != 10 {
		c.t.Errorf("a move that has left an object ended with %v", exit)
	}
	c.checkContent("ledger", "late", []byte("newer"), 1)
	c.checkContent("cache", "late", all[objects:], 1)
}

// awaitWaitingJob returns the id of the only job when it waits for copies of blocks.
func (c copier) awaitWaitingJob() client.Version {
	var jobs []client.PrefixJob
	wait.Until(c.t, "the job to wait", func() bool {
		jobs, _ = c.sdk.CopyJobs(c.ctx, false)
		return len(jobs) == 1 && jobs[0].Copy.Waits
	})
	return jobs[0].ID
}

// measure prints how long do takes. It must add this many objects to the cluster, and no bytes of blocks.
func (c copier) measure(what string, added int, do func() error) {
	c.t.Helper()
	count := func() (objects, stored uint64) {
		status, err := c.sdk.Status(c.ctx)
		c.must(err)
		n := status.GetCounters()
		return n.GetObjects(), n.GetLiveStoredBytes()
	}
	objects, stored := count()
	begun := time.Now()
	if err := do(); err != nil {
		c.t.Fatalf("%s: %v", what, err)
	}
	c.t.Logf("%-22s %6.2f s", what, time.Since(begun).Seconds())
	if o, s := count(); o != objects+uint64(added) || s != stored {
		c.t.Errorf("%s: %d objects in %d bytes of blocks became %d in %d, not %d more in the same blocks", what, objects, stored, o, s, added)
	}
}

// checkContent reads an object, which must consist of piece, this many times.
func (c copier) checkContent(bucket, name string, piece []byte, times int) {
	c.t.Helper()
	r, err := c.sdk.Get(c.ctx, bucket, name)
	c.must(err)
	defer func() { _ = r.Close() }()
	got := make([]byte, len(piece))
	for i := range times {
		if _, err := io.ReadFull(r, got); err != nil || !bytes.Equal(got, piece) {
			c.t.Fatalf("piece %d of %s/%s differs; error %v", i, bucket, name, err)
		}
	}
	if r.Remaining() != 0 {
		c.t.Errorf("%s/%s has %d bytes too many", bucket, name, r.Remaining())
	}
}

func (c copier) start(args ...string) <-chan error {
	return startCommand(c.t, c.cluster.Command(c.ctx, args...))
}

func (c copier) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// fixedBytes returns n bytes that do not compress, the same in every run.
func fixedBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

func restartLeader(t *testing.T, ctx context.Context, c *cluster.Cluster) {
	t.Helper()
	leader, err := c.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("killing the leader %s", leader.Name)
	if err := leader.Restart(); err != nil {
		t.Fatal(err)
	}
}
