package space

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ashlar/ashlar/protocol/pb"
)

// Disks has the working data folders of some nodes, by file system.
type Disks struct {
	all  []*fileSystem
	byID map[uint64]*fileSystem
	// ForOrders leaves out the space that background work must leave to clients.
	ForOrders bool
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

// Add adds the working data folders of a node.
func (d *Disks) Add(node uint32, disks []*pb.DiskStatus) {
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
		if d.ForOrders {
			margin = orderMarginOf(disk)
		}
		if left := free - min(room.GetReserveBytes()+margin, free); left < f.room {
			f.room, f.first = left, node
		}
		f.roomOfNode[node] += room.GetBytes() - min(margin, room.GetBytes())
	}
}

// SumFree returns the free bytes. Each file system counts once.
func (d *Disks) SumFree() (sum uint64) {
	for _, f := range d.all {
		sum += min(f.free, f.freeInFolders)
	}
	return sum
}

// FindFit returns how many bytes of new data can be stored before a node or file system is full. shares gives the bytes
// that each node receives per byte of data. The result is nil if none of those nodes has reported its free space.
func (d *Disks) FindFit(shares map[uint32]float64) (fit *pb.Fit) {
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

func orderMarginOf(d *pb.DiskStatus) uint64 {
	if d.GetNearlyFull() {
		return max(d.GetRoom().GetBytes(), d.GetRoom().GetOrderMarginBytes())
	}
	return d.GetRoom().GetOrderMarginBytes()
}

// DivideRoom returns how many more bytes each node can store if all fill up at once.
func (d *Disks) DivideRoom() map[uint32]uint64 {
	roomOfNode := map[uint32]uint64{}
	for _, f := range d.all {
		for node, room := range f.roomOfNode {
			roomOfNode[node] += min(room, f.room/uint64(len(f.roomOfNode)))
		}
	}
	return roomOfNode
}
