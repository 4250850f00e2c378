package state_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A pass to all blocks would bypass the Deny statements of a replica's source, so their changes must end cached summaries.
func TestReplicaIsGuardedFromLevel10(t *testing.T) {
	m := newMachine(t)
	m.bootstrapAt(9, 0)
	readCluster := func() *record.Cluster {
		cluster, err := state.ClusterRow(m.table)
		if err != nil {
			t.Fatal(err)
		}
		return cluster
	}
	standby := func(s *pb.Standby) *pb.BucketChange {
		value, err := s.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		return &pb.BucketChange{Settings: []*pb.BucketSetting{{Kind: pb.SettingKind_SETTING_KIND_STANDBY, Value: value}}}
	}
	m.mustApply(createBucketCommand("copy", standby(&pb.Standby{Source: &pb.BucketInfo{Bucket: "copy"}})))
	cluster := readCluster()
	if cluster.GuardsChanged != nil {
		t.Fatal("level 9 stores something that release 0.9 does not")
	}
	cluster.Settings.FeatureLevel = 10
	m.mustApply(&record.Command{Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: cluster.Settings, IfVersion: cluster.SettingsVersion}}})
	raised := readCluster().GuardsChanged
	if names, err := state.GuardedBuckets(m.table); err != nil || raised == nil || !slices.Equal(names, []string{"copy"}) {
		t.Fatalf("after the upgrade, the buckets %q are guarded since %v: %v", names, raised, err)
	}
	m.mustApply(updateBucketCommand("copy", standby(&pb.Standby{Unknown: []pb.SettingKind{pb.SettingKind_SETTING_KIND_POLICY}})))
	if !state.VersionFromPB(raised).Less(state.VersionFromPB(readCluster().GuardsChanged)) {
		t.Error("a change of the source's settings goes unnoticed")
	}
}
