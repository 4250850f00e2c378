package client

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// PrefixJob is a background job that deletes, copies or moves every object under a prefix.
type PrefixJob struct {
	ID     Version `json:"id"`
	Bucket string  `json:"bucket"`
	Prefix string  `json:"prefix"`
	// State is "running", "done" or "canceled".
	State string `json:"state"`
	// Cursor is the last name that the job has examined.
	Cursor string `json:"cursor"`
	// Objects counts the deleted, copied or moved objects and Bytes their sizes. References
	// counts their references to blocks. Kept counts names that the job has left as they
	// are, because it would have removed an object that was written after it began.
	Objects    uint64 `json:"objects"`
	Bytes      uint64 `json:"bytes"`
	References uint64 `json:"references"`
	Kept       uint64 `json:"kept"`
	// Request is the id of the request that started the job.
	Request       string `json:"request"`
	StartedUnixMs int64  `json:"started_unix_ms"`
	EndedUnixMs   int64  `json:"ended_unix_ms,omitempty"`
	// Copy is nil if the job deletes.
	Copy *PrefixCopy `json:"copy,omitempty"`
}

// DeletePrefix starts to delete every object of bucket whose name begins with prefix; an
// empty prefix means all objects. Objects written after the call stay. It returns at once
// while the job runs in the background; use WaitPrefix to wait for its end. It fails with
// ErrNotFound if no object matches, and with ErrLimitExceeded if protocol.MaxPrefixJobs
// jobs are already running.
func (c *Client) DeletePrefix(ctx context.Context, bucket, prefix string) (Version, error) {
	if err := errors.Join(protocol.CheckBucket(bucket), protocol.CheckPrefix(prefix)); err != nil {
		return Version{}, err
	}
	ctx, end, err := c.beginCall(ctx)
	if err != nil {
		return Version{}, err
	}
	defer end()
	var ans pb.DeletePrefixAnswer
	err = c.meta.Mutate(ctx, nil, protocol.PathPrefixDelete, func(call *pb.Call) rpc.Message {
		return &pb.DeletePrefixRequest{Call: call, Bucket: bucket, Prefix: prefix}
	}, &ans)
	return pbversion.From(ans.GetJob()), err
}

// PrefixJobs lists the running jobs of DeletePrefix, oldest first. With ended, it also
// lists those that ended recently.
func (c *Client) PrefixJobs(ctx context.Context, ended bool) ([]PrefixJob, error) {
	return c.prefixJobs(ctx, &pb.PrefixListRequest{Ended: ended})
}

func (c *Client) prefixJobs(ctx context.Context, q *pb.PrefixListRequest) ([]PrefixJob, error) {
	var ans pb.PrefixListAnswer
	if err := c.Ask(ctx, protocol.PathPrefixList, q, &ans); err != nil {
		return nil, err
	}
	var out []PrefixJob
	for _, j := range ans.GetJobs() {
		out = append(out, PrefixJob{
			ID: pbversion.From(j.GetJob()), Bucket: j.GetBucket(), Prefix: j.GetPrefix(), State: j.GetState(), Cursor: j.GetCursor(),
			Objects: j.GetObjects(), Bytes: j.GetBytes(), References: j.GetReferences(), Kept: j.GetKept(),
			Request: j.GetRequest(), StartedUnixMs: j.GetStartedUnixMs(), EndedUnixMs: j.GetEndedUnixMs(),
			Copy: prefixCopyFromWire(j.GetCopy()),
		})
	}
	return out, nil
}

// WaitPrefix waits until a job of DeletePrefix, CopyPrefix or MovePrefix has ended and
// returns its final state. It calls progress, which may be nil, after each poll. It fails
// with ErrNotFound if the job is no longer listed.
func (c *Client) WaitPrefix(ctx context.Context, id Version, progress func(PrefixJob)) (PrefixJob, error) {
	for polls := 0; ; polls++ {
		jobs, err := c.prefixJobs(ctx, &pb.PrefixListRequest{Job: pbversion.To(id)})
		if err != nil {
			return PrefixJob{}, err
		}
		if len(jobs) == 0 {
			return PrefixJob{}, protocol.Errorf(protocol.NotFound, "there is no prefix job %s; the list keeps only recent ones", id)
		}
		if progress != nil {
			progress(jobs[0])
		}
		if jobs[0].State != "running" {
			return jobs[0], nil
		}
		if !prefixBackoff.Wait(ctx, polls) {
			return jobs[0], protocol.Errorf(protocol.Canceled, "stopped waiting, but the prefix job continues: %w", context.Cause(ctx))
		}
	}
}

// prefixBackoff is the pause between two polls of WaitPrefix.
var prefixBackoff = sleep.Backoff{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}

// CancelPrefix stops a job of DeletePrefix, CopyPrefix or MovePrefix. What it has done
// stays done. It fails with ErrPreconditionFailed if the job had already ended.
func (c *Client) CancelPrefix(ctx context.Context, id Version) error {
	return c.Ask(ctx, protocol.PathPrefixCancel, &pb.PrefixCancelRequest{Job: pbversion.To(id)}, &pb.PrefixCancelAnswer{})
}
