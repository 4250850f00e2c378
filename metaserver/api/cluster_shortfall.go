package api

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/api/survival"
	"github.com/ashlar/ashlar/metaserver/space"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// machineLoad is what the loss of a machine would make the others repair.
type machineLoad struct {
	bytes uint64
	// places counts the machine's places in the layout. shared counts, for each node, those of them in whose partition
	// the node has a place too. It can take no second copy or shard there.
	places int
	shared map[uint32]int
}

// findShortfalls returns the machines whose copies and shards would not fit on the other machines, the largest shortfall
// first. room has the space for repairs of each node that responds. It leaves out a machine without which too few nodes
// remain, because no space would help.
func findShortfalls(p *state.Placing, redundancy uint32, room map[uint32]uint64) (found []*pb.Shortfall) {
	hostOf, machines := map[uint32]string{}, map[string]*machineLoad{}
	for node := range room {
		if n := p.Nodes[node-1]; n.GetState() == pb.NodeState_NODE_STATE_UP {
			host := survival.HostOf(n.GetAddress())
			if machines[host] == nil {
				machines[host] = &machineLoad{shared: map[uint32]int{}}
			}
			hostOf[node] = host
			machines[host].bytes += n.GetCopiesStoredBytes()
		}
	}
	width := 0
	for partition := range uint32(protocol.Partitions) {
		nodes := space.NodesOfPartition(p, partition, redundancy)
		width = max(width, len(nodes))
		for _, node := range nodes {
			if m := machines[hostOf[node]]; m != nil {
				m.places++
				for _, other := range nodes {
					m.shared[other]++
				}
			}
		}
	}
	for host, m := range machines {
		left, available := 0, 0.0
		for node, its := range hostOf {
			if its != host {
				left++
				available += min(float64(room[node]), float64(m.bytes)*(1-float64(m.shared[node])/float64(max(m.places, 1))))
			}
		}
		// The sum is off by rounding, so a thousandth does not count.
		if left >= width && available < float64(m.bytes)*0.999 {
			found = append(found, &pb.Shortfall{Machine: host, NeededBytes: m.bytes, AvailableBytes: uint64(available)})
		}
	}
	slices.SortFunc(found, func(x, y *pb.Shortfall) int {
		return cmp.Or(cmp.Compare(y.NeededBytes-y.AvailableBytes, x.NeededBytes-x.AvailableBytes), cmp.Compare(x.Machine, y.Machine))
	})
	return found
}
