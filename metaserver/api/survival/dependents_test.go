package survival

import (
	"strings"
	"testing"
)

func TestLinksToMetaservers(t *testing.T) {
	onlyFirst := []int{1, 2}
	for name, c := range map[string]struct {
		drawing    string
		dependents []Dependent
		// needed has the machines without which the cluster stops.
		needed string
	}{
		"a gateway reaches one":        {"V V V N N N", []Dependent{{Host: "edge", Misses: onlyFirst}}, "a"},
		"a gateway reaches two":        {"V V V N N N", []Dependent{{Host: "edge", Misses: []int{1}}}, ""},
		"a gateway reaches none":       {"V V V N N N", []Dependent{{Host: "edge", Misses: []int{0, 1, 2}}}, ""},
		"a gateway reaches its own":    {"V V V N N N", []Dependent{{Host: "a", Misses: onlyFirst}}, ""},
		"its other one is down":        {"V v V V V N N N", []Dependent{{Host: "edge", Misses: []int{2, 3, 4}}}, "a"},
		"one blockserver reaches one":  {"V V V N N N", []Dependent{{Node: 1, Misses: onlyFirst}}, ""},
		"two reach the same one":       {"V V V N N N", []Dependent{{Node: 1, Misses: onlyFirst}, {Node: 2, Misses: onlyFirst}}, "a"},
		"two reach different ones":     {"V V V N N N", []Dependent{{Node: 1, Misses: onlyFirst}, {Node: 2, Misses: []int{0, 2}}}, ""},
		"one is lost, and one cut off": {"VN V V N N", []Dependent{{Node: 2, Misses: onlyFirst}}, "a"},
	} {
		cluster, needed := build(c.drawing, 3, 2, func(cluster *Cluster) { cluster.Dependents = c.dependents }), ""
		for _, m := range Now(cluster).GetMachines() {
			if !m.GetKeepsRunning() {
				needed += m.GetName()
			}
		}
		if needed != c.needed {
			t.Errorf("%s: the cluster needs the machines %q", name, needed)
		}
		if !Usually(cluster).GetMachine().GetKeepsRunning() {
			t.Errorf("%s: that changes what the cluster usually survives", name)
		}
	}
}

func TestNoMetaserverStopsThatOthersDependOn(t *testing.T) {
	for want, change := range map[string]func(*Cluster){
		"the gateway on edge cannot reach the metaserver on b or c": func(c *Cluster) { c.Dependents = []Dependent{{Host: "edge", Misses: []int{1, 2}}} },
		"node 2 cannot reach the metaserver on b or c":              func(c *Cluster) { c.Dependents = []Dependent{{Node: 2, Misses: []int{1, 2}}} },
		"the gateway edge/x:1 has not reported":                     func(c *Cluster) { c.UnheardGateway = "edge/x:1" },
	} {
		if why := whyNotStop(build("VN V V N N", 3, 2, change), 1); !strings.Contains(why, want) {
			t.Errorf("got %q, want %q", why, want)
		}
	}
}
