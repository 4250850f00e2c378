package blocks

import "github.com/ashlar/ashlar/protocol/pb"

// Capacity says how much the cluster can take from this client at once.
type Capacity struct {
	// Disks counts the working disks of the nodes that are up.
	Disks int64
	// Link is the current limit on the bytes in flight to all nodes, with every copy counted.
	Link int64
}

// Capacity returns the capacity according to the newest layout.
func (f *Fleet) Capacity() Capacity { return Capacity{Disks: f.disks.Load(), Link: f.up.Limit()} }

// NoteNodes counts the disks of the cluster's nodes.
func (f *Fleet) NoteNodes(nodes []*pb.BlockNode) {
	var disks int64
	for _, n := range nodes {
		if takesNewBlocks(n.GetState()) {
			disks += countDisks(n)
		}
	}
	f.disks.Store(disks)
	f.cfg.CapacityChanged()
}

// countDisks returns the working disks of a node, and at least 1.
func countDisks(n *pb.BlockNode) int64 { return max(int64(n.GetDisks())-int64(n.GetBadDisks()), 1) }
