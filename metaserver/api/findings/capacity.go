package findings

import (
	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// noteUnusableCapacity reports an unbalanced layout, in which one node would fill up while more than half of the total
// capacity is still free.
func (j *judge) noteUnusableCapacity() {
	var first *pb.BlockNode
	var capacity, places, perPlace uint64
	for _, n := range j.nodes {
		size := n.GetNode().GetCapacityBytes()
		switch {
		case n.GetPlaces() == 0:
			continue
		case n.GetWeight() > 0 || size == 0:
			return
		}
		capacity, places = capacity+size, places+uint64(n.GetPlaces())
		if each := size / uint64(n.GetPlaces()); first == nil || each < perPlace {
			first, perPlace = n.GetNode(), each
		}
	}
	// Use 49%, so that rounding does not trigger the finding at exactly one half.
	if usable := perPlace * places; usable < capacity/100*49 {
		next := steps{
			advice.InsertDisk("add a disk to the zone "+protocol.Quote(first.GetZone()), "").On(j.hostOf(first)),
			advice.Show("or look for a better layout", "layout", "plan").Else(),
		}
		j.add(advice.CapacityUnusable, "", next,
			"copies can fill only %s of the %s of all nodes: they must be on different nodes and zones, so node %d is full first",
			text.Size(usable), text.Size(capacity), first.GetNode())
	}
}
