//go:build scenarios

package integration_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestOneDiskOfTwoIsMissing: if the second disk of a blockserver is missing, the server
// runs with the first one. The missing copies are made again, and deletions on the missing
// disk stay open. When the disk is back, no unneeded file remains.
func TestOneDiskOfTwoIsMissing(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	c, ctx := startCluster(t, cluster.Config{Blockservers: 3})
	o, sdk := newOperator(t, ctx, c), openClient(t, ctx, c)
	t.Cleanup(func() { _ = sdk.Close() })
	o.runCommand("gc", "set", "--grace", "0s")
	m := c.Block[0]
	second, away := m.Data+"-second", m.Data+"-away"
	restart := func() {
		t.Helper()
		if err := m.Restart(); err != nil {
			t.Fatal(err)
		}
	}
	m.WithArgs("--data", second)
	restart()
	wait.Within(t, ctx, "the second disk", func() bool {
		_, err := os.Stat(filepath.Join(second, "data", "ashlar-disk.json"))
		return err == nil && o.nodeInfo(m).GetNode().GetReachable()
	})

	const objects = 30
	seed := chance.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	contents := make([][]byte, objects)
	name := func(i int) string { return fmt.Sprint("object-", i) }
	for i := range contents {
		contents[i] = randomBytes(random, 100_000)
		if _, err := sdk.Put(ctx, "bucket", name(i), bytes.NewReader(contents[i])); err != nil {
			t.Fatal(err)
		}
	}
	whole := func() bool {
		s, err := sdk.Status(ctx)
		n := o.nodeInfo(m)
		return err == nil && s.GetAtRiskBlocks() == 0 && !s.GetAtRiskAtMost() && !n.GetNode().GetSuspect() && n.GetNode().GetReachable() && n.GetCopies() >= objects
	}
	wait.Within(t, ctx, "all copies", whole)

	m.Kill()
	held := len(listBlockFiles(t, second))
	if held == 0 || held == objects {
		t.Fatalf("the second disk holds %d of %d blocks", held, objects)
	}
	if err := os.Rename(second, away); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(second, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := m.Start(); err != nil {
		t.Fatal(err)
	}
	wait.Within(t, ctx, "the node to run with one disk", func() bool { return o.nodeInfo(m).GetNode().GetBadDisks() == 1 })
	wait.Within(t, ctx, "all copies again, without the second disk", whole)
	if entries, err := os.ReadDir(second); err != nil || len(entries) > 0 {
		t.Fatalf("the folder in its place was written to: %v, %v", entries, err)
	}

	for i := range objects / 2 {
		if err := sdk.Delete(ctx, "bucket", name(i)); err != nil {
			t.Fatal(err)
		}
	}
	wait.Within(t, ctx, "the first disk to be rid of what was deleted", func() bool { return len(listBlockFiles(t, m.Data)) == objects-objects/2 })
	if owed := o.nodeInfo(m).GetOwedDeletes(); owed != objects/2 || len(listBlockFiles(t, away)) != held {
		t.Fatalf("the node owes %d deletes, and its second disk holds %d of %d blocks", owed, len(listBlockFiles(t, away)), held)
	}

	m.Kill()
	if err := os.Remove(second); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(away, second); err != nil {
		t.Fatal(err)
	}
	if err := m.Start(); err != nil {
		t.Fatal(err)
	}
	wait.Within(t, ctx, "the node to run with both disks", func() bool { n := o.nodeInfo(m).GetNode(); return n.GetReachable() && n.GetBadDisks() == 0 })
	o.runCommand("gc", "run")
	wait.Within(t, ctx, "the deletes to be done on both disks", func() bool {
		n := o.nodeInfo(m)
		return n != nil && n.GetOwedDeletes() == 0 && len(listBlockFiles(t, second)) <= objects-objects/2
	})
	for i := objects / 2; i < objects; i++ {
		r, err := sdk.Get(ctx, "bucket", name(i))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := readAll(r); err != nil || !bytes.Equal(got, contents[i]) {
			t.Fatalf("%s: %d bytes, %v", name(i), len(got), err)
		}
	}
}
