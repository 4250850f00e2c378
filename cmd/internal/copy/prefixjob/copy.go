package prefixjob

import (
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Copy copies or moves all objects to the folder target. at is the version to copy from, or zero. The summary is nil if
// there is an error or NoWait is set.
func (j *Job) Copy(ctx context.Context, target location.Object, at client.Version) (*transfer.Summary, error) {
	c, source, begun := j.Client, j.Place, time.Now()
	start, path := c.CopyPrefix, carry.Copy
	if j.Kind == protocol.JobMove {
		start, path = c.MovePrefix, carry.Move
	}
	job, err := j.run(ctx, func(ctx context.Context) (client.Version, error) {
		if !at.IsZero() {
			return c.CopyPast(ctx, source.Bucket, source.Below(), at, target.Bucket, target.Below())
		}
		return start(ctx, source.Bucket, source.Below(), target.Bucket, target.Below())
	})
	if job == nil {
		return nil, err
	}
	s := transfer.Summary{
		Files: int64(job.Objects), Bytes: int64(job.Bytes), Skipped: int64(job.Copy.Skipped), Kept: int64(job.Kept),
		Failed: j.NoteFailures(*job), Seconds: time.Since(begun).Seconds(), Direction: j.Kind, LeftOut: job.Copy.LeftOut,
	}
	transfer.NoteLeftOut(j.App, path, s.LeftOut)
	switch {
	case job.Copy.Lapsed && pointintime.Is(at):
		return nil, protocol.Errorf(protocol.BeyondHorizon,
			"versions of that time were deleted after the job %s had copied %s; run the command again to see what is left", j.Name(), s.AmountText())
	case job.Copy.Lapsed:
		return nil, protocol.Errorf(protocol.BeyondHorizon,
			"version %s expired from the trash after the job %s had copied %s; `ashlar snapshot create --at` keeps a moment for as long as a copy needs",
			job.Copy.At, j.Name(), s.AmountText())
	case job.State != "done":
		return nil, protocol.Errorf(protocol.Canceled, "the job %s was canceled after it had %s %s%s; running the same command again %s the rest",
			j.Name(), verbs[j.Kind].did, s.AmountText(), s.SkippedText(), verbs[j.Kind].does)
	case !at.IsZero() && s.Files+s.Skipped+s.Kept+s.Failed == 0:
		return nil, protocol.Errorf(protocol.NotFound, "no object began with %s at %s; `ashlar ls` with the same --at lists what was there",
			protocol.Quote(j.folder()), text.Moment(at))
	}
	return &s, nil
}

// Fork fills the new bucket fork. It returns the job as run does.
func (j *Job) Fork(ctx context.Context, fork string, how client.Fork) (*client.PrefixJob, error) {
	return j.run(ctx, func(ctx context.Context) (client.Version, error) {
		return j.Client.ForkBucket(ctx, j.Place.Bucket, fork, how)
	})
}

// WatchFork waits for the job that fills the bucket fork. Ctrl-C does not cancel it.
func (j *Job) WatchFork(ctx context.Context, fork string) (*client.PrefixJob, error) {
	source := j.Place.Bucket
	b, err := j.Client.Bucket(ctx, fork)
	if err != nil {
		return nil, err
	}
	jobs, err := j.Client.CopyJobs(ctx, true)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(jobs, func(job client.PrefixJob) bool {
		return job.Copy.Fork != nil && job.Bucket == source && job.Copy.ToBucket == fork && b.State == client.BucketCreated && b.Created.Less(job.ID)
	})
	if i < 0 {
		return nil, protocol.Errorf(protocol.NotFound,
			"no recent job has forked %s into %s; `ashlar bucket show %[2]s` says if the bucket is an unfinished fork", source, fork)
	}
	j.id = jobs[i].ID
	job, err := j.wait(ctx, verbs[j.Kind].doing+" "+source)
	if err != nil {
		return nil, err
	}
	return &job, nil
}
