package client

import (
	"context"
	"errors"
	"iter"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// DeletedObject is one line of a listing of the trash: an object as it was, or a bucket
// whose trash is not empty.
type DeletedObject struct {
	Object
	// Cause is "deleted", "overwritten", "prefix" (deleted by DeletePrefix), "expired" (by a lifecycle rule) or "version" (by its id).
	Cause string `json:"cause"`
	// Deleted is when the object was deleted, by a metaserver's clock. Due is when the
	// trash deletes it permanently.
	Deleted time.Time `json:"deleted"`
	Due     time.Time `json:"due"`
	// Prefix is set for a bucket; the other fields are then zero.
	Prefix string `json:"prefix,omitempty"`
}

// Undeleted is the result of Undelete.
type Undeleted struct {
	// Version is the object's new version, Was its version in the trash.
	Version, Was Version
	// Replaced is the version of the live object that was replaced; zero if there was
	// none.
	Replaced Version
	// VersionID is empty unless the bucket has versioning.
	VersionID string
	// LeftOut counts the attributes that were not restored. Each count is 0 or 1, because there is only one object.
	LeftOut LeftOut
}

// Emptied is the result of EmptyTrash.
type Emptied struct {
	Objects int64
	// Bytes sums the sizes of the objects.
	Bytes int64
}

// Undelete brings an object back from the trash at a new version: the newest one of that
// name, or the version that Trashed names. It fails with ErrNotFound if the trash has
// none, and with ErrPreconditionFailed if there is a live object of that name and neither
// Replacing nor IfVersion allows replacing it. A deleted bucket comes back with the object.
func (c *Client) Undelete(ctx context.Context, bucket, name string, opts ...Option) (Undeleted, error) {
	o, err := applyOptions(verbUndelete, opts)
	if err == nil {
		err = errors.Join(protocol.CheckBucket(bucket), protocol.CheckName(name))
	}
	if err != nil {
		return Undeleted{}, err
	}
	precondition := o.precondition
	if precondition == nil && o.replace {
		precondition = &pb.Precondition{}
	}
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return Undeleted{}, err
	}
	defer end()
	var ans pb.UndeleteAnswer
	err = c.meta.Mutate(ctx, nil, protocol.PathUndelete, func(call *pb.Call) rpc.Message {
		return &pb.UndeleteRequest{Call: call, Bucket: bucket, Name: name, Version: o.trashed, Precondition: precondition, KeepId: o.keepID, Former: o.former}
	}, &ans)
	return Undeleted{
		pbversion.From(ans.GetVersion()), pbversion.From(ans.GetUndeleted()),
		pbversion.From(ans.GetReplacedVersion()), ans.GetVersionId(), leftOutFromWire(ans.GetLeftOut()),
	}, err
}

// ListDeleted iterates over the trash of bucket by name, and for each name from the
// newest version to the oldest. With an empty bucket it lists the buckets whose trash is
// not empty, as prefixes. An error ends the iteration and comes with a zero
// DeletedObject.
func (c *Client) ListDeleted(ctx context.Context, bucket string, opts ...Option) iter.Seq2[DeletedObject, error] {
	return func(yield func(DeletedObject, error) bool) {
		q, err := trashListRequest(verbListDeleted, bucket, opts)
		for err == nil {
			if q.GetLevel() == pb.Level_LEVEL_SESSION {
				q.MinVersion = pbversion.To(c.meta.HighestSeen())
			}
			var ans pb.TrashListAnswer
			if err = c.Ask(ctx, protocol.PathTrashList, q, &ans); err != nil {
				break
			}
			for _, p := range ans.GetPrefixes() {
				if !yield(DeletedObject{Prefix: p}, nil) {
					return
				}
			}
			for _, t := range ans.GetObjects() {
				d, broken := deletedFromWire(t)
				if broken != nil {
					yield(DeletedObject{}, broken)
					return
				}
				if !yield(d, nil) {
					return
				}
			}
			if ans.GetNext() == "" {
				return
			}
			err = advanceCursor(&q.After, &q.AfterVersion, ans.GetNext(), ans.GetNextVersion())
		}
		yield(DeletedObject{}, err)
	}
}

func trashListRequest(v verb, bucket string, opts []Option) (*pb.TrashListRequest, error) {
	o, err := applyListOptions(v, bucket, opts)
	if o.isWholeName {
		o.prefix += protocol.EndOfName
	}
	return &pb.TrashListRequest{
		Bucket: bucket, Prefix: o.prefix, After: o.startAfter, AfterVersion: o.trashed, Limit: uint32(o.pageSize), Level: o.level.toWire(), Former: o.former,
		WithSenders: o.withSenders,
	}, err
}

// advanceCursor moves a cursor of the trash to the next page. The trash is sorted by name
// and, within a name, from high versions to low; a cursor that does not advance is an
// error.
func advanceCursor(after *string, version **pb.Version, next string, nextVersion *pb.Version) error {
	if next < *after || next == *after && !pbversion.From(nextVersion).Less(pbversion.From(*version)) {
		return protocol.Errorf(protocol.Internal, "a metaserver's listing of the trash went backwards, from %s to %s",
			protocol.Quote(*after), protocol.Quote(next))
	}
	*after, *version = next, nextVersion
	return nil
}

func deletedFromWire(t *pb.TrashedObject) (DeletedObject, error) {
	o, err := objectFromWire(t.GetObject())
	return DeletedObject{
		Object: o, Cause: strings.ToLower(strings.TrimPrefix(t.GetCause().String(), "TRASH_CAUSE_")),
		Deleted: time.UnixMilli(t.GetDeletedUnixMs()), Due: time.UnixMilli(t.GetDueUnixMs()),
	}, err
}

// EmptyTrash deletes the trash of bucket permanently, whether objects are due or not;
// WithPrefix or WithName limits it. It goes through the names once, in order. An object
// that enters the trash meanwhile stays if its name has already been passed. If there is
// an error, the result counts what was deleted before it.
func (c *Client) EmptyTrash(ctx context.Context, bucket string, opts ...Option) (Emptied, error) {
	var out Emptied
	list, err := trashListRequest(verbEmptyTrash, bucket, opts)
	if err == nil {
		err = protocol.CheckBucket(bucket)
	}
	if err != nil {
		return out, err
	}
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return out, err
	}
	defer end()
	q := &pb.TrashEmptyRequest{Bucket: bucket, Prefix: list.GetPrefix(), Former: list.GetFormer()}
	for err == nil {
		var ans pb.TrashEmptyAnswer
		err = c.meta.Mutate(ctx, nil, protocol.PathTrashEmpty, func(call *pb.Call) rpc.Message {
			q.Call = call
			return q
		}, &ans)
		if err != nil {
			break
		}
		out.Objects += int64(ans.GetEmptied())
		out.Bytes += int64(ans.GetBytes())
		if ans.GetNext() == "" {
			return out, nil
		}
		err = advanceCursor(&q.After, &q.AfterVersion, ans.GetNext(), ans.GetNextVersion())
	}
	return out, err
}
