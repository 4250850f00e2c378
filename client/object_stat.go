package client

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// lookupObject asks the metaservers for an object's metadata and one batch of its block list.
func (c *Client) lookupObject(ctx context.Context, q *pb.LookupRequest) (*pb.LookupAnswer, error) {
	if q.GetLevel() == pb.Level_LEVEL_SESSION {
		q.MinVersion = pbversion.To(c.meta.HighestSeen())
	}
	if err := protocol.CheckVersionID(q.GetVersionId()); err != nil {
		return nil, err
	}
	q.Markers, q.KnowsEncrypted = true, true
	var ans pb.LookupAnswer
	if err := c.meta.Read(ctx, protocol.PathLookup, q, &ans); err != nil {
		return nil, err
	}
	if ans.GetObject() == nil {
		return nil, protocol.Errorf(protocol.Internal, "a metaserver found %s and did not describe it", protocol.Quote(q.GetName()))
	}
	if err := checkLookedUp(q, ans.GetObject()); err != nil {
		return nil, err
	}
	return &ans, nil
}

// Stat returns the metadata of bucket/name.
func (c *Client) Stat(ctx context.Context, bucket, name string, opts ...Option) (Object, error) {
	o, err := applyOptions(verbStat, opts)
	if err == nil {
		err = errors.Join(protocol.CheckBucket(bucket), protocol.CheckName(name))
	}
	if err != nil {
		return Object{}, err
	}
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return Object{}, err
	}
	defer end()
	ans, err := c.lookupObject(ctx, &pb.LookupRequest{
		Bucket: bucket, Name: name, Level: o.level.toWire(), IfVersion: o.ifVersion, VersionId: o.versionID, At: o.at, StatOnly: true,
		WithSenders: o.withSenders,
	})
	if o.acceptsIncomplete && errors.Is(err, ErrIncomplete) {
		return Object{}, protocol.Errorf(protocol.NotFound, "bucket %s has no object %s yet", bucket, protocol.Quote(name))
	}
	if err != nil {
		return Object{}, err
	}
	return objectFromWire(ans.GetObject())
}
