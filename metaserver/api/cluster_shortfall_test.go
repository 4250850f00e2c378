package api

import (
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// placeOnMachines returns the layout of three copies on machines with these numbers of disks. Each machine holds 1000 bytes.
func placeOnMachines(t *testing.T, disks ...int) *state.Placing {
	var r seeded.Result
	rows, m := r.Load(state.Open, nil)
	r.Apply(m, 1, 0, &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: seeded.IDOf("cluster"), Settings: &record.Settings{Redundancy: 3, Quorum: 2, FeatureLevel: state.FeatureLevel},
	}}})
	var bytes []uint64
	for machine, count := range disks {
		for disk := range count {
			address := fmt.Sprintf("host%d:%d", machine+1, disk+1)
			r.Apply(m, 1, 0, &record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
				Identity: seeded.IDOf(address), Address: address, Zone: fmt.Sprint(machine), Start: seeded.IDOf("start " + address),
				Disks: []*pb.DiskInfo{{Disk: seeded.IDOf("disk " + address), CapacityBytes: 1 << 30}},
			}}})
			bytes = append(bytes, uint64(1000/count))
		}
	}
	p, err := state.ReadPlacing(rows)
	if err != nil || r.Failure != "" || len(p.Nodes) != len(bytes) {
		t.Fatal(err, r.Failure, r.Trace)
	}
	for i, n := range p.Nodes {
		n.CopiesStoredBytes = bytes[i]
	}
	return p
}

func TestWhichLossCouldNotBeRepaired(t *testing.T) {
	for _, c := range []struct {
		name      string
		disks     []int
		room      []uint64
		machines  int
		worst     string
		available uint64
	}{
		{"enough space", []int{2, 2, 2}, []uint64{260, 260, 260, 260, 260, 260}, 0, "", 0},
		{"too little", []int{2, 2, 2}, []uint64{100, 100, 100, 100, 110, 110}, 3, "host3", 400},
		{"space beside the same blocks", []int{1, 2, 2}, []uint64{9000, 100, 100, 600, 600}, 1, "host3", 200},
		{"too few nodes", []int{1, 1, 1}, []uint64{100, 100, 100}, 0, "", 0},
		{"one machine", []int{4}, []uint64{1, 1, 1, 1}, 0, "", 0},
	} {
		room := map[uint32]uint64{}
		for i, bytes := range c.room {
			room[uint32(i+1)] = bytes
		}
		found := findShortfalls(placeOnMachines(t, c.disks...), 3, room)
		if len(found) != c.machines || len(found) > 0 && (found[0].Machine != c.worst || found[0].AvailableBytes != c.available) {
			t.Errorf("%s: %v", c.name, found)
		}
	}
}
