package metaserver_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestARefusedChangeOfTheClusterChangesNothing(t *testing.T) {
	t.Parallel()
	g := startKeyedGroup(t, newRootKeys())
	describe := func() *pb.ClusterSetAnswer {
		var ans pb.ClusterSetAnswer
		g.mustCall(protocol.PathClusterSet, &pb.ClusterSetRequest{}, &ans)
		ans.Version = nil
		return &ans
	}
	before, auto := describe(), &pb.NewBuckets{AutoCode: true}
	for _, q := range []*pb.ClusterSetRequest{
		{RequireEncryption: true, DefaultBlockSize: 1},
		{RequireEncryption: true, NewBuckets: &pb.NewBuckets{Code: 1}},
		{RequireEncryption: true, AutoQuorum: true},
		{NewBuckets: auto, DefaultBlockSize: 1},
		{NewBuckets: auto, DefaultBlockSize: protocol.MinBucketBlockSize, Redundancy: protocol.MaxRedundancy + 1},
	} {
		err := g.callLeader(protocol.PathClusterSet, q, &pb.ClusterSetAnswer{})
		if after := describe(); err == nil || !proto.Equal(after, before) {
			t.Fatalf("%v gets %v, and leaves %v", q, err, after)
		}
	}
	g.mustCall(protocol.PathClusterSet, &pb.ClusterSetRequest{RequireEncryption: true, NewBuckets: auto}, &pb.ClusterSetAnswer{})
	if after := describe(); !after.GetEncryptionRequired() || !after.GetNewBuckets().GetAutoCode() {
		t.Errorf("an accepted request leaves %v", after)
	}
}
