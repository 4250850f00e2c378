package api

import (
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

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
	a := New(Config{Log: log, Group: func() Group { return Group{} }, Metrics: NewMetrics(prometheus.NewRegistry())})
	placing, err := read(t.Context(), a, pb.Level_LEVEL_LINEARIZABLE, nil, struct{}{}, func(r state.Reader, _ struct{}) (*state.Placing, error) {
		return state.ReadPlacing(r)
	})
	if err != nil {
		t.Fatal(err)
	}
	const twoThree = 2<<8 | 3
	auto, certain := &pb.BucketSetRequest{AutoCode: true}, &pb.BucketSetRequest{Code: new(uint32(twoThree))}
	for _, c := range []struct {
		name    string
		q       *pb.BucketSetRequest
		present *pb.BucketInfo
		want    string
	}{
		{"for the bucket's copies", auto, &pb.BucketInfo{Redundancy: 3}, "4+2"},
		{"for the bucket's code", auto, &pb.BucketInfo{Code: twoThree}, "3+3"},
		{"for coded writes", auto, &pb.BucketInfo{Code: twoThree, CodeWrites: true}, "2+3"},
		{"for the cluster's one copy", auto, nil, "no erasure code survives as much as a replication factor of 1 in less space"},
		{"a certain one", certain, nil, "2+3"},
	} {
		code, err := placing.ChooseCode(c.present, c.q)
		got := protocol.Code(code).String()
		if err != nil {
			got = err.Error()
		}
		if wantsError := strings.Contains(c.want, " "); wantsError != (err != nil) || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q; want %q", c.name, got, c.want)
		}
	}
}
