package space

import (
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// SharesOfNodes returns how many bytes each node gets for one byte of new data. It returns nil if there are too few
// nodes for the erasure code.
func SharesOfNodes(p *state.Placing, redundancy uint32) map[uint32]float64 {
	shares := map[uint32]float64{}
	_, code := state.SplitRedundancy(redundancy)
	for partition := range uint32(protocol.Partitions) {
		nodes := NodesOfPartition(p, partition, redundancy)
		if code == 0 {
			for _, node := range nodes {
				shares[node] += 1.0 / protocol.Partitions
			}
			continue
		}
		if len(nodes) < code.Pieces() {
			return nil
		}
		for _, node := range nodes {
			shares[node] += 1 / float64(protocol.Partitions*code.Data())
		}
	}
	return shares
}

// NodesOfPartition returns the nodes that get a partition's copies or shards.
func NodesOfPartition(p *state.Placing, partition, redundancy uint32) []uint32 {
	if _, code := state.SplitRedundancy(redundancy); code != 0 {
		return p.WantedForStripe(code, partition)
	}
	return p.WantedFor([]byte{byte(partition >> 4), byte(partition << 4)}, redundancy)
}
