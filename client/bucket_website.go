package client

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// RollBackWebsite serves the website of a bucket from the snapshot that was published before, and returns the bucket. Each
// call goes one step further back, up to protocol.MaxWebsiteRollbacks, and passes over deleted snapshots. It fails with
// ErrPreconditionFailed if none is left. It needs the same rights as BucketChange.WebsiteSnapshot.
func (c *Client) RollBackWebsite(ctx context.Context, bucket string) (Bucket, error) {
	if err := protocol.CheckBucket(bucket); err != nil {
		return Bucket{}, err
	}
	change := &pb.BucketChange{WebsiteSwitch: &pb.WebsiteSwitch{Back: true}}
	return c.changeBucket(ctx, protocol.PathBucketUpdate, func(call *pb.Call) rpc.Message {
		return &pb.BucketUpdateRequest{Call: call, Bucket: bucket, Change: change}
	})
}

func websiteSwitchTo(snapshot *string) *pb.WebsiteSwitch {
	if snapshot == nil {
		return nil
	}
	return &pb.WebsiteSwitch{Snapshot: *snapshot}
}
