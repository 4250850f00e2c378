//go:build scenarios

package secure_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestADiskIsSwappedDuringAnUpgrade swaps a disk of the only blockserver, so no repair can hide a loss. The metaserver has
// the last release, and the blockserver goes back to it after each step.
func TestADiskIsSwappedDuringAnUpgrade(t *testing.T) {
	tier.Need(t, tier.Full)
	tier.NeedProgram(t, "curl")
	released := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	c, ctx := cluster.StartTest(t, cluster.Config{
		Binary: released, Metaservers: 1, Blockservers: 1, MetaFlags: []string{"--redundancy", "1", "--quorum", "1"},
	})
	objects := map[string]string{"one block": strings.Repeat("some text ", 20_000), "many blocks": strings.Repeat("a long text ", 500_000)}
	write(t, ctx, c, objects)
	node, newDisk := c.Block[0], filepath.Join(t.TempDir(), "new")
	try := func(args ...string) (string, error) {
		out, err := exec.CommandContext(ctx, binary, append(args, "--endpoints", strings.Join(c.Endpoints(), ","))...).CombinedOutput()
		return string(out), err
	}
	run := func(args ...string) {
		t.Helper()
		if out, err := try(args...); err != nil {
			t.Fatalf("ashlar %q: %v: %s", args, err, out)
		}
	}
	restartWith := func(program string) {
		t.Helper()
		if err := node.Stop(); err != nil {
			t.Fatal(err)
		}
		node.SetBinary(program)
		if err := node.Start("--data", newDisk); err != nil {
			t.Fatal(err)
		}
		wait.Within(t, ctx, "the node to be back", func() bool {
			_, err := try("node", "show", newDisk)
			return err == nil && isReady(ctx, node)
		})
		read(t, ctx, client.Config{Endpoints: c.Endpoints()}, objects)
	}

	restartWith(released)
	if out, err := try("node", "drain", node.Data); err == nil || !strings.Contains(out, "runs an earlier release") {
		t.Fatalf("the drain of a disk of the last release: %v: %s", err, out)
	}
	restartWith(binary)
	run("node", "drain", node.Data, "--wait")
	for _, name := range []string{"after the drain", "after the removal"} {
		restartWith(released)
		objects[name] = strings.Repeat(name, 20_000)
		write(t, ctx, c, objects)
		restartWith(binary)
		run("node", "drain", node.Data, "--wait")
		run("node", "remove", node.Data)
	}
	if err := os.RemoveAll(node.Data); err != nil {
		t.Fatal(err)
	}
	restartWith(binary)
}
