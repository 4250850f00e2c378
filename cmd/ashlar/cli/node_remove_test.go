package cli

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/dispatch"
)

// TestRemoveNeededNode: a running node is not removed if too few nodes would remain for the
// copies of a block, even if it is empty. A node that is dead can be removed, and the
// command says what is missing then.
func TestRemoveNeededNode(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	servers, err := embedded.Start(t.Context(), embedded.Config{Dir: t.TempDir(), Metaservers: 1, Timing: dispatch.Timing{PingEvery: 50 * time.Millisecond}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		_ = servers.Close(ctx)
	})
	run := func(args ...string) (int, string, string) {
		return runCommand(t, nil, append(args, "--endpoints", servers.Endpoints()[0])...)
	}
	if code, stdout, _ := run("layout", "plan"); code != 0 || !strings.Contains(stdout, "moves 0 of 12288 places (at least 0 must)") {
		t.Errorf("a plan for a cluster without data: exit %d, %s", code, stdout)
	}
	if code, _, stderr := run("node", "remove", "3"); code != 4 || !strings.Contains(stderr, "2 nodes would be left to hold 3 copies of a block; add nodes first, then `ashlar node drain 3 --wait`") {
		t.Errorf("a running node: exit %d, %s", code, stderr)
	}
	if err := servers.KillBlockserver(2); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the leader notices that the node is dead", func() bool {
		_, stdout, _ := run("node", "show", "3", "-o", "json")
		return strings.Contains(stdout, `"answers": false`)
	})
	if code, _, stderr := run("node", "remove", "3"); code != 0 || !strings.Contains(stderr, "there are 2 blockservers for 3 copies of each block") {
		t.Errorf("a dead node: exit %d, %s", code, stderr)
	}
	if code, stdout, _ := run("layout", "plan"); code != 0 || !strings.Contains(stdout, "of 8192 places") || !strings.Contains(stdout, "only 2 of the 3 copies of each block can be made: add nodes") {
		t.Errorf("a plan for 2 nodes: exit %d, %s", code, stdout)
	}
}

func TestRemovalCountsNoCopyOnADeadNode(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), func(cfg *embedded.Config) { cfg.Timing.PingEvery = 50 * time.Millisecond })
	run := func(args ...string) (int, string, string) {
		return runCommand(t, nil, append(args, "--endpoints", cluster.Endpoints()[0])...)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := cluster.Client().Put(t.Context(), "docs", "a", strings.NewReader(strings.Repeat("content", 10_000)))
	must(err)
	await := func(node, want string) {
		wait.Until(t, "node "+node+" shows "+want, func() bool {
			_, stdout, _ := run("node", "show", node, "-o", "json")
			return strings.Contains(stdout, want)
		})
	}
	nodes := []string{"1", "2", "3"}
	for _, node := range nodes {
		await(node, `"copies": 1`)
	}
	for i, node := range nodes {
		must(cluster.KillBlockserver(i))
		await(node, `"answers": false`)
	}
	requireRefusal := func(want string) {
		if code, _, stderr := run("node", "remove", "3"); code != 4 || !strings.Contains(stderr, want) {
			t.Fatalf("exit %d, %s", code, stderr)
		}
	}
	requireRefusal("no other node responds")
	must(cluster.RestartBlockserver(t.Context(), 0))
	await("1", `"answers": true`)
	wait.Until(t, "node 1 is relied on", func() bool {
		_, _, stderr := run("node", "remove", "3")
		return !strings.Contains(stderr, "inventory")
	})
	requireRefusal("on the nodes that respond")
	must(cluster.RestartBlockserver(t.Context(), 1))
	wait.Until(t, "the dead node is removed", func() bool {
		code, _, _ := run("node", "remove", "3")
		return code == 0
	})
}
