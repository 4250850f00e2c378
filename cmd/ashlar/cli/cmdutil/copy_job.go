package cmdutil

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// cancelTimeout bounds how long a command keeps running after a signal, to learn the id of its job and
	// to cancel it.
	cancelTimeout = 5 * time.Second
	// quietWait is how long a job may be stalled waiting for block replicas before the command tells the user.
	quietWait = 5 * time.Second
)

// CopyJob is a command's handle on a server-side job that copies or moves all objects under a prefix.
type CopyJob struct {
	App    *app.App
	Client *client.Client
	ID     client.Version
	// Name is the id in `ashlar job list`.
	Name string
	Verb CopyVerb
}

// CopyVerb has the forms of "copy" or "move" that messages need.
type CopyVerb struct{ Doing, Does, Did string }

// Run starts the job, waits for it and returns its final state. The state is nil if there is an error or noWait is set.
func (j *CopyJob) Run(
	ctx context.Context, kind string, source location.Object, noWait bool, start func(context.Context) (client.Version, error),
) (_ *client.PrefixJob, err error) {
	// Let the start request outlive a signal for a short time: the command needs the job's id to cancel the job or to
	// print the id.
	lasting, stop := sleep.WithGrace(ctx, cancelTimeout)
	defer stop()
	checked := j.App.Screen.ShowCount("checking objects before the job")
	j.ID, err = start(client.WithCheckProgress(lasting, checked.Set))
	checked.Done()
	if err != nil {
		if lasting.Err() != nil || errors.Is(err, client.ErrUnknownOutcome) {
			j.App.Screen.Notef("ashlar: the job may have started anyway; see `ashlar job list --ended`")
		}
		return nil, err
	}
	j.Name = protocol.PrefixJobID(kind, j.ID)
	doing := j.Verb.Doing + " " + text.SafeName(source.Bucket+"/"+source.Below())
	if noWait && !app.IsInterrupted(ctx) {
		return nil, PrintBackgroundJob(j.App, doing, j.Name)
	}
	job, err := j.Wait(ctx, doing)
	if err != nil && app.IsInterrupted(ctx) {
		job, err = j.cancel(lasting)
	}
	if err != nil {
		j.App.Screen.Notef("ashlar: the job %s continues in the cluster, unless it has finished; see `ashlar job show %s`", j.Name, j.Name)
		return nil, err
	}
	return &job, nil
}

// Wait returns the job when it has finished.
func (j *CopyJob) Wait(ctx context.Context, doing string) (client.PrefixJob, error) {
	count := j.App.Screen.ShowCount(doing)
	defer count.Done()
	active, said := time.Now(), false
	return j.Client.WaitPrefix(ctx, j.ID, func(now client.PrefixJob) {
		count.Set(now.Objects + now.Copy.Skipped + now.Copy.Deleted)
		if !now.Copy.Waits {
			active, said = time.Now(), false
		} else if !said && time.Since(active) > quietWait {
			said = true
			count.Notef("ashlar: %s waits for more copies of the blocks of %s; `ashlar status` says what holds them up",
				j.Name, text.Count(uint64(now.Copy.Pending), "object"))
		}
	})
}

func (j *CopyJob) cancel(ctx context.Context) (client.PrefixJob, error) {
	if err := j.Client.CancelPrefix(ctx, j.ID); err != nil && !errors.Is(err, client.ErrPreconditionFailed) {
		// a failed precondition means that the job has finished
		return client.PrefixJob{}, err
	}
	return j.Client.WaitPrefix(ctx, j.ID, nil)
}

// NoteFailures names the objects that the job could not process, and returns how many count as failed.
func (j *CopyJob) NoteFailures(job client.PrefixJob) int64 {
	failed := job.Copy.Failed
	for _, f := range job.Copy.Failures {
		if f.Name == job.Prefix && job.Copy.ToPrefix == "" {
			failed--
			j.App.Screen.Notef("ashlar: %s: this folder marker stays where it is, because a bucket cannot have the permission bits of a folder",
				text.SafeName(f.Name))
			continue
		}
		j.App.Screen.Notef("ashlar: %s: %s", text.SafeName(f.Name), f.Err())
	}
	if more := job.Copy.Failed - uint64(len(job.Copy.Failures)); more > 0 {
		j.App.Screen.Notef("ashlar: and %s more that failed", text.Count(more, "object"))
	}
	if job.Kept > 0 {
		j.App.Screen.Notef("ashlar: %s not %s, because the old or the new name was written after the job began; the same command again %s them, and replaces what has the new names",
			text.Count(job.Kept, "object"), j.Verb.Did, j.Verb.Does)
	}
	return int64(failed)
}
