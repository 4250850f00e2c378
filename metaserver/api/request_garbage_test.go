package api

import (
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/internal/backup/exportrecord"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestWhoWaitsForGarbage: the metadata's disk is full, and there has just been garbage. disk is that of the only node.
func TestWhoWaitsForGarbage(t *testing.T) {
	log, _ := startDocs(t, func(rows state.Table) (*state.Machine, error) { return state.Open(rows) })
	id, now := slices.Repeat([]byte{2}, 16), time.Now()
	log.mustApply(t, &record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: id, Start: id, Address: "node-1:1", Disks: []*pb.DiskInfo{{Disk: id}},
	}}})
	shared := &pb.DiskStatus{FreeBytes: 500 << 20}
	for _, c := range []struct {
		bucket, name string
		disk         *pb.DiskStatus
		want         protocol.Kind
	}{
		{"docs", "few bytes", shared, protocol.Busy},
		{"docs", "few inodes", &pb.DiskStatus{FreeBytes: 1 << 40, Inodes: 1 << 20, FreeInodes: 900}, protocol.Busy},
		{"docs", "another disk", &pb.DiskStatus{FreeBytes: 1 << 40}, protocol.Full},
		{protocol.GatewayBucket, protocol.PartPrefix + "1", shared, protocol.Busy},
		{protocol.GatewayBucket, exportrecord.Name("target"), shared, protocol.Full},
		{protocol.BackupBucket, "backup", shared, protocol.Full},
	} {
		a := New(Config{
			Log: log, Group: func() Group { return Group{} }, Metrics: NewMetrics(prometheus.NewRegistry()), Now: func() time.Time { return now },
			Observed: func(protocol.NodeID) dispatch.Sighting {
				return dispatch.Sighting{Known: true, Reachable: true, Disks: []*pb.DiskStatus{c.disk}}
			},
		})
		a.garbage.seen.Store(&now)
		put := &record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{Bucket: c.bucket, Name: c.name}}}
		if err := a.deferForGarbage(t.Context(), put, protocol.Errorf(protocol.Full, "no space")); protocol.KindOf(err) != c.want {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}
