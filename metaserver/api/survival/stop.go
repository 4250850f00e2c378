package survival

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// WhyNotStop says why the cluster would be unavailable while a node is stopped; empty if it would stay available. A
// node of `ashlar server` stops together with the other nodes and the metaservers of its process. The reason names the
// servers that are down in c. The caller cannot add them, because its own observation of them may differ.
func WhyNotStop(c Cluster, id uint32) string {
	at := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.ID == id })
	if at < 0 {
		return ""
	}
	j := newJudge(c)
	l, without := loss{nodes: []int{at}}, "without it"
	if slices.ContainsFunc(c.Metaservers, func(m Metaserver) bool { return m.Machine != "" }) {
		l, without = c.processOf(c.Nodes[at]), "it stops only with the `ashlar server` of its machine, and without that"
	}
	switch v := j.judgeLoss(l); {
	case !v.hasLeader && len(l.metaservers) > 0:
		return without + " the metaservers have no quorum" + c.nameSilentVoters()
	case !v.hasQuorum && j.hasQuorum(loss{}):
		return fmt.Sprintf("%s too few blockservers are left for the write quorum of %d", without, c.Quorum) + c.nameSilentNodes() + c.nameDependents(l)
	case !v.hasGateways:
		return without + " a gateway reaches no metaserver" + c.nameDependents(l)
	case v.blocks == lost && len(l.nodes) > 1: // the log counts the blocks that need a single node
		return without + " some blocks cannot be read" + c.nameSilentNodes()
	case c.UnheardGateway != "" && len(l.metaservers) > 0:
		return without + " a gateway may reach no metaserver; the gateway " + c.UnheardGateway + " has not reported its links to the new leader yet"
	}
	return ""
}

// nameSilentNodes returns a clause for each node that is down, and for each gateway that misses one.
func (c *Cluster) nameSilentNodes() string {
	var text strings.Builder
	for _, n := range c.Nodes {
		if n.Down {
			fmt.Fprintf(&text, "; node %d does not respond", n.ID)
		}
	}
	for _, g := range c.Gateways {
		fmt.Fprintf(&text, "; the gateway on %s cannot reach node %d", g.Host, g.Misses[0])
	}
	return text.String()
}

// nameSilentVoters returns a clause for each voter that is down, and for each broken link between two that are not.
func (c *Cluster) nameSilentVoters() string {
	var text strings.Builder
	for _, m := range c.Metaservers {
		if m.Down && m.Voter {
			fmt.Fprintf(&text, "; a metaserver on %s does not respond", cmp.Or(m.Machine, m.Host))
		}
	}
	for _, pair := range c.BrokenLinks {
		if a, b := c.Metaservers[pair[0]], c.Metaservers[pair[1]]; !a.Down && !b.Down {
			fmt.Fprintf(&text, "; the metaservers on %s and %s cannot reach each other", cmp.Or(a.Machine, a.Host), cmp.Or(b.Machine, b.Host))
		}
	}
	return text.String()
}

// processOf returns the servers of the `ashlar server` that runs n. If several run on one host, their names differ.
func (c *Cluster) processOf(n Node) loss {
	isOfAnother := func(m Metaserver) bool {
		return m.Machine != n.machine() && slices.ContainsFunc(c.Nodes, func(o Node) bool { return o.Host == n.Host && o.machine() == m.Machine })
	}
	return c.pick(func(m Metaserver) bool { return m.Machine != "" && m.Host == n.Host && !isOfAnother(m) },
		func(o Node) bool { return o.Host == n.Host && o.machine() == n.machine() })
}
