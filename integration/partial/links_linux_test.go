//go:build scenarios

package partial

import (
	"cmp"
	"flag"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	firstLinkSeed = flag.Uint64("links.seed", 0, "the first seed of the network faults; 0 draws one")
	linkSeeds     = flag.Int("links.seeds", 0, "how many network faults are drawn (default: 100 in the release tier, and otherwise one if there is a seed)")
	namedLinks    = flag.String("links.only", "", "network faults to run instead, with commas, such as 3x1/link-all-both-large/leader")
)

// longestSeries is how many network faults share a cluster.
const longestSeries = 6

var (
	smallRoles = Layout{Machines: 3, Disks: 1, HasSeparateRoles: true}
	// linkLayouts has those of `ashlar server` and those of separate roles. The cheapest to run are drawn most often.
	linkLayouts = [2][]Layout{
		{ThreeMachines, ThreeMachines, ThreeMachines, ThreeMachines, codedMachines, TwoMachines},
		{smallRoles, smallRoles, smallRoles, codedBlockservers},
	}

	// knownLinks always run, because each has once stopped the clients or misled doctor.
	knownLinks = []string{
		"3x1/link-all-both-large/leader",
		"3x1/link-blocks-in-large/blockserver",
		"2x2/link-blocks-both-large/blockserver",
		"2x2/link-orders-out-50pct/spare",
		"roles-3x1/link-clients-in-everything/leader",
		"roles-3x1/link-clients-in-new/leader",
		"roles-3x1/link-all-out-new/leader",
		"roles-3x1/link-orders-out-everything/leader",
		"roles-3x1/link-blocks-out-everything/gateway",
	}
)

func listVictims(l Layout) []Role {
	if l == TwoMachines {
		// The first machine has the majority, so that nothing is expected without it.
		return []Role{Spare, Blockserver, Gateway}
	}
	return []Role{Leader, Leader, Voter, Blockserver, Gateway}
}

// drawLinkScenario gives even seeds to `ashlar server`, and odd ones to separate roles.
func drawLinkScenario(seed uint64) (Layout, scenario) {
	r := rand.New(rand.NewPCG(seed, 0))
	l := pick(r, linkLayouts[seed%2]...)
	victim := pick(r, listVictims(l)...)
	return l, scenario{fault: DrawLinkFault(r, l, victim).Fault(), role: victim, seed: seed}
}

func findLinkScenario(t *testing.T, name string) (Layout, scenario) {
	for _, l := range slices.Concat(linkLayouts[:]...) {
		for _, victim := range listVictims(l) {
			for _, f := range ListLinkFaults(l, victim) {
				if sc := (scenario{fault: f.Fault(), role: victim}); sc.name(l) == name {
					return l, sc
				}
			}
		}
	}
	t.Fatalf("no network fault has the name %q; docs/internals/testing.md explains the names", name)
	return Layout{}, scenario{}
}

// TestBadLinks checks the rules of the package comment with generated faults of the network.
func TestBadLinks(t *testing.T) {
	needSites(t)
	names, count := knownLinks, cmp.Or(*linkSeeds, tier.Pick(0, 0, 100))
	switch {
	case *namedLinks != "":
		names, count = strings.Split(*namedLinks, ","), 0
	case *firstLinkSeed != 0:
		names, count = nil, max(count, 1)
	}
	byLayout := map[Layout][]scenario{}
	for _, name := range names {
		l, sc := findLinkScenario(t, name)
		byLayout[l] = append(byLayout[l], sc)
	}
	first := cmp.Or(*firstLinkSeed, 1+chance.New(t).Uint64N(1<<32))
	for i := range uint64(count) {
		l, sc := drawLinkScenario(first + i)
		byLayout[l] = append(byLayout[l], sc)
	}
	var all []series
	for l, scenarios := range byLayout {
		for some := range slices.Chunk(scenarios, longestSeries) {
			all = append(all, on(l, some))
		}
	}
	slices.SortFunc(all, func(a, b series) int { return cmp.Compare(len(b.scenarios), len(a.scenarios)) })
	runSeries(t, all)
}

func TestSeedsDrawEachVictimWithEachTrafficAndLoss(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(50_000) {
		l, sc := drawLinkScenario(seed)
		sc.seed = 0
		drawn[sc.name(l)] = true
	}
	for _, l := range []Layout{ThreeMachines, smallRoles} {
		for _, victim := range listVictims(l) {
			for _, f := range ListLinkFaults(l, victim) {
				if name := (scenario{fault: f.Fault(), role: victim}).name(l); f.Peer == 0 && !drawn[name] {
					t.Errorf("no seed draws %s", name)
				}
			}
		}
	}
	for _, name := range knownLinks {
		findLinkScenario(t, name)
	}
}

func TestRulesOfLinkFaults(t *testing.T) {
	leader := &Host{Machine: &server.Machine{Address: "leader"}, program: metaserver}
	for _, c := range []struct {
		fault LinkFault
		peer  program
		want  []string
	}{
		{LinkFault{Clients, In, Everything, 0}, gateway, []string{"leader: ip saddr peer tcp dport " + clientPorts}},
		{LinkFault{Clients, In, Everything, 0}, metaserver, nil},
		{LinkFault{Orders, In, Everything, 0}, blockserver, nil},
		{LinkFault{Orders, Out, Everything, 0}, blockserver, []string{"leader: ip saddr peer tcp sport 7420-7429"}},
		{LinkFault{Raft, Out, NewConnections, 0}, metaserver, []string{"peer: ip saddr leader tcp dport 7410-7419 tcp flags & (syn|ack) == syn"}},
		{LinkFault{Raft, Out, LargePackets, 0}, metaserver, []string{
			"peer: ip saddr leader tcp dport 7410-7419 meta length > 1400", "peer: ip saddr leader tcp sport 7410-7419 meta length > 1400",
		}},
	} {
		got := map[string]bool{}
		for _, r := range c.fault.listRules(leader, metaserver, &Host{Machine: &server.Machine{Address: "peer"}, program: c.peer}) {
			got[strings.TrimSpace(r.at.Address+": "+r.match)] = true
		}
		if rules := slices.Sorted(maps.Keys(got)); !slices.Equal(rules, c.want) {
			t.Errorf("%+v towards a %s has the rules %q, not %q", c.fault, c.peer, rules, c.want)
		}
	}
}
