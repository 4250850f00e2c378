package api

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The layout gives each node a fixed share of all new blocks. So the node that fills up first limits the remaining
// capacity, however much the others have free. Fallback nodes accept blocks after that, but not with the spread that
// the layout guarantees.

// readFreeSpace computes the remaining capacity from the nodes' reports to this leader.
func (a *API) readFreeSpace(r state.Reader, _ struct{}) (*pb.FreeSpace, error) {
	placing, err := state.ReadPlacing(r)
	if err != nil {
		return nil, err
	}
	status, err := state.Status(r)
	if err != nil {
		return nil, err
	}
	redundancies, err := listRedundancies(r, status, placing)
	if err != nil {
		return nil, err
	}
	var known, responding disksOfNodes
	forOrders := disksOfNodes{margin: orderMarginOf}
	for i, n := range placing.Nodes {
		if seen := a.cfg.Observed(protocol.NodeID(i + 1)); state.IsMember(n) {
			known.add(uint32(i+1), seen.Disks)
			if seen.Reachable {
				responding.add(uint32(i+1), seen.Disks)
				forOrders.add(uint32(i+1), seen.Disks)
			}
		}
	}
	space := &pb.FreeSpace{FreeBytes: responding.sumFree(), Shortfalls: findShortfalls(placing, redundancies[0], forOrders.divideRoom())}
	for _, redundancy := range redundancies {
		shares := sharesOfNodes(placing, redundancy)
		if nodes := uint32(len(shares)); redundancy <= protocol.MaxRedundancy && nodes < redundancy {
			// With fewer nodes than the replication factor, each node stores one copy. With fewer than the write
			// quorum, writes fail.
			if redundancy = nodes; nodes < status.GetQuorum() {
				continue
			}
		}
		isListed := slices.ContainsFunc(space.Fits, func(f *pb.Fit) bool { return f.GetRedundancy() == redundancy })
		if fit := known.findFit(shares); fit != nil && !isListed {
			if fit.Redundancy = redundancy; a.cfg.Group().Refused != "" {
				fit.Bytes, fit.Node = 0, 0
			}
			space.Fits = append(space.Fits, fit)
		}
	}
	return space, nil
}

// freeBytesOf returns how many more bytes a node can store.
func (a *API) freeBytesOf(node uint32) (bytes uint64, known bool) {
	var disks disksOfNodes
	disks.add(node, a.cfg.Observed(protocol.NodeID(node)).Disks)
	fit := disks.findFit(map[uint32]float64{node: 1})
	return fit.GetBytes(), fit != nil
}

// listRedundancies returns the replication factors and erasure codes in use, starting with the default for new buckets.
func listRedundancies(r state.Reader, status *pb.ClusterStatus, p *state.Placing) ([]uint32, error) {
	list := []uint32{p.Redundancy}
	for copies, references := range status.GetCounters().GetReferencesByRedundancy() {
		if references > 0 && copies > 0 && uint32(copies) != p.Redundancy {
			list = append(list, uint32(copies))
		}
	}
	ofNewBuckets := protocol.Code(status.GetNewBuckets().GetCode())
	if status.GetNewBuckets().GetAutoCode() {
		ofNewBuckets, _ = p.CheapestWriteCode(p.Redundancy) // If no code fits, they get copies.
	}
	codes, err := state.PresentCodes(r)
	for _, use := range codes {
		at := len(list)
		if use.GetCode() == uint32(ofNewBuckets) {
			at = 0
		}
		list = slices.Insert(list, at, use.GetCode())
	}
	return list, err
}

// sharesOfNodes returns how many bytes each node gets for one byte of new data. It returns nil if there are too few
// nodes for the erasure code.
func sharesOfNodes(p *state.Placing, redundancy uint32) map[uint32]float64 {
	shares, code := map[uint32]float64{}, protocol.Code(redundancy)
	for partition := range uint32(protocol.Partitions) {
		nodes := nodesOfPartition(p, partition, redundancy)
		if redundancy <= protocol.MaxRedundancy {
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

// nodesOfPartition returns the nodes that get a partition's copies or shards.
func nodesOfPartition(p *state.Placing, partition, redundancy uint32) []uint32 {
	if redundancy <= protocol.MaxRedundancy {
		return p.WantedFor([]byte{byte(partition >> 4), byte(partition << 4)}, redundancy)
	}
	return p.WantedForStripe(protocol.Code(redundancy), partition)
}

// disksOfNodes has the working data folders of some nodes, by file system.
type disksOfNodes struct {
	all  []*fileSystem
	byID map[uint64]*fileSystem
	// margin, unless it is nil, returns how much of a folder's space for clients does not count.
	margin func(*pb.DiskStatus) uint64
}

type fileSystem struct {
	// free is the file system's free space, and freeInFolders the sum of the free space that its data folders report.
	free, freeInFolders uint64
	// room is how many bytes fit until the first data folder is full. The field first names the node of that folder.
	room  uint64
	first uint32
	// roomOfNode is how many bytes each node's folders could store if they did not share the space.
	roomOfNode map[uint32]uint64
}

func (d *disksOfNodes) add(node uint32, disks []*pb.DiskStatus) {
	if d.byID == nil {
		d.byID = map[uint64]*fileSystem{}
	}
	for _, disk := range disks {
		room := disk.GetRoom()
		f := d.byID[room.GetFileSystem()]
		if f == nil || room.GetFileSystem() == 0 {
			f = &fileSystem{free: math.MaxUint64, room: math.MaxUint64, roomOfNode: map[uint32]uint64{}}
			d.all, d.byID[room.GetFileSystem()] = append(d.all, f), f
		}
		free := room.GetFileSystemFreeBytes()
		f.free, f.freeInFolders = min(f.free, free), f.freeInFolders+disk.GetFreeBytes()
		var margin uint64
		if d.margin != nil {
			margin = d.margin(disk)
		}
		if left := free - min(room.GetReserveBytes()+margin, free); left < f.room {
			f.room, f.first = left, node
		}
		f.roomOfNode[node] += room.GetBytes() - min(margin, room.GetBytes())
	}
}

func (d *disksOfNodes) sumFree() (sum uint64) {
	for _, f := range d.all {
		sum += min(f.free, f.freeInFolders)
	}
	return sum
}

// findFit returns how many bytes of new data can be stored before a node or file system is full. shares gives the bytes
// that each node receives per byte of data. The result is nil if none of those nodes has reported its free space.
func (d *disksOfNodes) findFit(shares map[uint32]float64) (fit *pb.Fit) {
	limit := func(node uint32, room uint64, share float64) {
		if bytes := uint64(min(float64(room)/share, math.MaxInt64)); share > 0 && (fit == nil || bytes < fit.Bytes) {
			fit = &pb.Fit{Bytes: bytes, Node: node}
		}
	}
	roomOfNode := map[uint32]uint64{}
	for _, f := range d.all {
		for node, room := range f.roomOfNode {
			roomOfNode[node] += min(room, f.room)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(roomOfNode)) {
		limit(node, roomOfNode[node], shares[node])
	}
	for _, f := range d.all {
		if len(f.roomOfNode) == 1 {
			continue
		}
		// A node fills its folders so that they are all full at the same time.
		share := 0.0
		for node, room := range f.roomOfNode {
			share += shares[node] * float64(min(room, f.room)) / float64(cmp.Or(roomOfNode[node], 1))
		}
		limit(f.first, f.room, share)
	}
	return fit
}
