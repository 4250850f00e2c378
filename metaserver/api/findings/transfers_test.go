package findings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// threeRacks has separate roles: the blockservers 1 to 6 on the machines h1 to h6, two in each zone.
func threeRacks() Facts {
	f := healthyFacts()
	f.Nodes = nil
	for i := range uint32(6) {
		n := reachableNode(i + 1)
		n.Node.Zone, n.Node.Address = fmt.Sprint("rack", i/2+1), fmt.Sprint("h", i+1, ":7420")
		f.Nodes = append(f.Nodes, n)
	}
	return f
}

func linksTo(reason pb.Link_Reason, nodes ...uint32) (links []*pb.Link) {
	state := pb.Link_BROKEN
	if reason == pb.Link_LATE {
		state = pb.Link_SLOW
	}
	for _, n := range nodes {
		links = append(links, &pb.Link{Node: n, Address: fmt.Sprint("h", n, ":7420"), State: state, Reason: reason})
	}
	return links
}

// linksToVoters puts the members on the machines meta1 to meta3, and returns broken links to some of them.
func linksToVoters(f *Facts, indexes ...int) (links []*pb.Link) {
	for i, m := range f.Status.Members {
		m.ClientAddress = fmt.Sprint("meta", i+1, ":7400")
	}
	for _, i := range indexes {
		m := f.Status.Members[i]
		links = append(links, &pb.Link{Member: m.Id, Address: m.ClientAddress, State: pb.Link_BROKEN, Reason: pb.Link_TIMEOUT})
	}
	return links
}

func TestLinksZonesAndGateways(t *testing.T) {
	const gateway = "edge/10.0.0.7:7480"
	for name, c := range map[string]struct {
		spoil func(*Facts)
		// says must be in the first finding or its steps, and omits in no finding.
		outline, says, omits string
	}{
		"a dead rack": {
			func(f *Facts) {
				silence(f, 3, 4)
				f.Status.AtRiskBlocks = 9
				f.Status.Members[2].Silent, f.Status.Members[2].ClientAddress = true, "h3:7400"
			}, "zone-silent (blockserver-silent) (blockserver-silent) (blocks-at-risk) (no-spare-metaserver) (metaserver-silent)",
			`zone "rack2", with the machines h3, h4, does not respond`, "machine h3",
		},
		"dead machines in two racks": {func(f *Facts) { silence(f, 2, 3) }, "blockserver-silent blockserver-silent", "h2", "zone"},
		"a rack with a running machine": {func(f *Facts) {
			silence(f, 3, 4)
			f.Nodes[3].Node.Silence = pb.Link_NO_DISK
		}, "blockserver-silent blockserver-silent", "h3", "zone"},
		"a code with other words": {func(f *Facts) {
			silence(f, 1)
			f.Nodes[0].Node.Silence, f.Nodes[0].Node.WhySilent = pb.Link_STALLED, "reworded"
		}, "blockserver-silent", "same MTU", "start"},
		"a starved CPU": {func(f *Facts) {
			silence(f, 1)
			f.Nodes[0].Node.Silence, f.Nodes[0].Node.WhySilent = pb.Link_LATE, advice.SilenceLate
		}, "blockserver-silent", "CPU load of h1", "firewall"},
		"two followers that cannot reach each other": {func(f *Facts) {
			for i, m := range f.Status.Members {
				m.ClientAddress = fmt.Sprint("meta", i+1, ":7400")
			}
			f.Status.Members[1].BadLinks = []*pb.Link{{Member: "c", Address: "meta3:7410", State: pb.Link_BROKEN, Reason: pb.Link_TIMEOUT}}
		}, "metaserver-unreachable", "from meta2 to meta3; the quorum may end if the metaserver on meta1 stops", "MTU"},
		"a link to a dead metaserver": {func(f *Facts) {
			f.Status.Members[2].Silent = true
			f.Status.Members[1].BadLinks = []*pb.Link{{Member: "c", Address: "meta3:7410", State: pb.Link_BROKEN, Reason: pb.Link_REFUSED}}
		}, "metaserver-silent (no-spare-metaserver)", "does not respond", "cannot connect"},
		"one broken link": {func(f *Facts) {
			f.Nodes[0].Node.BadLinks, f.Status.AtRiskBlocks = linksTo(pb.Link_TIMEOUT, 3), 9
		}, "blockserver-unreachable (blocks-at-risk)", "from h1 to h3", "MTU"},
		"one machine that no other reaches": {func(f *Facts) {
			for _, n := range f.Nodes[1:] {
				n.Node.BadLinks = linksTo(pb.Link_STALLED, 1)
			}
		}, "blockserver-unreachable", "between h1 and the machines h2, h3, h4, h5, h6", "give h2"},
		"no repair succeeds": {func(f *Facts) {
			silence(f, 6)
			f.Nodes[5].Away = true
			f.Nodes[0].Node.BadLinks, f.Nodes[2].Node.BadLinks = linksTo(pb.Link_TIMEOUT, 3), linksTo(pb.Link_TIMEOUT, 1)
		}, "blockserver-silent blockserver-unreachable", "h6", "re-replicated"},
		"a link to a silent node": {func(f *Facts) {
			silence(f, 3)
			f.Nodes[0].Node.BadLinks = linksTo(pb.Link_TIMEOUT, 3)
		}, "blockserver-silent", "h3", "h1"},
		"a slow link": {func(f *Facts) { f.Nodes[0].Node.BadLinks = linksTo(pb.Link_LATE, 3) }, "transfers-slow", "from h1 to h3", "firewall"},
		"a gateway that cannot store": {func(f *Facts) {
			f.Gateways = []Gateway{{ID: gateway, BadLinks: linksTo(pb.Link_TIMEOUT, 1, 2, 3, 4, 5)}}
		}, "gateway-cut-off", "between 10.0.0.7 and the machines h1", "repairs"},
		"a gateway that can": {func(f *Facts) {
			f.Gateways = []Gateway{{ID: gateway, BadLinks: linksTo(pb.Link_TIMEOUT, 1)}}
		}, "blockserver-unreachable", "from 10.0.0.7 to h1", "cannot store"},
		"a gateway that reaches one voter": {func(f *Facts) {
			f.Gateways = []Gateway{{ID: gateway, BadLinks: linksToVoters(f, 1, 2)}}
		}, "metaserver-out-of-reach", "between 10.0.0.7 and the machines meta2, meta3, so gateway " + gateway + " cannot", "blockserver"},
		"blockservers that miss a voter": {func(f *Facts) {
			f.Nodes[0].Node.BadLinks, f.Nodes[1].Node.BadLinks = linksToVoters(f, 2), linksToVoters(f, 2)
		}, "metaserver-out-of-reach", "between meta3 and the machines h1, h2", "gateway"},
		"links to a dead voter, and to one that has just returned": {func(f *Facts) {
			f.Gateways = []Gateway{{ID: gateway, BadLinks: linksToVoters(f, 1, 2)}}
			f.Status.Members[2].Silent, f.Returned = true, []string{"b"}
		}, "metaserver-silent (no-spare-metaserver)", "does not respond", "gateway"},
		"a machine that misses a voter": {func(f *Facts) {
			f.Nodes[0].Node.BadLinks = linksToVoters(f, 2)
			f.Status.Members[1].BadLinks, f.Status.Members[1].ClientAddress = f.Nodes[0].Node.BadLinks, "h1:7400"
		}, "metaserver-unreachable", "from h1 to meta3", "blockserver"},
		"the only gateway is dead": {func(f *Facts) {
			f.Gateways = []Gateway{{ID: gateway, Missed: time.Hour}}
		}, "gateway-silent", "no other gateway reports", "blockserver"},
		"one of two is dead": {func(f *Facts) {
			f.Gateways = []Gateway{{ID: "other/x:1"}, {ID: gateway, Missed: time.Hour}}
		}, "gateway-silent", "`ashlar s3 forget " + gateway + "`", "other"},
	} {
		f := threeRacks()
		c.spoil(&f)
		found := List(f)
		if got := outline(found); got != c.outline {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.outline)
			continue
		}
		for i, one := range found {
			checkSteps(t, one)
			words := one.What + "; " + one.Next
			lacksWords := i == 0 && !strings.Contains(words, c.says)
			if lacksWords || strings.Contains(words, c.omits) {
				t.Errorf("%s: %s", name, words)
			}
		}
		t.Logf("%s: %s; %s", name, found[0].What, found[0].Next)
	}
}

func TestTheLossOfTheLastGatewayIsCritical(t *testing.T) {
	f := threeRacks()
	for _, want := range []pb.Finding_Severity{pb.Finding_CRITICAL, pb.Finding_WARNING} {
		f.Gateways = append(f.Gateways, Gateway{ID: "edge/10.0.0.7:7480"})
		f.Gateways[0].Missed = time.Hour
		if got := List(f)[0]; got.Severity != want {
			t.Errorf("one of %d gateways is missed: %v", len(f.Gateways), got)
		}
	}
}
