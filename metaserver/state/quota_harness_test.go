package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func countUsageCommand(count uint32) *record.Command {
	return &record.Command{Body: &record.Command_CountUsage{CountUsage: &record.CountUsage{Count: count}}}
}

func quotaCommand(bucket string, bytes, objects uint64) *record.Command {
	return updateBucketCommand(bucket, &pb.BucketChange{QuotaBytes: &bytes, QuotaObjects: &objects})
}

func sizedRequest(bucket, name string, size int) *pb.CommitRequest {
	return &pb.CommitRequest{Bucket: bucket, Name: name, Size: uint64(size), Inline: make([]byte, size)}
}

func sizedCommit(bucket, name string, size int) *record.Command {
	return commitCommand(sizedRequest(bucket, name, size))
}

// multipartRecord and multipartPart return names in the gateways' bucket, as released gateways write them.
func multipartRecord(bucket, name string, upload int) string {
	return fmt.Sprintf("upload/%s/%s  %032x", bucket, name, upload)
}

func multipartPart(upload, number int) string { return fmt.Sprintf("part/%032x/%05d", upload, number) }

func (m *machine) usageOf(bucket string) *pb.BucketUsage {
	m.tb.Helper()
	ans, err := state.BucketUsage(m.table, &pb.UsageRequest{Bucket: bucket})
	if err != nil {
		m.tb.Fatal(err)
	}
	return ans.Buckets[0]
}

// usageText returns the kinds that are not empty, each as KIND OBJECTS/BYTES.
func usageText(u *pb.BucketUsage) string {
	var kinds []string
	for i, x := range []*pb.Amount{u.Current, u.Noncurrent, u.DeleteMarkers, u.Trash, u.Uploads, u.Puts, u.Snapshots} {
		if x != nil {
			kinds = append(kinds, fmt.Sprintf("%s %d/%d", strings.Fields("current noncurrent markers trash uploads puts snapshots")[i], x.Objects, x.Bytes))
		}
	}
	return strings.Join(kinds, ", ")
}

func (m *machine) wantUsage(bucket, want string) {
	m.tb.Helper()
	if got := usageText(m.usageOf(bucket)); got != want {
		m.tb.Fatalf("%s uses %q, want %q", bucket, got, want)
	}
}

func (m *machine) isCounting() bool {
	m.tb.Helper()
	cluster, err := state.ClusterRow(m.table)
	if err != nil {
		m.tb.Fatal(err)
	}
	return state.IsCountingUsage(cluster)
}

// upgradeToUsage raises the feature level to the one that has usage.
func (m *machine) upgradeToUsage() {
	m.tb.Helper()
	cluster, err := state.ClusterRow(m.table)
	if err != nil {
		m.tb.Fatal(err)
	}
	cluster.Settings.FeatureLevel = 3
	m.mustApply(&record.Command{LedTerm: cluster.LedTerm, Body: &record.Command_PutSettings{PutSettings: &record.PutSettings{Settings: cluster.Settings, IfVersion: cluster.SettingsVersion}}})
}

// currentVersion names an object with its present version, or returns nil if there is none.
func (b bucketTest) currentVersion(bucket, name string) *pb.ObjectVersion {
	o, err := b.stat(bucket, name)
	if protocol.KindOf(err) == protocol.NotFound {
		return nil
	}
	return &pb.ObjectVersion{Bucket: bucket, Name: name, Version: o.GetVersion()}
}
