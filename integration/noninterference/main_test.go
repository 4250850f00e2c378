//go:build scenarios

package noninterference

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/protocol/access"
)

var (
	binary = flag.String("noninterference.binary", "", "the ashlar command to test (default: built from this tree)")
	// Seed 1 has failed before. .ci/search draws others.
	firstSeed = flag.Uint64("noninterference.seed", 1, "the first seed; 0 draws one")
	seedCount = flag.Uint64("noninterference.seeds", 1, "the number of seeds")
)

func TestMain(m *testing.M) {
	flag.Parse()
	if *binary != "" || !tier.Includes(tier.Full) || tier.Raced {
		os.Exit(m.Run())
	}
	os.Exit(cluster.PlainMain(func(built string) int {
		*binary = built
		return m.Run()
	}))
}

func TestEveryRouteHasAProbe(t *testing.T) {
	native, operations := slices.Concat(nativeProbes(&target{}, "own"), identityProbes(nil), refusedLimitProbes("")), s3Probes(&target{}, "own")
	for _, r := range api.Routes() {
		if r.Action != access.Operate && !slices.ContainsFunc(native, func(p nativeProbe) bool { return p.path == r.Name }) {
			t.Errorf("%s is missing in nativeProbes", r.Name)
		}
	}
	for _, r := range s3.Routes() {
		if !slices.ContainsFunc(operations, func(p s3Probe) bool { return p.operation == r.Name }) {
			t.Errorf("%s is missing in s3Probes", r.Name)
		}
	}
}

func TestNonInterference(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	first := *firstSeed
	if first == 0 {
		first = 1 + chance.New(t).Uint64N(1e9)
	}
	for seed := first; seed < first+*seedCount; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, seed)
			w.checkControl()
			for _, k := range w.keys {
				w.walk(k)
			}
			w.checkRateLimits()
		})
	}
}

// channels are the ways to the store. Each sends its probes for a target; those that change something only if changes is set.
var channels = []struct {
	name string
	walk func(v *visit, at *target, changes bool)
}{{"S3", (*visit).walkS3}, {"SDK", (*visit).walkNative}, {"command", (*visit).walkCommands}, {"console", (*visit).walkConsole}}

// walk sends all probes as a key. The changes come first, so that the reads find what they have copied or opened.
func (w *world) walk(k *key) {
	w.t.Logf("%s", k)
	before := w.observe()
	v := w.newVisit(k)
	for _, changes := range []bool{true, false} {
		for _, c := range channels {
			for _, at := range w.targets {
				if v.channel = c.name; k.id != "" || c.name == "S3" {
					c.walk(v, at, changes)
				}
			}
		}
		if v.channel = "SDK"; k.id != "" {
			v.walkIdentities(changes)
			v.walkMinIOCalls(changes)
		}
	}
	if k.id != "" {
		v.checkRights()
		v.walkOperatorRoutes()
		v.checkPaging()
		v.checkFork()
		v.walkLimits()
		v.walkExport()
	}
	for what, now := range w.observe() {
		if now != before[what] {
			w.t.Errorf("%s has changed %s\nfrom %s\n  to %s", k, what, before[what], now)
		}
	}
}

// checkControl fails if the probes cannot find marks: a key with all rights must see every kind through every channel.
func (w *world) checkControl() {
	v := w.newVisit(w.control)
	for _, c := range channels {
		v.channel, v.found = c.name, map[access.Data]bool{}
		for _, at := range w.targets[:2] {
			c.walk(v, at, false)
		}
		for _, kind := range []access.Data{access.Buckets, access.Settings, access.Names, access.Content, access.Metadata, access.Tags} {
			if !v.found[kind] {
				w.t.Errorf("the probes of the channel %s show no %s to a key that may see them", c.name, kind)
			}
		}
	}
	v.channel, v.found = "SDK", map[access.Data]bool{}
	if v.walkIdentities(false); !v.found[access.Identities] {
		w.t.Error("the probes show no identities to a key that may see them")
	}
	clear(v.found)
	if v.walkMinIOCalls(false); !v.found[access.Identities] {
		w.t.Error("MinIO's admin calls show no identities to a key that may see them")
	}
}

// checkRights fails if the key has not found what it may see. Otherwise credentials that nothing accepts would pass.
func (v *visit) checkRights() {
	for _, kind := range []access.Data{access.Names, access.Content} {
		if v.key.maySee(mark{kind: kind, place: open}) && !v.found[kind] {
			v.w.t.Errorf("%s has seen no %s", v.key, kind)
		}
	}
}
