package api

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/space"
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
	var known, responding space.Disks
	forOrders := space.Disks{ForOrders: true}
	for i, n := range placing.Nodes {
		if seen := a.cfg.Observed(protocol.NodeID(i + 1)); state.IsMember(n) {
			known.Add(uint32(i+1), seen.Disks)
			if seen.Reachable {
				responding.Add(uint32(i+1), seen.Disks)
				forOrders.Add(uint32(i+1), seen.Disks)
			}
		}
	}
	free := &pb.FreeSpace{FreeBytes: responding.SumFree(), Shortfalls: findShortfalls(placing, redundancies[0], forOrders.DivideRoom())}
	for _, redundancy := range redundancies {
		shares := space.SharesOfNodes(placing, redundancy)
		if nodes := uint32(len(shares)); redundancy <= protocol.MaxRedundancy && nodes < redundancy {
			// With fewer nodes than the replication factor, each node stores one copy. With fewer than the write
			// quorum, writes fail.
			if redundancy = nodes; nodes < status.GetQuorum() {
				continue
			}
		}
		isListed := slices.ContainsFunc(free.Fits, func(f *pb.Fit) bool { return f.GetRedundancy() == redundancy })
		if fit := known.FindFit(shares); fit != nil && !isListed {
			if fit.Redundancy = redundancy; a.cfg.Group().Refused != "" {
				fit.Bytes, fit.Node = 0, 0
			}
			free.Fits = append(free.Fits, fit)
		}
	}
	return free, nil
}

// freeBytesOf returns how many more bytes a node can store.
func (a *API) freeBytesOf(node uint32) (bytes uint64, known bool) {
	var disks space.Disks
	disks.Add(node, a.cfg.Observed(protocol.NodeID(node)).Disks)
	fit := disks.FindFit(map[uint32]float64{node: 1})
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
