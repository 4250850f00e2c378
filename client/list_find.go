package client

import (
	"cmp"
	"context"
	"iter"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Query says which objects Find returns: those that meet all conditions. A zero field is no condition.
type Query struct {
	// Tags are the tags that a matching object must have. It may have others too.
	Tags Tags
	// Name is a pattern of [path.Match], such as "*.jpg". Without a slash it is compared with the last part of a name,
	// otherwise with the whole name.
	Name string
	// An object has at least MinSize bytes, and fewer than SizeBelow.
	MinSize, SizeBelow int64
	// Object.Modified is at or after ModifiedSince, and before ModifiedBefore.
	ModifiedSince, ModifiedBefore time.Time
}

// Find iterates over the current objects of a bucket that match a query, in name order. It takes WithPrefix,
// StartAfter, WithPageSize, OnPage, WithLevel and AcceptIncomplete. An error ends the iteration. As in List, each page
// is exact at the moment at which it is requested, and a missing or incomplete bucket is an error.
//
// A query with Tags uses an index, so its cost depends on how many objects have the rarest of those tags. The objects
// come with all their tags. The access key must be allowed to list the prefix and to read all tags below it. Until the
// migration has adopted the bucket, the error is ErrNotAdopted.
//
// For other queries, a metaserver examines every object below the prefix.
func (c *Client) Find(ctx context.Context, bucket string, query Query, opts ...Option) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		o, err := applyListOptions(verbFind|verbPages, bucket, opts)
		q, invalid := findRequest(bucket, query, &o)
		err = cmp.Or(err, invalid)
		for err == nil {
			var objects []Object
			var next string
			objects, next, err = c.findPage(ctx, q, &o)
			for _, o := range objects {
				if !yield(o, nil) {
					return
				}
			}
			if q.After = next; err == nil && (next == "" || o.onPage != nil && !o.onPage(next)) {
				return
			}
		}
		yield(Object{}, err)
	}
}

func findRequest(bucket string, query Query, o *options) (_ *pb.FindRequest, err error) {
	if min(query.MinSize, query.SizeBelow) < 0 {
		err = protocol.Errorf(protocol.InvalidArgument, "the size limits of a query must not be negative")
	}
	q := &pb.FindRequest{
		Bucket: bucket, Prefix: o.prefix, After: o.startAfter, Limit: uint32(o.pageSize), Level: o.level.toWire(),
		Tags: query.Tags.ToWire().GetTags(), Pattern: query.Name, MinSize: uint64(query.MinSize), SizeBelow: uint64(query.SizeBelow),
		ModifiedSinceUnixMs: boundToWire(query.ModifiedSince), ModifiedBeforeUnixMs: boundToWire(query.ModifiedBefore),
	}
	return q, cmp.Or(err, protocol.CheckBucket(bucket), protocol.CheckPrefix(q.After),
		protocol.CheckTags(q.Tags, protocol.MaxObjectTags), protocol.CheckPattern(q.Pattern))
}

// boundToWire rounds a time bound up to whole milliseconds. Object timestamps have that precision, so the rounding does
// not change which objects match.
func boundToWire(t time.Time) *int64 {
	if t.IsZero() {
		return nil
	}
	return new(t.Add(time.Millisecond - 1).UnixMilli())
}

func (c *Client) findPage(ctx context.Context, q *pb.FindRequest, opts *options) (objects []Object, next string, err error) {
	if q.GetLevel() == pb.Level_LEVEL_SESSION {
		q.MinVersion = pbversion.To(c.meta.HighestSeen())
	}
	var ans pb.ListAnswer
	if err := c.Ask(ctx, protocol.PathFind, q, &ans); err != nil {
		return nil, "", err
	}
	if err := opts.checkGap(ans.GetGap()); err != nil {
		return nil, "", err
	}
	if next = ans.GetNext(); next != "" && next <= q.GetAfter() {
		return nil, "", protocol.Errorf(protocol.Internal, "a metaserver's search went backwards, from %s to %s",
			protocol.Quote(q.GetAfter()), protocol.Quote(next))
	}
	for _, info := range ans.GetObjects() {
		o, err := objectFromWire(info)
		if err != nil {
			return nil, "", err
		}
		objects = append(objects, o)
	}
	return objects, next, nil
}
