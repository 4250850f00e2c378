package api

import (
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestMissingDiskDelaysRequiredEncryption(t *testing.T) {
	const encrypted = pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED
	log, id := &overtakenLog{table: table.NewMemory()}, slices.Repeat([]byte{1}, 16)
	var err error
	if log.machine, err = state.Open(log.table); err != nil {
		t.Fatal(err)
	}
	log.mustApply(t, &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: id, Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: state.FeatureLevel},
	}}})
	node := log.mustApply(t, &record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: id, Start: id, Address: "127.0.0.1:1", Disks: []*pb.DiskInfo{{Disk: id, CapacityBytes: 1 << 30}}, Encryption: encrypted,
	}}}).GetRegister()
	// A missing disk has no state of encryption, so the leader sees its node as plain.
	seen := dispatch.Sighting{Known: true, Incarnation: node.GetIncarnation(), BadDisks: 1}
	a := New(Config{
		Log: log, Group: func() Group { return Group{} }, Metrics: NewMetrics(prometheus.NewRegistry()),
		Observed: func(protocol.NodeID) dispatch.Sighting { return seen },
	})
	if err := a.requireEncryption(t.Context()); protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), "disk forget") {
		t.Errorf("with a missing disk: %v", err)
	}
	seen.Encryption, seen.BadDisks = encrypted, 0
	if err := a.requireEncryption(t.Context()); err != nil {
		t.Errorf("after the disk is forgotten: %v", err)
	}
}
