package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Gateway is what the leader knows about an S3 gateway.
type Gateway struct {
	ID string
	// Missed is at least how long it has been silent without having been stopped. It is 0 if it reports.
	Missed time.Duration
	// BadLinks lead to metaservers, and to nodes that the leader reaches.
	BadLinks []*pb.Link
}

func (j *judge) judgeMissingGateways() {
	var ids []string
	var start steps
	shortest := time.Duration(0)
	for _, g := range j.Gateways {
		if g.Missed == 0 {
			continue
		}
		ids = append(ids, g.ID)
		shortest = min(cmp.Or(shortest, g.Missed), g.Missed)
		if host := gatewayrecord.Host(g.ID); len(start) < maxNamed {
			start = append(start, advice.StartServer("check that `ashlar s3` runs on "+host+"; if it does, `ashlar doctor` there finds the cause").On(host))
		}
	}
	if len(ids) == 0 {
		return
	}
	what := "the S3 gateway " + ids[0] + " was not stopped, but has"
	if len(ids) > 1 {
		what = "the S3 gateways " + listSome(ids) + " were not stopped, but have"
	}
	what += " not reported to the leader for " + text.Age(shortest)
	isOutage := len(ids) == len(j.Gateways)
	if isOutage {
		what += "; no other gateway reports"
	}
	forget := advice.Run("if a gateway is gone for good, forget it", append([]string{"s3", "forget"}, ids[:len(start)]...)...)
	f := j.add(advice.GatewaySilent, "", either(start, steps{forget}), "%s", what)
	if isOutage {
		f.Severity = pb.Finding_CRITICAL
	}
}

// badLink is a row of the table of links.
type badLink struct {
	*pb.Link
	// observer names the server that reports it, and peer the other one. from and to are their hosts.
	observer, peer, from, to string
}

// resolve returns the links in this state.
func (j *judge) resolve(observer, host string, reported []*pb.Link, state pb.Link_State) (links []badLink) {
	for _, l := range reported {
		at := slices.IndexFunc(j.nodes, func(n *pb.NodeInfo) bool { return n.GetNode().GetNode() == l.GetNode() })
		if at >= 0 && l.GetState() == state && j.nodes[at].GetNode().GetReachable() {
			links = append(links, badLink{l, observer, fmt.Sprint("blockserver ", l.GetNode()), host, j.hostOf(j.nodes[at].GetNode())})
		}
	}
	return links
}

func (j *judge) listNodeLinks(state pb.Link_State) (links []badLink) {
	for _, n := range j.nodes {
		if b := n.GetNode(); len(b.GetBadLinks()) > 0 {
			links = append(links, j.resolve("blockserver "+numberOf(b), j.hostOf(b), b.GetBadLinks(), state)...)
		}
	}
	return links
}

// judgeTransfers reports the links on which blocks do not pass, or pass slowly, although the leader reaches their ends.
func (j *judge) judgeTransfers() {
	broken, slow := j.listNodeLinks(pb.Link_BROKEN), j.listNodeLinks(pb.Link_SLOW)
	slow = append(slow, j.listMemberLinks(pb.Link_SLOW)...)
	failsRepairs := len(broken) > 0
	var cutOff []string
	var ofCutOff []badLink
	for _, g := range j.Gateways {
		name, host := "gateway "+g.ID, j.hostOfGateway(g)
		slow = append(slow, j.resolve(name, host, g.BadLinks, pb.Link_SLOW)...)
		own := j.resolve(name, host, g.BadLinks, pb.Link_BROKEN)
		if len(own) > 0 && j.canStoreWithout(nil) && !j.canStoreWithout(own) {
			cutOff, ofCutOff = append(cutOff, name), append(ofCutOff, own...)
		} else {
			broken = append(broken, own...)
		}
	}
	if len(cutOff) > 0 {
		j.addLinks(advice.GatewayCutOff, ofCutOff, "S3 clients cannot store blocks through "+listSome(cutOff)+", because none pass %s")
	}
	switch {
	case failsRepairs:
		j.addLinks(advice.BlockserverUnreachable, broken, "no blocks pass %s, although the leader reaches these blockservers; repairs over such a link fail")
	case len(broken) > 0:
		j.addLinks(advice.BlockserverUnreachable, broken, "no blocks pass %s, although the leader reaches these blockservers; gateways have to use others")
	}
	if len(slow) > 0 {
		j.addLinks(advice.TransfersSlow, slow, "even small transfers take seconds %s")
	}
}

func (j *judge) hostOfGateway(g Gateway) string {
	var hosts []string
	for _, n := range j.nodes {
		hosts = append(hosts, j.hostOf(n.GetNode()))
	}
	return gatewayrecord.Host(g.ID, hosts...)
}

// judgeLinksToVoters reports the gateways and blockservers that cannot connect to a voter, which they will need when the
// others fail. It leaves out a voter that the metaserver on their own machine misses too, because that is one fault.
func (j *judge) judgeLinksToVoters() {
	betweenMembers := j.listMemberLinks(pb.Link_BROKEN)
	var broken []badLink
	add := func(observer, host string, reported []*pb.Link) {
		for _, l := range reported {
			at := slices.IndexFunc(j.Status.GetMembers(), func(m *pb.MetaMember) bool { return m.GetVoter() && m.GetId() == l.GetMember() })
			if at < 0 || l.GetState() != pb.Link_BROKEN {
				continue
			}
			voter := j.Status.GetMembers()[at]
			isExplained := slices.ContainsFunc(betweenMembers, func(b badLink) bool { return b.from == host && b.GetMember() == voter.GetId() })
			if !isExplained && !voter.GetSilent() && !slices.Contains(j.Returned, voter.GetId()) {
				broken = append(broken, badLink{l, observer, "metaserver " + shortID(voter.GetId()), host, hostOfMember(voter)})
			}
		}
	}
	for _, g := range j.Gateways {
		add("gateway "+g.ID, j.hostOfGateway(g), g.BadLinks)
	}
	for _, n := range j.nodes {
		add("blockserver "+numberOf(n.GetNode()), j.hostOf(n.GetNode()), n.GetNode().GetBadLinks())
	}
	if len(broken) == 0 {
		return
	}
	var observers []string
	for _, l := range broken {
		observers = append(observers, l.observer)
	}
	j.addLinks(advice.MetaserverOutOfReach, broken,
		"no connection to a metaserver passes %s, so "+listSome(slices.Compact(observers))+" cannot work without the other metaservers")
}

func (j *judge) canStoreWithout(broken []badLink) bool {
	return j.isQuorum(slices.DeleteFunc(slices.Clone(j.nodes), func(n *pb.NodeInfo) bool {
		b := n.GetNode()
		isCutOff := slices.ContainsFunc(broken, func(l badLink) bool { return l.GetNode() == b.GetNode() })
		return isCutOff || !b.GetReachable() || b.GetFull() || n.GetFull()
	}))
}

// addLinks adds one finding for all the links. Their description takes the place of %s in what.
func (j *judge) addLinks(kind *advice.Kind, links []badLink, what string) {
	where, common := describeLinks(links)
	var r remedy
	var evidence []string
	for _, l := range links[:min(len(links), maxNamed)] {
		why, _, _ := strings.Cut(cmp.Or(advice.Explain(l.GetReason()), "connections fail"), "; ")
		evidence = append(evidence, fmt.Sprintf("from %s to %s (%s): %s", l.observer, l.peer, l.GetAddress(), why))
		r.merge(remedy{likely: mendLink(l, common)})
	}
	f := j.add(kind, "", r.all(), "%s", strings.Replace(what, "%s", where, 1))
	f.Evidence = evidence
}

// describeLinks names the links by their hosts. common is the host at one end of all, if they have several other ends.
func describeLinks(links []badLink) (where, common string) {
	for _, host := range []string{links[0].from, links[0].to} {
		var others []string
		for _, l := range links {
			if l.from == host {
				others = append(others, l.to)
			} else if l.to == host {
				others = append(others, l.from)
			}
		}
		isCommon := len(others) == len(links)
		others = slices.Compact(slices.Sorted(slices.Values(others)))
		if isCommon && len(others) > 1 {
			return "between " + host + " and the machines " + listSome(others), host
		}
	}
	var pairs []string
	for _, l := range links {
		pairs = append(pairs, "from "+l.from+" to "+l.to)
	}
	return listSome(slices.Compact(slices.Sorted(slices.Values(pairs)))), ""
}

// mendLink returns the steps for the likely end of a link: common, or else both.
func mendLink(l badLink, common string) (next steps) {
	hosts := []string{l.to, l.from}
	if common != "" {
		hosts = []string{common}
	}
	for _, host := range hosts {
		switch l.GetReason() {
		case pb.Link_LATE:
			next = append(next, checkLoad(host))
		case pb.Link_STALLED:
			next = append(next, matchMTU(host, l.GetAddress()))
		case pb.Link_UNRESOLVED:
			return steps{resolveName(l.GetAddress())}
		case pb.Link_REJECTED, pb.Link_REPLACED:
			return steps{advice.Show("look for a wrong clock or certificate on "+l.from, "doctor").On(l.from)}
		default:
			return steps{advice.OpenLink("check that the network and the firewalls let "+l.from+" reach "+l.GetAddress(), l.GetAddress()).On(host)}
		}
	}
	return next
}
