//go:build scenarios

package integration_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestTombstonesWaitForTheAbsent deletes most objects while one blockserver is down. The
// other blockservers delete their files. The metadata keeps records only for the
// blockserver that is down, and deletes them when it returns. Objects that still exist can
// be read all the time.
//
// No clock influences this. The wall clocks of the metaservers differ by years, and
// another metaserver is the leader when the blockserver returns. Blockservers read no wall
// clock at all. ASHLAR_BLOCKS sets the number of blocks.
func TestTombstonesWaitForTheAbsent(t *testing.T) {
	tier.Need(t, tier.Full)
	blocks := 1000
	if s := os.Getenv("ASHLAR_BLOCKS"); s != "" {
		var err error
		if blocks, err = strconv.Atoi(s); err != nil {
			t.Fatal(err)
		}
	}
	seed := chance.Seed(t)
	t.Logf("%d blocks, seed %d", blocks, seed)
	c, ctx := startCluster(t, cluster.Config{Blockservers: 4})
	// This client stays open, because an idle session must not delay the deletion of
	// records.
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	if text, err := c.Command(ctx, "gc", "set", "--grace", "0s").CombinedOutput(); err != nil {
		t.Fatalf("gc set: %v: %s", err, text)
	}
	kept := putMany(t, ctx, sdk, "kept", seed, 20)
	putMany(t, ctx, sdk, "gone", seed+1, blocks)
	wait.Within(t, ctx, "every file to be a counted copy where it will stay", func() bool {
		files := 0
		for _, m := range c.Block {
			files += countMemberFiles(t, m)
		}
		status, err := sdk.Status(ctx)
		n := status.GetCounters()
		return err == nil && n.GetCountedCopies() == uint64(files) && n.GetMovingBlocks() == 0
	})
	absent := c.Block[3]
	absent.Kill()
	want := countMemberFiles(t, absent) - countKeptOn(t, absent, kept)
	oldLeader := shiftClocks(t, ctx, c)
	if text, err := c.Command(ctx, "rm", "-r", "gone/").CombinedOutput(); err != nil {
		t.Fatalf("rm -r: %v: %s", err, text)
	}
	wait.Within(t, ctx, "the three that are up to hold what is kept alone, and a tombstone for each file of the fourth", func() bool {
		checkReadsBack(t, ctx, sdk, "kept", kept)
		for _, m := range c.Block[:3] {
			if countMemberFiles(t, m) > len(kept) {
				return false
			}
		}
		status, err := sdk.Status(ctx)
		n := status.GetCounters()
		return err == nil && n.GetUnreferencedBlocks() == 0 && n.GetUnreferenceLeft() == 0 && n.GetCondemnedBlocks() == uint64(want)
	})
	t.Logf("%d tombstones wait for the absent node, one for each of its files", want)
	if err := absent.Start(); err != nil {
		t.Fatal(err)
	}
	if err := oldLeader.Restart(); err != nil {
		t.Fatal(err)
	}
	wait.Within(t, ctx, "the tombstones to go", func() bool {
		checkReadsBack(t, ctx, sdk, "kept", kept)
		status, err := sdk.Status(ctx)
		return err == nil && status.GetCounters().GetCondemnedBlocks() == 0 && countMemberFiles(t, absent) <= len(kept)
	})
	checkNoDrift(t, ctx, c)
	if text, err := c.Command(ctx, "rm", "-r", "kept/").CombinedOutput(); err != nil {
		t.Fatalf("rm -r: %v: %s", err, text)
	}
	wait.Within(t, ctx, "everything dead to be gone", func() bool {
		status, err := sdk.Status(ctx)
		n := status.GetCounters()
		if err != nil || n.GetLiveBlocks()+n.GetUnreferencedBlocks()+n.GetCondemnedBlocks()+n.GetCopiesStoredBytes()+n.GetReferences() > 0 {
			return false
		}
		for _, m := range c.Block {
			if countMemberFiles(t, m) > 0 {
				return false
			}
		}
		return true
	})
}

// shiftClocks restarts the metaservers one by one, with clocks that are years ahead or
// behind. It returns the new leader.
func shiftClocks(t *testing.T, ctx context.Context, c *cluster.Cluster) *cluster.Member {
	t.Helper()
	for i, offset := range []string{"70000h", "-40000h", "20000h"} {
		if err := c.Meta[i].WithArgs("--clock-offset", offset).Restart(); err != nil {
			t.Fatal(err)
		}
		wait.Within(t, ctx, "the metaservers to have a leader", func() bool {
			leader, err := c.Leader(ctx)
			return err == nil && leader.Running()
		})
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return leader
}

// putMany puts n objects of one block each, 16 at a time, and returns their contents by
// name.
func putMany(t *testing.T, ctx context.Context, sdk *client.Client, bucket string, seed uint64, n int) map[string][]byte {
	t.Helper()
	contents := map[string][]byte{}
	random := rand.New(rand.NewPCG(seed, 0))
	for i := range n {
		contents[fmt.Sprint(i)] = randomBytes(random, 5000+random.IntN(8000))
	}
	names := make(chan string)
	var group sync.WaitGroup
	for range 32 {
		group.Go(func() {
			for name := range names {
				if _, err := sdk.Put(ctx, bucket, name, bytes.NewReader(contents[name])); err != nil {
					t.Errorf("put %s: %v", name, err)
				}
			}
		})
	}
	for name := range contents {
		names <- name
	}
	close(names)
	group.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return contents
}

func checkReadsBack(t *testing.T, ctx context.Context, sdk *client.Client, bucket string, contents map[string][]byte) {
	t.Helper()
	for name, want := range contents {
		r, err := sdk.Get(ctx, bucket, name)
		if err != nil {
			t.Fatalf("get %s/%s: %v", bucket, name, err)
		}
		if got, err := readAll(r); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%s/%s came back as %d bytes, error %v", bucket, name, len(got), err)
		}
	}
}

// countKeptOn counts the files of a node whose contents must be kept.
func countKeptOn(t *testing.T, m *cluster.Member, kept map[string][]byte) (n int) {
	t.Helper()
	for _, content := range kept {
		if _, err := os.Stat(fileOfBlock(m, content)); err == nil {
			n++
		}
	}
	return n
}

// countMemberFiles counts the block files in a blockserver's folder.
func countMemberFiles(t *testing.T, m *cluster.Member) int {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(m.Data, "data", "??", "??", "*"))
	if err != nil {
		t.Fatal(err)
	}
	return len(found)
}
