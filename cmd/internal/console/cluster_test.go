//go:build scenarios

package console_test

import (
	"fmt"
	"html"
	"io"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

var stampField = regexp.MustCompile(`name="plan" value="([^"]+)"`)

func stampOf(t testing.TB, plan *consoletest.Page) string {
	t.Helper()
	found := stampField.FindStringSubmatch(plan.Body)
	if found == nil {
		t.Fatalf("no plan: %s", plan.Text())
	}
	return html.UnescapeString(found[1])
}

func TestClusterPages(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	c := consoletest.Start(t, ashlartest.WithBlockservers(4), func(cfg *embedded.Config) {
		const short = 100 * time.Millisecond
		cfg.Timing.PingEvery, cfg.Timing.RoundTick, cfg.Timing.Rest, cfg.Timing.MaxRest = 3*short, short, short, short
	})
	operator, ctx := c.SignInOperator(), t.Context()
	// A drain waits for a silent node only if a block must go there. So there are many.
	for i := range 40 {
		_, err := c.Client.Put(ctx, "docs", fmt.Sprint(i), io.LimitReader(rand.NewChaCha8([32]byte{byte(i)}), 128<<10))
		must(t, err)
	}
	stateOf := func(id uint32) string {
		n, err := report.FindNode(ctx, admin.New(c.Client), id)
		must(t, err)
		return n.State
	}
	first, killed := uint32(c.Cluster.NodeOf(0)), uint32(c.Cluster.NodeOf(1))
	page, drain := fmt.Sprint("/cluster/nodes/", first), fmt.Sprint("/cluster/plan?drain=", first)

	t.Run("picture", func(t *testing.T) {
		operator.Await("/cluster", "Every block is fully replicated").
			Expect(200, "4 nodes on 1 machine, in 4 zones", "Metaserver: leader", "Node 4", "zone-4", "No bucket follows another cluster")
		operator.Await("/cluster", c.Cluster.BlockDir(0), c.Cluster.BlockDir(1))
		operator.Await(page, "Disks", c.Cluster.BlockEndpoints()[0], c.Cluster.BlockDir(0)+" on ", "Works")
		operator.Get("/cluster/add").Expect(200, "ashlar token create --machine", "No node is waiting")
	})

	t.Run("bad input", func(t *testing.T) {
		operator.Get("/cluster/nodes/99").Expect(404, "no node 99")
		for _, address := range []string{"/cluster/nodes/x", "/cluster/plan", "/cluster/plan?drain=0", "/cluster/plan?drain=1&add=2"} {
			operator.Get(address).Expect(400)
		}
		operator.Get("/cluster/plan?add=1").Expect(200, "is in the layout already")
		operator.Get("/cluster/plan?drain=1&drain=2&drain=3&drain=4").Expect(200, "Drain nodes 1, 2, 3 and 4").ExpectNo("Start the drain")
		if p := operator.Post(page + "/remove"); p.Status < 400 || stateOf(first) != "up" {
			t.Errorf("a node with copies was removed: %s", p.Text())
		}
	})

	t.Run("only the plan that was shown is applied", func(t *testing.T) {
		old := stampOf(t, operator.Get(drain).Expect(200, "Nothing has changed yet", "Start the drain"))
		for _, verb := range []string{"drain", "cancel-drain"} {
			address := fmt.Sprintf("/cluster/plan?%s=%d", verb, killed)
			operator.Post(address, "plan", stampOf(t, operator.Get(address))).Expect(200)
		}
		if p := operator.Post(drain, "plan", old); !strings.Contains(p.Text(), "Nothing was done") || stateOf(first) != "up" {
			t.Errorf("an old plan: %s", p.Text())
		}
	})

	t.Run("replication", func(t *testing.T) {
		source := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)).Client()
		_, err := source.Put(ctx, "photos", "a", strings.NewReader("a"))
		must(t, err)
		_, err = replicate.Run(ctx, replicate.Config{Source: source, Target: c.Client})
		must(t, err)
		operator.Get("/cluster").Expect(200, "photos Caught up", "0 changes pending")
		_, _, err = replicate.Promoter{Target: c.Client}.Promote(ctx, "photos")
		must(t, err)
		operator.Get("/cluster").Expect(200, "photos Promoted")
	})

	t.Run("a drain says what it waits for, and ends", func(t *testing.T) {
		tier.Need(t, tier.Full)
		must(t, c.Cluster.KillBlockserver(1))
		operator.Await("/cluster", fmt.Sprintf(`href="/cluster/nodes/%d" data-state="silent"`, killed), "No response", "Nodes to watch")
		operator.Get(fmt.Sprint("/cluster/nodes/", killed)).Expect(200, "stopped responding")

		plan := operator.Get(drain).Expect(200, fmt.Sprintf("Node %d gains blocks and does not respond", killed))
		operator.Post(drain, "plan", stampOf(t, plan)).Expect(200, fmt.Sprint("Drain of node ", first), "Cancel the drain")
		operator.Await(page, "<strong>Waits for</strong>")
		operator.Get("/cluster").Expect(200, fmt.Sprint("Moves all copies off node ", first))

		must(t, c.Cluster.RestartBlockserver(ctx, 1))
		operator.Await(page, `data-state="drained"`).Expect(200, fmt.Sprintf("Node %d is drained", first))
		operator.Post(page+"/remove").Expect(200, "was removed")
		operator.Get("/cluster").Expect(200, "3 nodes on 1 machine")
	})
}

func TestADeadDiskIsGivenUpUnlessItHasALastCopy(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	c := consoletest.Start(t, ashlartest.WithBlockservers(3))
	operator, ctx := c.SignInOperator(), t.Context()
	_, err := c.Client.Put(ctx, "docs", "a", io.LimitReader(rand.NewChaCha8([32]byte{}), 128<<10))
	must(t, err)
	operator.Await("/cluster", "Every block is fully replicated")
	page := func(i int) string { return fmt.Sprint("/cluster/nodes/", c.Cluster.NodeOf(i)) }
	pages := []string{page(0), page(1), page(2)}
	wait.Until(t, "the leader has heard from the node", func() bool { return operator.Post(pages[0]+"/replace").Status != 503 })
	operator.Get(pages[0]).ExpectNo("Replace the disk")
	operator.Post(pages[0]+"/replace").Expect(412, "responds")
	for i, page := range pages {
		must(t, c.Cluster.KillBlockserver(i))
		operator.Await(page, "Replace the disk")
	}
	operator.Post(pages[0]+"/replace").Expect(412, "1 object cannot be read")
	operator.Post(pages[1]+"/replace-machine").Expect(412, "1 object cannot be read")

	must(t, c.Cluster.RestartBlockserver(ctx, 2))
	operator.Await(pages[2], "Works")
	wait.Until(t, "the disk is given up", func() bool { return operator.Post(pages[0]+"/replace").Status == 200 })
	operator.Get(pages[0]).Expect(200, "was removed")
	operator.Post(pages[1] + "/replace-machine").Expect(200)
	operator.Get(pages[1]).Expect(200, "was removed")
}
