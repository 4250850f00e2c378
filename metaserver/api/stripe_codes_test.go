package api

import (
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestChooseCode(t *testing.T) {
	log, _ := startDocs(t, state.Open)
	for i := range byte(7) {
		id := slices.Repeat([]byte{i + 1}, 16)
		log.mustApply(t, &record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
			Identity: id, Start: id, Address: "10.0.0.1:1", Disks: []*pb.DiskInfo{{Disk: id, CapacityBytes: 1 << 30}},
		}}})
	}
	var old protocol.NodeID
	a := New(Config{Log: log, Group: func() Group { return Group{} }, Metrics: NewMetrics(prometheus.NewRegistry()), Observed: func(n protocol.NodeID) dispatch.Sighting {
		return dispatch.Sighting{Reachable: true, LacksPieces: n == old}
	}})
	const twoThree = 2<<8 | 3
	auto, certain := &pb.BucketSetRequest{AutoCode: true}, &pb.BucketSetRequest{Code: new(uint32(twoThree))}
	for _, c := range []struct {
		name    string
		q       *pb.BucketSetRequest
		present *pb.BucketInfo
		old     protocol.NodeID
		want    string
	}{
		{"for the bucket's copies", auto, &pb.BucketInfo{Redundancy: 3}, 0, "4+2"},
		{"for the bucket's code", auto, &pb.BucketInfo{Code: twoThree}, 0, "3+3"},
		{"for coded writes", auto, &pb.BucketInfo{Code: twoThree, CodeWrites: true}, 0, "2+3"},
		{"for the cluster's one copy", auto, nil, 0, "no erasure code survives as much as a replication factor of 1 in less space"},
		{"with an old node", certain, nil, 5, "node 5 runs a release without erasure coding"},
		{"unchanged, with an old node", certain, &pb.BucketInfo{Code: twoThree}, 5, "2+3"},
	} {
		old = c.old
		code, err := a.chooseCode(t.Context(), c.q, c.present)
		got := protocol.Code(code).String()
		if err != nil {
			got = err.Error()
		}
		if wantsError := strings.Contains(c.want, " "); wantsError != (err != nil) || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q; want %q", c.name, got, c.want)
		}
	}
}
