package survival

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Stop is what follows if some servers stop together.
type Stop struct {
	// Nodes has the ids of their nodes, and Metaservers indexes into Cluster.Metaservers. HasVoter means that one of these
	// metaservers votes, even if it seems to be down: the quorum may still depend on it.
	Nodes       []uint32
	Metaservers []int
	HasVoter    bool
	// Why says why the cluster would be unavailable without them, or is empty. It names the servers that are down. The
	// caller cannot add them, because its own observation of them may differ.
	Why string
	// IsAlways means that the cluster would lack the same if all servers and links worked.
	IsAlways bool
	// LosesReads means that Why is about blocks that cannot be read.
	LosesReads bool
}

const unreadableBlocks = "some blocks cannot be read"

// JudgeStop judges the stop of these nodes and metaservers. A node of `ashlar server` stops together with the other nodes
// and the metaservers of its process.
func JudgeStop(c Cluster, nodes []uint32, metaservers []int) Stop {
	l := c.pick(func(Metaserver) bool { return false }, func(n Node) bool { return slices.Contains(nodes, n.ID) })
	l.metaservers = slices.Clone(metaservers)
	without := "without it"
	if slices.ContainsFunc(c.Metaservers, func(m Metaserver) bool { return m.Machine != "" }) {
		without = "it stops only with the `ashlar server` of its machine, and without that"
		for _, i := range l.nodes {
			process := c.processOf(c.Nodes[i])
			l.nodes, l.metaservers = append(l.nodes, process.nodes...), append(l.metaservers, process.metaservers...)
		}
	}
	l.nodes, l.metaservers = distinct(l.nodes), distinct(l.metaservers)

	s := Stop{Metaservers: l.metaservers}
	for _, i := range l.nodes {
		s.Nodes = append(s.Nodes, c.Nodes[i].ID)
	}
	s.HasVoter = slices.ContainsFunc(l.metaservers, func(i int) bool { return c.Metaservers[i].Voter })
	if lack, causes := newJudge(c).findLack(l); lack != "" {
		usually, _ := newJudge(c.withoutFaults()).findLack(l)
		s.Why, s.IsAlways = without+" "+lack+causes, lack == usually
		s.LosesReads = lack == unreadableBlocks
	}
	return s
}

// findLack says what the cluster would lack without l, or returns "". causes has a clause for each fault that adds to it.
func (j *judge) findLack(l loss) (lack, causes string) {
	switch v := j.judgeLoss(l); {
	case !v.hasLeader && len(l.metaservers) > 0:
		return "the metaservers have no quorum", j.nameSilentVoters()
	case !v.hasQuorum && j.hasQuorum(loss{}):
		return fmt.Sprintf("too few blockservers are left for the write quorum of %d", j.Quorum), j.nameSilentNodes() + j.nameDependents(l)
	case !v.hasGateways:
		return "a gateway reaches no metaserver", j.nameDependents(l)
	case j.UnheardGateway != "" && len(l.metaservers) > 0:
		return "a gateway may reach no metaserver", "; the gateway " + j.UnheardGateway + " has not reported its links to the new leader yet"
	case v.blocks == lost && len(l.nodes) > 1: // the log counts the blocks that need a single node
		return unreadableBlocks, j.nameSilentNodes()
	}
	return "", ""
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
