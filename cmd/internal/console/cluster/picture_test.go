//go:build scenarios

package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/report"
)

// sketch writes a picture as zone(machine[metaservers nodes] ...).
func sketch(p picture) string {
	var zones []string
	for _, z := range p.Zones {
		var machines []string
		for _, m := range z.Machines {
			servers := strings.Repeat("M", len(m.Metaservers))
			for _, n := range m.Nodes {
				servers += fmt.Sprint(n.ID())
			}
			machines = append(machines, m.Name+"["+servers+"]")
		}
		zones = append(zones, z.Name+"("+strings.Join(machines, " ")+")")
	}
	return strings.Join(zones, " ")
}

func TestPicture(t *testing.T) {
	// Each server is an address with a label or a zone.
	for want, servers := range map[string]struct{ meta, nodes []string }{
		"(localhost[MM12])":                          {[]string{"127.0.0.1:1", "127.0.0.1:2"}, []string{"127.0.0.1:3 a", "127.0.0.1:4 b"}},
		"(elm[M2] oak[M13])":                         {[]string{"h:1 oak", "h:2 elm"}, []string{"h:3 oak", "h:4 elm", "h:5 oak"}},
		"(ash[2] oak[M1])":                           {[]string{"h:1 oak"}, []string{"h:3 oak", "h:4 ash"}},
		"(meta[M]) a(host9[M2] host10[1]) b(far[3])": {[]string{"meta:1", "host9:1"}, []string{"host10:3 a", "HOST9:3 a", "far:3 b"}},
	} {
		f := &facts{}
		for _, text := range servers.meta {
			address, label, _ := strings.Cut(text, " ")
			f.Metaservers = append(f.Metaservers, report.Metaserver{ClientAddress: address, Machine: label})
		}
		for i, text := range servers.nodes {
			address, zone, _ := strings.Cut(text, " ")
			f.Nodes = append(f.Nodes, node{Node: report.Node{Node: uint32(i + 1), Address: address, Zone: zone, State: "up"}})
		}
		if got := sketch(drawPicture(f)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
