package cluster

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/metaserver/api/survival"
)

// maxLargeNodes is the most nodes for which the diagram shows per-node statistics. In a larger cluster, each node is a
// small square.
const maxLargeNodes = 36

// picture is the topology diagram: the servers grouped by zone and machine.
type picture struct {
	// Zones has a single unnamed zone unless some zone has several machines.
	Zones               []zone
	Machines, ZoneCount int
	IsDense             bool
}

type zone struct {
	Name     string
	Machines []*machine
}

// machine has the servers at one host, or those of one `ashlar server`.
type machine struct {
	Name, Host string
	// Zone is "" unless all its nodes are in one zone.
	Zone        string
	Metaservers []report.Metaserver
	Nodes       []node
	// isServer is set for the machine of an `ashlar server`.
	isServer bool
}

// DrainURL returns the address of the plan that drains the machine, or "" if there is nothing to drain.
func (m *machine) DrainURL() string { return planURL("drain", m.Nodes, node.CanDrain) }

// IsSilent reports whether no server of the machine responds.
func (m *machine) IsSilent() bool {
	return !slices.ContainsFunc(m.Nodes, func(n node) bool { return n.Mark != "silent" }) &&
		!slices.ContainsFunc(m.Metaservers, func(s report.Metaserver) bool { return s.Answers })
}

func findMachines(f *facts) (machines []*machine) {
	type key struct{ host, label string }
	byKey := map[key]*machine{}
	find := func(k key) *machine {
		if byKey[k] == nil {
			byKey[k] = &machine{Name: cmp.Or(k.label, k.host), Host: k.host, isServer: k.label != ""}
			machines = append(machines, byKey[k])
		}
		return byKey[k]
	}
	for _, s := range f.Metaservers {
		m := find(key{survival.HostOf(s.ClientAddress), s.Machine})
		m.Metaservers = append(m.Metaservers, s)
	}
	hasLabels := slices.ContainsFunc(machines, func(m *machine) bool { return m.isServer })
	for _, n := range f.Nodes {
		if n.State == "removed" {
			continue
		}
		k := key{survival.HostOf(n.Address), n.Node.MachineName()}
		if !hasLabels {
			k.label = ""
		}
		m := find(k)
		if len(m.Nodes) == 0 {
			m.Zone = n.Zone
		} else if m.Zone != n.Zone {
			m.Zone = ""
		}
		m.Nodes = append(m.Nodes, n)
	}
	slices.SortFunc(machines, func(a, b *machine) int { return cmp.Or(compareNames(a.Name, b.Name), compareNames(a.Host, b.Host)) })
	return machines
}

// compareNames puts host9 before host10.
func compareNames(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) }

func drawPicture(f *facts) picture {
	machines := findMachines(f)
	names := map[string]bool{}
	for _, n := range f.Nodes {
		names[n.Zone] = true
	}
	delete(names, "")
	p := picture{Machines: len(machines), ZoneCount: len(names), IsDense: len(f.Nodes) > maxLargeNodes}
	byZone, isShared := map[string][]*machine{}, false
	for _, m := range machines {
		byZone[m.Zone] = append(byZone[m.Zone], m)
		isShared = isShared || m.Zone != "" && len(byZone[m.Zone]) > 1
	}
	if !isShared {
		p.Zones = []zone{{Machines: machines}}
		return p
	}
	for name, machines := range byZone {
		p.Zones = append(p.Zones, zone{name, machines})
	}
	slices.SortFunc(p.Zones, func(a, b zone) int { return compareNames(a.Name, b.Name) })
	return p
}
