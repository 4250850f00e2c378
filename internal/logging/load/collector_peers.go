package load

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

// A gateway often fails together with the leader. So the leader gives its list of gateways to all of them, and they pass
// it on to the next leader. A gateway without an operator's rights sees and names only those with its own key.

// formerPeer is a gateway that the previous leader knew.
type formerPeer struct {
	entry *pb.GatewayLoad
	heard time.Time
}

func (s Sender) mayKnow(g *pb.GatewayLoad) bool { return s.IsOperator || s.Key == g.Key }

func (c *Collector) addFormerPeers(from Sender, peers *pb.GatewayPeers, now time.Time) {
	limit := maxGateways
	if from.IsOperator {
		limit *= 2
	}
	for _, g := range peers.GetGateways() {
		if _, isKnown := c.former[g.Instance]; isKnown || !from.mayKnow(g) || g.SizeVT() > maxRowSize || len(c.former) >= limit {
			continue
		}
		if c.former == nil {
			c.former = map[uint64]formerPeer{}
		}
		silent := min(g.SilentMs, uint64(missingMemory.Milliseconds()))
		c.former[g.Instance] = formerPeer{g, now.Add(-time.Duration(silent) * time.Millisecond)}
	}
}

// listFormerPeers returns the gateways of the previous leader that have neither reported to this one nor restarted.
func (c *Collector) listFormerPeers(now time.Time) (missing []*pb.GatewayLoad) {
	if len(c.former) == 0 {
		return nil
	}
	hasReported, hasRestarted := map[uint64]bool{}, map[[2]string]bool{}
	for id, g := range c.gateways {
		if _, isFormer := c.former[id.instance]; isFormer {
			hasReported[id.instance] = true
		} else {
			hasRestarted[[2]string{g.name, id.Key}] = true
		}
	}
	for instance, p := range c.former {
		if g := p.entry; !hasReported[instance] && !hasRestarted[[2]string{g.Name, g.Key}] {
			missing = append(missing, &pb.GatewayLoad{
				State: pb.GatewayLoad_MISSING, Instance: instance, Name: g.Name, Address: g.Address, Key: g.Key,
				SilentMs: uint64(max(0, now.Sub(p.heard)).Milliseconds()),
			})
		}
	}
	return missing
}

// listChangedPeers returns the list of gateways for g, or nil if g has it already.
func (c *Collector) listChangedPeers(to Sender, g *gateway, now time.Time) *pb.GatewayPeers {
	peers := slices.DeleteFunc(c.listGateways(0, now).Gateways, func(p *pb.GatewayLoad) bool {
		return p.State == pb.GatewayLoad_TOO_OLD || !to.mayKnow(p)
	})
	var checksum uint64
	for _, p := range peers {
		checksum += p.Instance
	}
	if checksum == g.peersChecksum {
		return nil
	}
	g.peersChecksum = checksum
	return &pb.GatewayPeers{Term: c.term, Gateways: peers}
}
