//go:build scenarios

package integration_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestRestoreMetadata backs up the metadata. Then it puts new objects and deletes some old
// ones, including their blocks. It loses all metaservers and starts new ones from the
// backup, in a new generation. Objects from before the backup can be read, unless their
// blocks were deleted; such blocks are counted as having no copy. Newer objects are gone,
// and so are their files. All counters are right, and everything can be deleted without
// leaving anything behind.
func TestRestoreMetadata(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	seed := chance.Seed(t)
	c, ctx := startCluster(t, cluster.Config{})
	runCommand(t, ctx, c, "gc", "set", "--grace", "0s")
	sdk := openClient(t, ctx, c)
	stay := putMany(t, ctx, sdk, "stay", seed, 40)
	putMany(t, ctx, sdk, "gone", seed+1, 30)
	awaitThreeCopies(t, ctx, sdk, 70)
	_ = sdk.Close()
	file := filepath.Join(t.TempDir(), "backup")
	t.Logf("%s", runCommand(t, ctx, c, "cluster", "backup", file))

	sdk = openClient(t, ctx, c)
	putMany(t, ctx, sdk, "after", seed+2, 30)
	awaitThreeCopies(t, ctx, sdk, 100)
	_ = sdk.Close()
	runCommand(t, ctx, c, "rm", "-r", "gone/")
	sdk = openClient(t, ctx, c)
	wait.Within(t, ctx, "the deletes to be done", func() bool { return countDead(ctx, sdk) == 0 && countMemberFiles(t, c.Block[0]) == 70 })
	_ = sdk.Close()

	for _, m := range c.Members() {
		m.Kill()
	}
	if err := c.Restore(ctx, file, 2); err != nil {
		t.Fatal(err)
	}
	sdk = openClient(t, ctx, c)
	unsuspected := func() (*pb.Counters, bool) {
		status, err := sdk.Status(ctx)
		if err != nil || status.GetVersion().GetGeneration() != 2 {
			return nil, false
		}
		for _, n := range status.GetNodes() {
			if n.GetSuspect() {
				return nil, false
			}
		}
		return status.GetCounters(), true
	}
	wait.Within(t, ctx, "every inventory to be taken", func() bool { _, ok := unsuspected(); return ok })
	// The inventories have found the strays. They must stay until an operator resumes
	// deletions.
	for _, m := range c.Block {
		if n := countMemberFiles(t, m); n != 70 {
			t.Errorf("%s has %d files, not the 70 of when the metadata was lost", m.Name, n)
		}
	}
	runCommand(t, ctx, c, "gc", "resume")
	wait.Within(t, ctx, "losses counted and strays gone", func() bool {
		counters, ok := unsuspected()
		for _, m := range c.Block {
			ok = ok && countMemberFiles(t, m) == 40
		}
		copies := counters.GetReferencedByCopies()
		return ok && len(copies) > 3 && copies[0] == 30 && copies[3] == 40
	})
	checkReadsBack(t, ctx, sdk, "stay", stay)
	checkLost(t, ctx, sdk)
	checkNoDrift(t, ctx, c)
	fresh := putMany(t, ctx, sdk, "fresh", seed+3, 10)
	checkReadsBack(t, ctx, sdk, "fresh", fresh)
	_ = sdk.Close()
	sdk = openClient(t, ctx, c)
	for _, bucket := range []string{"stay/", "gone/", "fresh/"} {
		runCommand(t, ctx, c, "rm", "-r", bucket)
	}
	wait.Within(t, ctx, "everything dead to be gone", func() bool { return isEmpty(t, ctx, c, sdk) })
	_ = sdk.Close()
	checkNoDrift(t, ctx, c)
}

// awaitThreeCopies waits for the copies that follow a put's quorum. A delete would leave one that the log does not count yet.
func awaitThreeCopies(t *testing.T, ctx context.Context, sdk *client.Client, blocks uint64) {
	t.Helper()
	wait.Within(t, ctx, "every copy to be counted", func() bool {
		status, _ := sdk.Status(ctx)
		copies := status.GetCounters().GetReferencedByCopies()
		return len(copies) > 3 && copies[3] == blocks
	})
}

// checkLost: an object that was deleted after the backup has a name but no data. An object
// that was put after the backup has no name.
func checkLost(t *testing.T, ctx context.Context, sdk *client.Client) {
	t.Helper()
	for i := range 30 {
		if _, err := sdk.Stat(ctx, "after", fmt.Sprint(i)); protocol.KindOf(err) != protocol.NotFound {
			t.Errorf("after/%d was put after the backup: %v", i, err)
		}
		r, err := sdk.Get(ctx, "gone", fmt.Sprint(i))
		if err == nil {
			_, err = readAll(r)
		}
		if err == nil {
			t.Errorf("gone/%d has no copy and is read", i)
		}
	}
}
