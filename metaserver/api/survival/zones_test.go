package survival

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/protocol/pb"
)

// atSites puts machine i into the zone sites[i]. With isSeparate, the metaservers name their zones, and nothing its machine.
func atSites(sites string, isSeparate bool) func(*Cluster) {
	return func(c *Cluster) {
		c.QuorumSpansZones = true
		for i, n := range c.Nodes {
			c.Nodes[i].Zone = string(sites[n.Host[0]-'a'])
			if !isSeparate {
				c.Nodes[i].Machine = "machine-" + n.Host
			}
		}
		for i, m := range c.Metaservers {
			c.Metaservers[i].Machine = "machine-" + m.Host
			if isSeparate {
				c.Metaservers[i].Machine, c.Metaservers[i].Zone = "", string(sites[m.Host[0]-'a'])
			}
		}
	}
}

// TestRandomSites: at three sites, the cluster survives a site exactly if none has two of the three voters, and any
// machine in either case.
func TestRandomSites(t *testing.T) {
	r := chance.New(t)
	for range 100 {
		sites, machines := "xyz", []string{"N", "N", "N"}
		for range 1 + r.IntN(4) {
			sites, machines = sites+string("xyz"[r.IntN(3)]), append(machines, "N"+strings.Repeat(",N", r.IntN(2)))
		}
		isSeparate, voting := r.IntN(2) == 0, map[byte]bool{}
		for _, i := range r.Perm(len(machines))[:3] {
			machines[i], voting[sites[i]] = "V"+machines[i], true
			if isSeparate && i >= 3 && r.IntN(2) == 0 {
				machines[i] = "V"
			}
		}
		s := Now(build(strings.Join(machines, " "), 3, 2, atSites(sites, isSeparate)))
		name := fmt.Sprintf("%v at %s, separate %v: %s", machines, sites, isSeparate, s.GetText())
		isSturdy := func(o *pb.LossOutcome) bool { return o.GetKeepsRunning() && o.GetData() == kept }
		if s.GetZone() == nil || isSturdy(s.GetZone()) != (len(voting) == 3) || !isSturdy(s.GetMachine()) {
			t.Fatal(name)
		}
		isUnnamed := func(o *pb.LossOutcome) bool { return !strings.HasPrefix(o.GetName(), "machine-") }
		if len(s.GetMachines()) != len(machines) || !isSeparate && slices.ContainsFunc(s.GetMachines(), isUnnamed) {
			t.Fatalf("%s: the machines are %v", name, s.GetMachines())
		}
	}
}

func TestASiteWithOnlyAMetaserver(t *testing.T) {
	c := build("V V V N,N N,N", 3, 1, atSites("xyzxy", true))
	c.QuorumSpansZones = false
	if zone := Now(c).GetZone(); !zone.GetKeepsRunning() {
		t.Errorf("the loss of a zone: %v", zone)
	}
}

func TestAMistypedZoneDoesNotTakeAMetaserverOutOfItsSite(t *testing.T) {
	c := build("VN VN VN N", 3, 2, atSites("xxyz", true))
	c.Metaservers[1].Zone = "X"
	if zone := Now(c).GetZone(); zone == nil || zone.GetKeepsRunning() {
		t.Errorf("the loss of a zone: %v", zone)
	}
}
