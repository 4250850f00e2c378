// Package survival computes a cluster's fault tolerance. It removes each disk, each machine and each zone in turn, and
// evaluates the remainder by the rules of Raft and of the write quorum.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// The package does no I/O, and decides nothing about the safety of data: it informs `ashlar status`, and the
// decision whether servers may stop.
//
// Invariants, by name:
//
//   - Worst case. An outcome is the worst that can follow. A server whose disk is not known may be on any disk
//     of its machine.
//   - Hardware counts, not names. Servers at one host are one machine, and folders with one device number are one disk.
//   - Durability is not availability. A cluster can stop without losing data, and can lose its newest writes without
//     stopping.
package survival

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Cluster describes the topology and redundancy from which fault tolerance is computed.
type Cluster struct {
	Metaservers []Metaserver
	// IsMirrorBehind means that one machine of a mirror may lack acknowledged writes.
	IsMirrorBehind bool
	// BrokenLinks has the pairs of metaservers that cannot reach each other, as indexes into Metaservers.
	BrokenLinks [][2]int
	// Nodes are the blockservers that hold blocks or get new ones.
	Nodes []Node
	// Gateways has the gateways that cannot reach some nodes.
	Gateways []Gateway
	// Dependents has the gateways and nodes that cannot reach some metaservers.
	Dependents []Dependent
	// UnheardGateway is the id of a gateway that should be running, but has had no time to report to a new leader, or empty.
	UnheardGateway string
	// Quorum is how many copies a write waits for. With QuorumSpansZones, they are not all in one zone.
	Quorum           int
	QuorumSpansZones bool
	// Tables say where new blocks go, one for each replication factor in use.
	Tables []Table
	// Planned lists the target nodes of new stripes: one entry per placement partition for each erasure code in use.
	Planned []Stripe
	// Stored has the sets of nodes on which blocks have their copies, and Striped the blocks that are in stripes. They
	// may be a sample. Then FewestCopies is the lowest redundancy of any block, in equivalent copies; otherwise it is
	// 0.
	Stored       [][]uint32
	Striped      []Striped
	FewestCopies int
}

// Metaserver is a member of the Raft group.
type Metaserver struct {
	// Host is the result of HostOf. Machine is the label that `ashlar server` gives, or empty.
	Host, Machine string
	// Zone is empty unless the metaserver has announced one.
	Zone string
	// Disk is the device number of its folder; 0: not known.
	Disk        uint64
	Voter, Down bool
	// IsMirror is set for the metaserver on the second machine of a mirror.
	IsMirror bool
}

// Node is a blockserver.
type Node struct {
	ID         uint32
	Host, Zone string
	// Machine is the name that `ashlar server` has registered, or empty.
	Machine string
	// Disks has the device number of each folder. It is empty, or has a 0, if one is not known.
	Disks []uint64
	// Down means that the node is unreachable. Doubtful means that it responds, but may lack block copies that it
	// should have.
	Down, Doubtful bool
}

// machine is topology.MachineOf.
func (n Node) machine() string { return cmp.Or(n.Machine, n.Zone) }

// Gateway is an S3 gateway. Host is the address or the name of its machine, and Misses has the ids of one or more nodes.
type Gateway struct {
	Host   string
	Misses []uint32
}

// Table is a placement table. A new block goes to the first Copies nodes of a row that respond.
type Table struct {
	Copies int
	Rows   [][]uint32
}

// HostOf returns the machine of an address. All loopback addresses are one machine.
func HostOf(address string) string {
	host := hostport.Host(address)
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsLoopback() {
		return "localhost"
	}
	return strings.ToLower(host)
}

// Usually returns the cluster's fault tolerance when all servers are running and all blocks are in place. It returns
// nil if the disk of an unreachable server is unknown, because the worst-case estimate would be misleading.
func Usually(c Cluster) *pb.Survival {
	if slices.ContainsFunc(c.Metaservers, func(m Metaserver) bool { return m.Down && m.Disk == 0 }) ||
		slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Down && n.hasUnknownDisk() }) {
		return nil
	}
	c.Stored, c.Striped, c.FewestCopies = nil, nil, 0
	return Now(c.withoutFaults())
}

// withoutFaults returns c with all servers and links working.
func (c *Cluster) withoutFaults() Cluster {
	whole := *c
	whole.Metaservers, whole.Nodes = slices.Clone(c.Metaservers), slices.Clone(c.Nodes)
	whole.BrokenLinks, whole.Gateways, whole.Dependents, whole.UnheardGateway = nil, nil, nil, ""
	whole.IsMirrorBehind = false
	for i := range c.Metaservers {
		whole.Metaservers[i].Down = false
	}
	for i := range c.Nodes {
		whole.Nodes[i].Down, whole.Nodes[i].Doubtful = false, false
	}
	return whole
}

// Now returns the cluster's current fault tolerance, assuming that the servers that are down never return.
func Now(c Cluster) *pb.Survival {
	j := newJudge(c)
	s := &pb.Survival{}
	disks := j.judgeAll(c.diskLosses())
	s.Disk = worstOf(disks)
	machines := j.judgeAll(c.machineLosses())
	s.Machine = worstOf(machines)
	for _, m := range machines {
		s.Machines = append(s.Machines, m.toWire(m.loss.name))
	}
	zoneLosses, unplaced := c.zoneLosses()
	if zones := j.judgeAll(zoneLosses); len(zones) > 0 {
		s.Zone = worstOf(zones)
	}
	s.Text = describe(s, len(c.hosts()), explainDisks(disks), c.describeDisksByKind(disks))
	if unplaced != "" {
		s.Text += "; the loss of a zone is not judged, because the metaserver on " + unplaced + " has no --zone"
	}
	return s
}

// worstOf returns the worst durability and availability outcomes of all verdicts. With no verdicts, the loss counts as
// not survived.
func worstOf(verdicts []verdict) *pb.LossOutcome {
	if len(verdicts) == 0 {
		return &pb.LossOutcome{}
	}
	worst := verdicts[0].toWire("")
	for _, v := range verdicts[1:] {
		one := v.toWire("")
		worst.Data, worst.KeepsRunning = min(worst.Data, one.Data), worst.KeepsRunning && one.KeepsRunning
	}
	return worst
}
