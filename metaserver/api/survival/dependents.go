package survival

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Dependent is a gateway or a node that cannot connect to some metaservers. It works while it reaches any one that runs,
// because each relays calls to the leader.
type Dependent struct {
	// Node is the id of a node, or 0 for a gateway. Host is then as in Gateway.
	Node uint32
	Host string
	// Misses has indexes into Cluster.Metaservers.
	Misses []int
}

// isCutOffBy reports whether d reaches a metaserver now, and none without l.
func (c *Cluster) isCutOffBy(l loss, d Dependent) bool {
	reachesAny := false
	for i, m := range c.Metaservers {
		if m.Down || slices.Contains(d.Misses, i) {
			continue
		}
		if !slices.Contains(l.metaservers, i) {
			return false
		}
		reachesAny = true
	}
	return reachesAny
}

func (c *Cluster) cutsOffNode(l loss, id uint32) bool {
	return slices.ContainsFunc(c.Dependents, func(d Dependent) bool { return d.Node == id && c.isCutOffBy(l, d) })
}

// cutsOffGateway reports whether a gateway that remains would reach no metaserver.
func (c *Cluster) cutsOffGateway(l loss) bool {
	return slices.ContainsFunc(c.Dependents, func(d Dependent) bool {
		return d.Node == 0 && !c.takesGateway(l, d.Host) && c.isCutOffBy(l, d)
	})
}

// takesGateway reports whether the gateway on host is lost with l.
func (c *Cluster) takesGateway(l loss, host string) bool {
	hasNode := func(i int) bool { return c.Nodes[i].Host == host || c.Nodes[i].machine() == host }
	hasMetaserver := func(i int) bool { return c.Metaservers[i].Host == host }
	isMachine := l.name != ""
	if isMachine && slices.ContainsFunc(l.metaservers, hasMetaserver) {
		return true
	}
	return l.disk == 0 && slices.ContainsFunc(l.nodes, hasNode)
}

// nameDependents returns a clause for each gateway and node that l would cut off.
func (c *Cluster) nameDependents(l loss) string {
	var text strings.Builder
	for _, d := range c.Dependents {
		if !c.isCutOffBy(l, d) {
			continue
		}
		who := "the gateway on " + d.Host
		if d.Node != 0 {
			who = fmt.Sprint("node ", d.Node)
		}
		var hosts []string
		for _, i := range d.Misses {
			hosts = append(hosts, cmp.Or(c.Metaservers[i].Machine, c.Metaservers[i].Host))
		}
		fmt.Fprintf(&text, "; %s cannot reach the metaserver on %s", who, listNames(distinct(hosts)))
	}
	return text.String()
}
