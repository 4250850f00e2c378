package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// changeWhole sends the request that creates or updates a bucket, together with storage, which may be nil. Until the
// upgrade from release 0.10 is finalized, storage needs a request of its own, so it is checked first.
func (c *Client) changeWhole(
	ctx context.Context, path string, storage *pb.BucketSetRequest, build func(*pb.Call, *pb.BucketSetRequest) rpc.Message,
) (Bucket, error) {
	send := func(storage *pb.BucketSetRequest) (Bucket, error) {
		return c.changeBucket(ctx, path, func(call *pb.Call) rpc.Message { return build(call, storage) })
	}
	if storage == nil {
		return send(nil)
	}
	status, err := c.Status(ctx)
	if err != nil {
		return Bucket{}, err
	}
	if status.GetFeatureLevel() >= featurelevel.WholeBucketChange {
		defer c.fleet.ForgetNeed(storage.GetBucket())
		return send(storage)
	}
	if err := c.checkStorage(ctx, storage, len(status.GetNodes())); err != nil {
		return Bucket{}, err
	}
	half, err := send(nil)
	if err != nil {
		return half, err
	}
	whole, err := c.sendBucketSet(ctx, storage, pbversion.To(half.Version))
	if err != nil {
		return half, fmt.Errorf("bucket %s now exists with the other settings, but its trash, replication factor or erasure code are still to be set: %w", half.Name, err)
	}
	return whole, nil
}

// checkStorage returns the refusal that a request would get, and changes nothing.
func (c *Client) checkStorage(ctx context.Context, q *pb.BucketSetRequest, nodes int) error {
	// No bucket has a version of generation 0.
	_, err := c.sendBucketSet(ctx, q, &pb.Version{Counter: 1})
	if !errors.Is(err, ErrChanged) {
		return err
	}
	// A leader of release 0.10 looks at the version before the nodes.
	if code := Code(q.GetCode()); code != 0 && code.Pieces() > nodes {
		return protocol.Errorf(protocol.PreconditionFailed,
			"the erasure code %s needs %d nodes, and the cluster has %d; add nodes, or choose a smaller code", code, code.Pieces(), nodes)
	}
	return nil
}
