//go:build scenarios

package integration_test

import (
	"context"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestKillDuringCopy kills one metaserver and one blockserver, chosen at random, while a
// folder is copied into the cluster. The copy succeeds, and the folder that is read back
// is the same.
func TestKillDuringCopy(t *testing.T) {
	tier.Need(t, tier.Full)
	seed := chance.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	c, ctx := startCluster(t, cluster.Config{})

	source := goTree(t, "src")
	copying := c.Command(ctx, "cp", "-r", source, "src/go")
	done := startCommand(t, copying)
	waitForObjects(t, ctx, c, 200)
	meta, block := c.Meta[random.IntN(3)], c.Block[random.IntN(3)]
	t.Logf("killing %s and %s", meta.Name, block.Name)
	meta.Kill()
	waitForObjects(t, ctx, c, 600)
	block.Kill()
	if err := <-done; err != nil {
		t.Fatalf("the copy failed: %v", err)
	}
	checkSameTree(t, ctx, c, "src/go", source)
}

// TestKillLeaderDuringCopy kills the leader during a copy, starts it again, and kills the
// next leader. No write is lost or happens twice.
func TestKillLeaderDuringCopy(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	c, ctx := startCluster(t, cluster.Config{})
	source := goTree(t, "src/net")
	done := startCommand(t, c.Command(ctx, "cp", "-r", source, "src/net"))
	for round := range 2 {
		waitForObjects(t, ctx, c, uint64(50+100*round))
		restartLeader(t, ctx, c)
	}
	if err := <-done; err != nil {
		t.Fatalf("the copy failed: %v", err)
	}
	checkSameTree(t, ctx, c, "src/net", source)
}

// startCommand runs cmd in the background. Its error includes its output.
func startCommand(t *testing.T, cmd *exec.Cmd) <-chan error {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		text, err := cmd.CombinedOutput()
		if err != nil {
			t.Logf("%s", text)
		}
		done <- err
	}()
	return done
}

func checkSameTree(t *testing.T, ctx context.Context, c *cluster.Cluster, from, source string) {
	t.Helper()
	back := filepath.Join(t.TempDir(), "back")
	if text, err := c.Command(ctx, "cp", "-r", from, back).CombinedOutput(); err != nil {
		t.Fatalf("copy back: %v: %s", err, text)
	}
	if text, err := exec.CommandContext(ctx, "diff", "-r", source, back).CombinedOutput(); err != nil {
		t.Fatalf("diff -r: %v: %.2000s", err, text)
	}
}
