package api

import (
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// startAtLevel returns the API of the leader "a", which has led for that long, and its log.
func startAtLevel(t *testing.T, level uint32, led time.Duration) (*API, *overtakenLog) {
	l := &overtakenLog{table: table.NewMemory()}
	var err error
	if l.machine, err = state.Open(l.table); err != nil {
		t.Fatal(err)
	}
	l.mustApply(t, &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: slices.Repeat([]byte{1}, 16), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: level},
	}}})
	group := func() Group { return Group{Leader: "a", Voters: []string{"a", "b"}, Led: led} }
	return New(Config{Log: l, Self: "a", Group: group, Metrics: NewMetrics(prometheus.NewRegistry())}), l
}

func TestWhatPassesDuringAMigration(t *testing.T) {
	commit := &record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{Bucket: "docs", Name: "a"}}}
	register := func(firstLock *pb.Version) *record.Command {
		id := slices.Repeat([]byte{2}, 16)
		return &record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
			Identity: id, Start: id, Address: "node:1", Disks: []*pb.DiskInfo{{Disk: id, CapacityBytes: 1 << 30}}, FirstLock: firstLock,
		}}}
	}
	locked := &pb.Version{Generation: 1, Counter: 1}
	for name, c := range map[string]struct {
		level uint32
		led   time.Duration
		cmd   *record.Command
		want  protocol.Kind
	}{
		"a commit":                            {featurelevel.Floor - 1, SettleTime, commit, protocol.Unavailable},
		"a commit afterwards":                 {featurelevel.Floor, 0, commit, 0},
		"a node at first":                     {2, 0, register(nil), protocol.Unavailable},
		"a node after a while":                {2, SettleTime, register(nil), 0},
		"a node whose lock the state ignores": {2, SettleTime, register(locked), protocol.Unavailable},
		"a node whose lock the state heeds":   {3, SettleTime, register(locked), 0},
	} {
		a, _ := startAtLevel(t, c.level, c.led)
		if _, err := a.propose(t.Context(), c.cmd); protocol.KindOf(err) != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestARollbackIsNoticedAtOnceDuringAMigration(t *testing.T) {
	a, log := startAtLevel(t, featurelevel.Floor-1, 0)
	id := slices.Repeat([]byte{2}, 16)
	_, refusal := a.propose(t.Context(), &record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: id, Start: id, Address: "node:1", Disks: []*pb.DiskInfo{{Disk: id, CapacityBytes: 1 << 30}},
		HighestSeen: &pb.Version{Generation: 1, Counter: 100},
	}}})
	if cluster, err := state.ClusterRow(log.table); err != nil || cluster.GetMet().GetCounter() != 100 {
		t.Errorf("the state has met version %v (%v), and the node was told: %v", cluster.GetMet(), err, refusal)
	}
}
