package client

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Fork says how ForkBucket works.
type Fork struct {
	// At is the metadata version at which the source is forked, such as that of a snapshot. Zero means the time of the
	// call.
	At Version
	// Owner is the tenant that owns the new bucket. Empty means the caller's tenant or, if the caller is an operator,
	// the source's owner. Only operators may name another.
	Owner string
	// AcceptWiderAccess forks even if a key, user or role can then read objects that it cannot read in the source. Without it,
	// such a fork fails with ErrPreconditionFailed.
	AcceptWiderAccess bool
	// NoPolicy leaves out the Deny statements of the source's policy, and its public access block.
	NoPolicy bool
}

// ForkJob is the part of a PrefixCopy that only forks have.
type ForkJob struct {
	// Total is how many objects the job has to copy, or 0 if that is not known.
	Total uint64 `json:"total,omitempty"`
}

// UnfinishedFork marks a forked bucket that has not received all objects of its source bucket.
type UnfinishedFork struct {
	Source string  `json:"source"`
	Job    Version `json:"job"`
	// Failed means that the job was canceled, or could not copy some objects. Otherwise it still runs.
	Failed bool `json:"failed"`
}

// ForkBucket creates the bucket fork, and starts a job that gives it the objects that source has at one point in time,
// with their dates, tags and ETags. No bytes are moved. Of the settings, the fork gets those that say how blocks are
// stored, and those that deny access.
//
// The cluster does the work, whatever happens to this program, to the leader or to the source's objects. WaitFork waits
// for the end. Until the fork has all objects, Bucket.UnfinishedFork is set, writes fail with ErrReadOnly,
// and listings and copies with ErrIncomplete.
//
// ForkBucket fails as CreateBucket and CopyPast do.
func (c *Client) ForkBucket(ctx context.Context, source, fork string, how Fork) (job Version, err error) {
	if err := errors.Join(protocol.CheckBucket(source), protocol.CheckBucket(fork), protocol.CheckOwner(how.Owner)); err != nil {
		return Version{}, err
	}
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return Version{}, err
	}
	defer end()
	var at *pb.Version
	if !how.At.IsZero() {
		at = pbversion.To(how.At)
	}
	build := func(call *pb.Call) *pb.BucketForkRequest {
		return &pb.BucketForkRequest{
			Call: call, Bucket: source, At: at, ToBucket: fork, Owner: how.Owner, AcceptWiderAccess: how.AcceptWiderAccess, NoPolicy: how.NoPolicy,
		}
	}
	if err := c.checkJob(ctx, &pb.PrefixCheckRequest{Fork: build(nil)}); err != nil {
		return Version{}, err
	}
	var ans pb.CopyPrefixAnswer
	err = c.meta.Mutate(ctx, nil, protocol.PathBucketFork, func(call *pb.Call) rpc.Message { return build(call) }, &ans)
	return pbversion.From(ans.GetJob()), err
}

// WaitFork is WaitPrefix for a job of ForkBucket. It succeeds only if the fork has all objects. Otherwise it fails with
// ErrCanceled, or with the error of the first object that the job could not copy.
func (c *Client) WaitFork(ctx context.Context, id Version, progress func(PrefixJob)) (PrefixJob, error) {
	job, err := c.WaitPrefix(ctx, id, progress)
	switch {
	case err != nil:
		return job, err
	case job.Copy == nil || job.Copy.Fork == nil:
		return job, protocol.Errorf(protocol.InvalidArgument, "the job %s is not that of a fork", id)
	case job.State != "done":
		return job, protocol.Errorf(protocol.Canceled, "the fork %s is incomplete, because its job was canceled; delete the bucket, and fork again",
			job.Copy.ToBucket)
	case len(job.Copy.Failures) > 0:
		first := job.Copy.Failures[0]
		return job, protocol.Errorf(first.Kind, "the fork %s lacks %d of the objects, such as %s: %s",
			job.Copy.ToBucket, job.Copy.Failed, protocol.Quote(first.Name), protocol.AsError(first.Err()).Detail)
	}
	return job, nil
}

func forkJobFromWire(f *pb.ForkJob) *ForkJob {
	if f == nil {
		return nil
	}
	return &ForkJob{Total: f.GetTotal()}
}

func unfinishedForkFromWire(f *pb.UnfinishedFork) UnfinishedFork {
	return UnfinishedFork{Source: f.GetSource(), Job: pbversion.From(f.GetJob()), Failed: f.GetFailed()}
}
