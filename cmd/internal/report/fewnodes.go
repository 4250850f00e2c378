package report

import (
	"context"
	"fmt"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol/pb"
)

// WarnOfFewNodes returns a warning if there are fewer blockservers than copies, or else "". It ignores errors,
// because the setting is stored already.
func WarnOfFewNodes(ctx context.Context, c *client.Client, copies int) string {
	if copies == 0 {
		return ""
	}
	s, err := c.Status(ctx)
	if err != nil {
		return ""
	}
	return describeFewNodes(s, copies)
}

func describeFewNodes(s *pb.ClusterStatus, copies int) string {
	nodes := 0
	for _, n := range s.GetNodes() {
		switch n.GetState() {
		case pb.NodeState_NODE_STATE_JOINING, pb.NodeState_NODE_STATE_DRAINING, pb.NodeState_NODE_STATE_DRAINED, pb.NodeState_NODE_STATE_REMOVED:
		default:
			nodes++
		}
	}
	if nodes >= copies {
		return ""
	}
	return fmt.Sprintf("%d copies need %d blockservers, and there are %d; the missing copies are made when more join", copies, copies, nodes)
}

// WarnOfNewBuckets returns a warning if new buckets do not get the cluster's erasure code, or else "". Like
// WarnOfFewNodes, it ignores errors.
func WarnOfNewBuckets(ctx context.Context, c *client.Client) string {
	s, _ := c.Status(ctx)
	return DescribeUnfitCode(s.GetNewBuckets(), s)
}

// WarnOfImplicitBucket returns a warning if b lacks the cluster's erasure code because an upload created it
// implicitly, or else "".
func WarnOfImplicitBucket(ctx context.Context, c *client.Client, b client.Bucket) string {
	if b.State != client.BucketImplicit && b.State != client.BucketAbsent || b.Code != 0 || b.Redundancy != 0 {
		return ""
	}
	s, _ := c.Status(ctx)
	code := NewBucketsCode(s.GetNewBuckets())
	if code == "" {
		return ""
	}
	command := "create " + b.Name
	if b.State == client.BucketImplicit {
		command = fmt.Sprintf("set %s --code %s --code-writes on", b.Name, code)
	}
	return fmt.Sprintf("a bucket that only an upload makes gets copies; for the cluster's erasure code, run `ashlar bucket %s`", command)
}

// DescribeUnfitCode returns a warning if the cluster cannot use the proposed erasure code for new buckets, or else "".
func DescribeUnfitCode(asked *pb.NewBuckets, s *pb.ClusterStatus) string {
	if why := findings.WhyCodeDoesNotFit(asked, s); why != "" {
		return "new buckets get copies, because " + why
	}
	return ""
}
