package partial

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ashlar/ashlar/integration/machines"
)

// Traffic is what the connections that a LinkFault strikes are for. With `ashlar server`, one process has all roles, so
// that a firewall cannot tell orders from blocks.
type Traffic string

// The kinds of traffic. AllTraffic also has the registration of blockservers, and the other calls between metaservers.
const (
	Raft       Traffic = "raft"
	Orders     Traffic = "orders"
	Blocks     Traffic = "blocks"
	Clients    Traffic = "clients"
	AllTraffic Traffic = "all"
)

// Direction is seen from the victim. A firewall loses everything, or new connections, by who calls. A switch port loses
// large packets, or a share, by which way they travel.
type Direction string

// The directions.
const (
	In   Direction = "in"
	Out  Direction = "out"
	Both Direction = "both"
)

// Loss is which packets get lost. No ICMP message tells the sender.
type Loss string

// The losses.
const (
	Everything     Loss = "everything"
	NewConnections Loss = "new"
	LargePackets   Loss = "large"
	// LargeEntries is LargePackets while clients write large log entries. Without those, Raft itself notices nothing.
	LargeEntries   Loss = "large-entries"
	FewPackets     Loss = "5pct"
	SomePackets    Loss = "20pct"
	HalfThePackets Loss = "50pct"
)

// lossMatches has the condition of nftables for each loss.
var lossMatches = map[Loss]string{
	Everything:     "",
	NewConnections: "tcp flags & (syn|ack) == syn",
	LargePackets:   "meta length > 1400",
	LargeEntries:   "meta length > 1400",
	FewPackets:     "numgen random mod 100 < 5",
	SomePackets:    "numgen random mod 100 < 20",
	HalfThePackets: "numgen random mod 100 < 50",
}

const (
	raftPorts, blockPorts, clientPorts = "7410-7419", "7420-7429", "{ 7400-7409, 7430-7479 }"
	// mostPeers is how many machines a victim can have links to, apart from the workstation.
	mostPeers = 7
	// linkDelay lets a fault outlast the 30 seconds after which the leader takes a node for down.
	linkDelay = 28 * time.Second
)

// call is one kind of connection between two roles.
type call struct {
	traffic        Traffic
	caller, callee program
	ports          string
}

var calls = []call{
	{Raft, metaserver, metaserver, raftPorts},
	{Orders, metaserver, blockserver, blockPorts},
	{Blocks, gateway, blockserver, blockPorts},
	{Blocks, blockserver, blockserver, blockPorts},
	{Blocks, noServer, blockserver, blockPorts},
	{Clients, gateway, metaserver, clientPorts},
	{Clients, noServer, metaserver, clientPorts},
	{AllTraffic, blockserver, metaserver, clientPorts},
	{AllTraffic, metaserver, metaserver, clientPorts},
}

func (p program) includes(role program) bool { return p == role || p == allRoles && role != noServer }

// LinkFault is a fault of the network between one machine, the victim, and others. S3 clients always reach their gateway.
type LinkFault struct {
	Traffic   Traffic
	Direction Direction
	Loss      Loss
	// Peer limits the fault to the link to one machine. It counts from 1, modulo the machines concerned. Zero means all.
	Peer int
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// DrawLinkFault returns a fault that concerns some connections of the victim.
func DrawLinkFault(r *rand.Rand, l Layout, victim Role) LinkFault {
	for {
		f := LinkFault{
			Traffic:   pick(r, Raft, Orders, Blocks, Clients, AllTraffic),
			Direction: pick(r, In, Out, Both),
			Loss:      pick(r, Everything, NewConnections, pick(r, LargePackets, LargeEntries), pick(r, FewPackets, SomePackets, HalfThePackets)),
			Peer:      pick(r, 0, 0, 0, 1+r.IntN(mostPeers)),
		}
		if f.Concerns(l, victim) {
			return f
		}
	}
}

// ListLinkFaults returns all faults that can be drawn for a victim.
func ListLinkFaults(l Layout, victim Role) (all []LinkFault) {
	for _, traffic := range []Traffic{Raft, Orders, Blocks, Clients, AllTraffic} {
		for _, direction := range []Direction{In, Out, Both} {
			for _, loss := range slices.Sorted(maps.Keys(lossMatches)) {
				for peer := range mostPeers + 1 {
					all = append(all, LinkFault{traffic, direction, loss, peer})
				}
			}
		}
	}
	return slices.DeleteFunc(all, func(f LinkFault) bool { return !f.Concerns(l, victim) })
}

// Fault returns the fault, with a name such as link-raft-in-large or link-all-both-new-peer2.
func (f LinkFault) Fault() Fault {
	name := fmt.Sprintf("link-%s-%s-%s", f.Traffic, f.Direction, f.Loss)
	if f.Peer > 0 {
		name += fmt.Sprint("-peer", f.Peer)
	}
	return Fault{Name: name, Scope: OfLink, Strike: f.strike, Delay: linkDelay, RestartsPeer: f.Loss == NewConnections}
}

// Concerns reports whether the victim has connections that the fault strikes.
func (f LinkFault) Concerns(l Layout, victim Role) bool {
	own := l.findProgram(victim)
	return slices.ContainsFunc(calls, func(c call) bool {
		return own.includes(c.callee) && f.strikes(c, In) || own.includes(c.caller) && f.strikes(c, Out)
	})
}

// findProgram returns the roles whose connections suffer. A machine with a metaserver suffers as a whole.
func (l Layout) findProgram(victim Role) program {
	switch {
	case victim == Blockserver:
		return blockserver
	case victim == Gateway:
		return gateway
	case l.HasSeparateRoles:
		return metaserver
	}
	return allRoles
}

func (f LinkFault) isFirewall() bool { return f.Loss == Everything || f.Loss == NewConnections }

func (f LinkFault) hasDirection(d Direction) bool { return f.Direction == Both || f.Direction == d }

// strikes reports whether the fault concerns a call that the victim takes (In) or makes (Out).
func (f LinkFault) strikes(c call, way Direction) bool {
	hasTraffic := f.Traffic == AllTraffic || f.Traffic == c.traffic
	return hasTraffic && (!f.isFirewall() || f.hasDirection(way))
}

// rule drops packets as they arrive at a host. If they were dropped as they leave, the sender would get an error.
type rule struct {
	at    *Host
	match string
}

// listRules returns the rules for the link between the victim, with the roles own, and one peer.
func (f LinkFault) listRules(victim *Host, own program, peer *Host) (rules []rule) {
	add := func(from, to *Host, port, ports string) {
		rules = append(rules, rule{to, fmt.Sprintf("ip saddr %s tcp %s %s %s", from.Address, port, ports, lossMatches[f.Loss])})
	}
	addCall := func(c call, way Direction) {
		atVictim, atPeer := "dport", "sport"
		if way == Out {
			atVictim, atPeer = atPeer, atVictim
		}
		losesIn, losesOut := f.hasDirection(In), f.hasDirection(Out)
		switch f.Loss {
		case Everything:
			// Over old connections, the victim's requests still arrive and take effect.
			losesIn, losesOut = true, false
		case NewConnections:
			losesIn, losesOut = way == In, way == Out
		}
		if losesIn {
			add(peer, victim, atVictim, c.ports)
		}
		if losesOut {
			add(victim, peer, atPeer, c.ports)
		}
	}
	for _, c := range calls {
		if own.includes(c.callee) && peer.program.includes(c.caller) && f.strikes(c, In) {
			addCall(c, In)
		}
		if own.includes(c.caller) && peer.program.includes(c.callee) && f.strikes(c, Out) {
			addCall(c, Out)
		}
	}
	return rules
}

// listPeers returns the servers whose links to the victim the fault can strike, in the order in which Peer counts them.
func (f LinkFault) listPeers(s *Site, victim Part) []*Host {
	own := s.cfg.Layout.findProgram(victim.Role)
	isSpared := func(h *Host) bool { return len(f.listRules(victim.Host, own, h)) == 0 }
	return slices.DeleteFunc(without(s.Servers(), victim.Host), isSpared)
}

func (f LinkFault) strike(s *Site, p Part) (end func() error, err error) {
	own, servers := s.cfg.Layout.findProgram(p.Role), f.listPeers(s, p)
	if len(servers) == 0 {
		return nil, fmt.Errorf("%+v strikes no link of %v", f, p)
	}
	peers := slices.Concat(servers, s.listHosts(noServer))
	if f.Peer > 0 {
		servers = []*Host{servers[(f.Peer-1)%len(servers)]}
		peers = servers
	}
	matches := map[*Host][]string{}
	for _, peer := range peers {
		for _, r := range f.listRules(p.Host, own, peer) {
			// A rule that is there twice would lose its share twice.
			if !slices.Contains(matches[r.at], r.match) {
				matches[r.at] = append(matches[r.at], r.match)
			}
		}
	}
	for h, list := range matches {
		err = errors.Join(err, s.Network.Drop(h.Port, list...))
	}
	if f.Loss == NewConnections {
		err = errors.Join(err, s.endOldConnections(servers))
	}
	s.hasLargeEntries.Store(f.Loss == LargeEntries)
	return s.Network.Heal, err
}

// endOldConnections restarts the first of the peers, and closes the connections that the last has made. If only two machines
// exist, a restart would be a second fault: meanwhile, all copies of a new block would go behind the firewall.
func (s *Site) endOldConnections(peers []*Host) error {
	err := machines.CloseConnections(peers[len(peers)-1].PID(), firstPort, lastPort)
	if len(s.Hosts) >= seats {
		peers[0].SwitchOff()
		peers[0].SwitchOn()
	}
	return err
}
