package client

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// PrefixCopy is the part of a PrefixJob that only copies and moves have.
type PrefixCopy struct {
	ToBucket string `json:"to_bucket"`
	ToPrefix string `json:"to_prefix"`
	Moves    bool   `json:"moves"`
	// Skipped counts the objects that already had a copy under the new name.
	Skipped uint64 `json:"skipped"`
	// Failed counts the objects that could not be copied or moved. Failures has the first
	// protocol.MaxCopyFailures of them.
	Failed   uint64        `json:"failed"`
	Failures []CopyFailure `json:"failures,omitempty"`
	// Pending counts the objects that are begun and not finished. Waits means that the job
	// continues only when the blockservers have made more copies of their blocks.
	Pending int  `json:"pending"`
	Waits   bool `json:"waits"`
	// At is the past metadata version that a job of CopyPast or RestorePrefix reads. Lapsed means that the job was
	// canceled because that version was no longer readable.
	At     Version `json:"at,omitzero"`
	Lapsed bool    `json:"lapsed,omitempty"`
	// Restore is set for a job of RestorePrefix or UndoPrefix. Deleted counts the objects that it has deleted.
	Restore *Restore `json:"restore,omitempty"`
	Deleted uint64   `json:"deleted,omitempty"`
	// Noncurrent counts the noncurrent versions whose tags or ACL such a job has changed.
	Noncurrent uint64 `json:"noncurrent,omitempty"`
	// BucketReturn is set if the job restores a point in time before its bucket was deleted.
	BucketReturn *BucketReturn `json:"bucket_return,omitempty"`
	// Undo is set for a job of UndoPrefix.
	Undo *UndoJob `json:"undo,omitempty"`
	// Fork is set for a job of ForkBucket.
	Fork *ForkJob `json:"fork,omitempty"`
	// LeftOut counts the objects whose copies lack an attribute of the source.
	LeftOut LeftOut `json:"left_out,omitzero"`
}

// CopyFailure is an object that a job could not copy or move. It still has its old name.
type CopyFailure struct {
	Name string        `json:"name"`
	Kind protocol.Kind `json:"kind"`
}

// Err returns why the object failed: ErrChanged, ErrDataLost, ErrQuotaExceeded or ErrInvalidArgument.
func (f CopyFailure) Err() error {
	switch f.Kind {
	case protocol.Changed:
		return protocol.Errorf(f.Kind, "the object was replaced during its copy; try again")
	case protocol.DataLost:
		return protocol.Errorf(f.Kind, "the metaservers know no copy of one of its blocks; `ashlar doctor` says more")
	case protocol.Unauthorized:
		return protocol.Errorf(f.Kind, "a policy denies storing it with the encryption that it has; copy it with an S3 client, which can change that")
	case protocol.BeyondHorizon:
		return protocol.Errorf(f.Kind,
			"its tags and ACL of that time, or those of a noncurrent version, are not kept; check them with `ashlar stat`, and list such versions with --dry-run")
	case protocol.QuotaExceeded:
		return protocol.Errorf(f.Kind,
			"it does not fit into the quota of the target's bucket or owner; `ashlar du BUCKET` and `ashlar limit list` show the usage")
	case protocol.InvalidArgument:
		return protocol.Errorf(f.Kind, "its new name would be empty, longer than %d bytes, or below the source; choose another target", protocol.MaxNameLength)
	}
	return protocol.Errorf(f.Kind, "the object could not be copied")
}

// CopyPrefix starts a job that copies every object of bucket whose name begins with prefix. In
// the new names, toPrefix stands in the place of prefix. No bytes are moved, and each copy
// appears as with Copy, but not all at the same moment. The job skips objects that the target has
// already, and replaces nothing that is written after the call.
//
// The cluster does the work, whatever happens to this program or to the leader. WaitPrefix waits
// for the end; then look at Copy.Failed of the job. CopyPrefix fails as DeletePrefix does, with
// ErrInvalidArgument if a new name would begin with prefix in the same bucket, and with
// ErrPreconditionFailed while other copies write into its source and read from its target.
//
// A job that would fail halfway is not started: the error is ErrQuotaExceeded if the copies do not fit into a quota,
// and ErrInvalidArgument if a new name would be too long. To find out, the call may have to examine every object.
func (c *Client) CopyPrefix(ctx context.Context, bucket, prefix, toBucket, toPrefix string) (Version, error) {
	return c.copyPrefix(ctx, bucket, prefix, toBucket, toPrefix, false)
}

// MovePrefix is CopyPrefix for moves. Each object moves as with Move. Objects that are written
// after the call stay where they are.
func (c *Client) MovePrefix(ctx context.Context, bucket, prefix, toBucket, toPrefix string) (Version, error) {
	return c.copyPrefix(ctx, bucket, prefix, toBucket, toPrefix, true)
}

func (c *Client) copyPrefix(ctx context.Context, bucket, prefix, toBucket, toPrefix string, moves bool) (Version, error) {
	if err := errors.Join(protocol.CheckBucket(bucket), protocol.CheckPrefix(prefix),
		protocol.CheckBucket(toBucket), protocol.CheckPrefix(toPrefix)); err != nil {
		return Version{}, err
	}
	if err := c.checkJob(ctx, &pb.PrefixCheckRequest{Bucket: bucket, Prefix: prefix, ToBucket: toBucket, ToPrefix: toPrefix, Moves: moves}); err != nil {
		return Version{}, err
	}
	var ans pb.CopyPrefixAnswer
	err := c.mutate(ctx, protocol.PathPrefixCopy, func(call *pb.Call) rpc.Message {
		return &pb.CopyPrefixRequest{Call: call, Bucket: bucket, Prefix: prefix, ToBucket: toBucket, ToPrefix: toPrefix, Moves: moves}
	}, &ans)
	return pbversion.From(ans.GetJob()), err
}

type checkProgressKey struct{}

// WithCheckProgress returns a context for the calls that start a job, such as CopyPrefix, RestorePrefix and ForkBucket.
// While their check of a large bucket runs, they call progress with the number of objects so far.
func WithCheckProgress(ctx context.Context, progress func(checked uint64)) context.Context {
	return context.WithValue(ctx, checkProgressKey{}, progress)
}

// checkJob returns an error if a job would not end whole.
func (c *Client) checkJob(ctx context.Context, q *pb.PrefixCheckRequest) error {
	for {
		var page pb.PrefixCheckAnswer
		err := c.Ask(ctx, protocol.PathPrefixCheck, q, &page)
		if protocol.KindOf(err) == protocol.NotFound {
			return nil // The start says so if the job has no objects.
		}
		if err != nil || page.Next == nil {
			return err
		}
		q.After = page.Next
		if progress, isSet := ctx.Value(checkProgressKey{}).(func(uint64)); isSet {
			progress(page.Next.GetChecked())
		}
	}
}

// CopyJobs is PrefixJobs for the jobs of CopyPrefix and MovePrefix.
func (c *Client) CopyJobs(ctx context.Context, ended bool) ([]PrefixJob, error) {
	return c.prefixJobs(ctx, &pb.PrefixListRequest{Ended: ended, Copies: true})
}

func prefixCopyFromWire(c *pb.PrefixCopy) *PrefixCopy {
	if c == nil {
		return nil
	}
	out := &PrefixCopy{
		ToBucket: c.GetToBucket(), ToPrefix: c.GetToPrefix(), Moves: c.GetMoves(), Skipped: c.GetSkipped(), Failed: c.GetFailed(),
		Pending: int(c.GetPending()), Waits: c.GetWaits(), At: pbversion.From(c.GetAt()), Lapsed: c.GetLapsed(), Deleted: c.GetDeleted(),
		BucketReturn: bucketReturnFromWire(c.GetBucketReturn()),
		Noncurrent:   c.GetNoncurrent(),
		LeftOut:      leftOutFromWire(c.GetLeftOut()),
		Undo:         UndoJobFromWire(c.GetUndo()),
		Fork:         forkJobFromWire(c.GetFork()),
	}
	if r := c.GetRestore(); r != nil {
		out.Restore = &Restore{KeepNew: r.GetKeepsNew(), Undo: r.GetUndo()}
	}
	for _, f := range c.GetFailures() {
		out.Failures = append(out.Failures, CopyFailure{Name: f.GetName(), Kind: protocol.Kind(f.GetKind())})
	}
	return out
}
