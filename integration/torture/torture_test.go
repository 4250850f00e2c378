//go:build scenarios

package torture_test

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/faults"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/torture"
)

var (
	minutes = flag.Float64("torture.minutes", 0, "begin runs for so many minutes; 0 with no -torture.runs means a short campaign")
	runs    = flag.Int("torture.runs", 0, "how many runs")
	from    = flag.Int("torture.from", 0, "the number of the first run: faults go by number, one each, then pairs")
	seed    = flag.Uint64("torture.seed", 0, "the first run's seed; 0 draws one")
	fault   = flag.String("torture.fault", "", "this fault only, or several joined by +")
	bed     = flag.String("torture.bed", "", "machines, loopback or proxied; empty means those that this machine can have")
	load    = flag.Duration("torture.load", 30*time.Second, "how long clients work in a run")
	race    = flag.Bool("torture.race", false, "build the servers with the race detector")
	atOnce  = flag.Int("torture.at-once", 1, "how many runs are under way at a time")
	through = flag.Bool("torture.through", false, "go on after a run that failed, and fail at the end")
	codes   = flag.Bool("torture.codes", false, "give the bucket erasure codes that change")
	folders = flag.String("torture.folders", "", "encrypted, or mixed for every second server; empty means plain")
	upgrade = flag.Bool("torture.upgrade", false, "begin on the last release; upgrade, go back, upgrade and finalize under load")
	out     = flag.String("torture.out", "", "folder for what is kept, and for the figures")
)

// shortLoad is the duration of the load in a short campaign, which takes less than two
// minutes on a machine with two processors.
const shortLoad = 8 * time.Second

var shortFaults = []string{"kill-leader", "kill-gateway-in-completion", "freeze-blockserver"}

// binary is the command under test, built once.
var binary string

func TestMain(m *testing.M) {
	os.Exit(cluster.LongMain(func(built string) int {
		binary = built
		return m.Run()
	}))
}

// beds returns the setups of clusters on this system. With machines, servers can be cut
// off and their disks filled.
func beds(t *testing.T, short bool) []torture.Bed {
	for _, what := range faults.Missing() {
		t.Logf("not on this machine: %s", what)
	}
	const disk = 256 << 20
	nodes := 4
	if *codes {
		nodes = torture.CodedNodes
	}
	// A gateway that was killed leaves sessions, for which the checks after the run would wait ten minutes.
	idle := "--session-idle=5s"
	flags := []string{faults.TrailingLogs, idle}
	loopback := torture.Bed{Name: "loopback", Cluster: cluster.Config{Blockservers: nodes, MetaFlags: flags}}
	apart := torture.Bed{Name: "machines", Cluster: cluster.Config{
		Blockservers: nodes, MetaFlags: flags, Machines: true, Disks: map[string]int64{"block-2": disk, "meta-2": disk},
	}}
	proxied := torture.Bed{Name: "proxied", Cluster: cluster.Config{Blockservers: nodes, Proxied: true, MetaFlags: []string{idle}}}
	all := []torture.Bed{apart, loopback, proxied}
	if !slices.Contains([]string{"", "encrypted", "mixed"}, *folders) {
		t.Fatalf("-torture.folders is encrypted or mixed, not %q", *folders)
	}
	if *folders != "" {
		apart.Folders, loopback.Folders = *folders, *folders
		all, proxied = []torture.Bed{apart, loopback}, loopback // the proxies cannot read TLS
	}
	switch {
	case *bed != "":
		return slices.DeleteFunc(all, func(b torture.Bed) bool { return b.Name != *bed })
	case short:
		return []torture.Bed{loopback}
	case machines.Missing() != nil:
		return []torture.Bed{loopback, proxied}
	}
	return []torture.Bed{apart, proxied}
}

func TestTorture(t *testing.T) {
	tier.Need(t, tier.Full)
	runCampaign(t, campaignOfFlags(t))
}

// TestMixedFolders makes one short run in which every second server encrypts. Snapshots travel between the two kinds.
func TestMixedFolders(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	c := campaignOfFlags(t)
	c.Beds, c.Named, c.Runs, c.Time, c.Load = beds(t, true)[:1], []string{"install-snapshot"}, 1, 0, shortLoad
	c.Beds[0].Folders = "mixed"
	runCampaign(t, c)
}

// TestUpgradeAndBack makes one short run in which the last release gets a snapshot that this one has installed.
func TestUpgradeAndBack(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	previous := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	c := campaignOfFlags(t)
	c.Beds, c.Named, c.Runs, c.Time, c.Load = beds(t, true)[:1], []string{"install-snapshot"}, 1, 0, shortLoad
	c.Beds[0].Folders = "mixed"
	c.Previous = previous
	runCampaign(t, c)
}

func runCampaign(t *testing.T, c torture.Campaign) {
	t.Logf("first seed %d, faults from number %d on, load %v", c.Seed, c.From, c.Load)
	table, err := c.Run(t.Context())
	var text strings.Builder
	_ = table.Print(&text)
	t.Logf("\n%s", text.String())
	if err != nil {
		t.Fatal(err)
	}
	if *out == "" {
		_ = os.RemoveAll(c.Dir)
	}
}

// campaignOfFlags returns the campaign that the flags describe.
func campaignOfFlags(t *testing.T) torture.Campaign {
	t.Helper()
	short := *runs == 0 && *minutes == 0
	c := torture.Campaign{
		Config: torture.Config{
			Binary: binary, Dir: *out, Seed: *seed, Load: *load, Clients: 6, S3Clients: 3, Rate: 20, Codes: *codes,
			Log: func(format string, args ...any) {
				t.Logf("%s "+format, append([]any{time.Now().Format(time.TimeOnly)}, args...)...)
			},
		},
		Beds: beds(t, short), Runs: *runs, From: *from, Time: time.Duration(*minutes * float64(time.Minute)),
		AtOnce: *atOnce, Through: *through,
	}
	if c.Seed == 0 {
		c.Seed = uint64(chance.New(t).Uint32())
	}
	if *upgrade {
		c.Previous = cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	}
	if *fault != "" {
		c.Named = []string{*fault}
	}
	if short {
		c.Load, c.Runs, c.Named = shortLoad, len(shortFaults), shortFaults
		if tier.Raced {
			// Only the clients run under the race detector, not the servers, so one run is
			// enough.
			c.Runs = 1
		}
	}
	var err error
	if c.Dir == "" {
		// Not t.TempDir, because the folder of a failed run must outlive the test.
		if c.Dir, err = os.MkdirTemp("", "ashlar-torture"); err != nil {
			t.Fatal(err)
		}
	}
	if *race {
		if c.Binary, err = cluster.Build(t.TempDir(), true); err != nil {
			t.Fatal(err)
		}
	}
	return c
}
