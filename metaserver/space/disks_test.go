package space

import (
	"testing"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestWhatFits(t *testing.T) {
	// folder may fill a file system, and capped only a part of it.
	folder := func(fileSystem, free uint64) *pb.DiskStatus {
		return &pb.DiskStatus{FreeBytes: free, Room: &pb.DiskRoom{Bytes: free - 100, FileSystem: fileSystem, FileSystemFreeBytes: free, ReserveBytes: 100}}
	}
	capped := func(free uint64) *pb.DiskStatus {
		return &pb.DiskStatus{FreeBytes: free, Room: &pb.DiskRoom{Bytes: free - 10, FileSystem: 1, FileSystemFreeBytes: 1010, ReserveBytes: 10}}
	}
	type nodes = [][]*pb.DiskStatus
	each := map[uint32]float64{1: 1, 2: 1, 3: 1}
	for name, c := range map[string]struct {
		nodes      nodes
		shares     map[uint32]float64
		free, fits uint64
		first      uint32
	}{
		"the smallest disk limits":  {nodes{{folder(1, 9000)}, {folder(2, 600)}, {folder(3, 9000)}}, each, 18600, 500, 2},
		"two nodes share a zone":    {nodes{{folder(1, 1100)}, {folder(2, 500)}, {folder(3, 600)}}, map[uint32]float64{1: 1, 2: 0.5, 3: 0.5}, 2200, 800, 2},
		"one file system":           {nodes{{folder(1, 1000)}, {folder(1, 1000)}, {folder(1, 1000)}}, each, 1000, 300, 1},
		"unknown file systems":      {nodes{{folder(0, 1000)}, {folder(0, 1000)}, {folder(0, 1000)}}, each, 3000, 900, 1},
		"capacities that fit":       {nodes{{capped(210)}, {capped(110)}, {capped(210)}}, each, 530, 100, 2},
		"capacities that overlap":   {nodes{{capped(910)}, {capped(910)}}, each, 1010, 500, 1},
		"a node with two disks":     {nodes{{folder(1, 300), folder(2, 500)}, {folder(3, 9000)}}, each, 9800, 600, 1},
		"two folders of one disk":   {nodes{{folder(1, 500), folder(1, 500)}, {folder(3, 9000)}}, each, 9500, 400, 1},
		"a full node without share": {nodes{{folder(1, 100)}, {folder(2, 600)}}, map[uint32]float64{2: 1}, 700, 500, 2},
		"a full node":               {nodes{{folder(1, 900)}, {folder(2, 100)}}, each, 1000, 0, 2},
	} {
		var d Disks
		for i, disks := range c.nodes {
			d.Add(uint32(i+1), disks)
		}
		if fit := d.FindFit(c.shares); d.SumFree() != c.free || fit == nil || fit.Bytes != c.fits || fit.Node != c.first {
			t.Errorf("%s: %d are free and %v fits; want %d, and %d until node %d is full", name, d.SumFree(), fit, c.free, c.fits, c.first)
		}
	}
	if fit := new(Disks).FindFit(each); fit != nil {
		t.Errorf("%v fits on nodes that have not responded", fit)
	}
}

func TestBackgroundWorkHasLessSpace(t *testing.T) {
	disk := &pb.DiskStatus{Room: &pb.DiskRoom{Bytes: 230, FileSystemFreeBytes: 300, ReserveBytes: 70, OrderMarginBytes: 50}}
	roomFor := func() uint64 {
		d := Disks{ForOrders: true}
		d.Add(1, []*pb.DiskStatus{disk})
		return d.DivideRoom()[1]
	}
	if orders := roomFor(); orders != 180 {
		t.Errorf("%d bytes for orders", orders)
	}
	disk.NearlyFull = true
	if orders := roomFor(); orders != 0 {
		t.Errorf("%d bytes for orders on a disk that refuses them", orders)
	}
}
