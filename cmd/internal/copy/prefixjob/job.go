// Package prefixjob runs the cluster's jobs on a folder for a command: copy, move, delete, fork, restore and undo.
// It starts a job, shows its progress, cancels it after Ctrl-C, and says how to continue one that has ended early.
package prefixjob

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

// Job is a command's handle on one job.
type Job struct {
	App    *app.App
	Client *client.Client
	// Kind is protocol.JobCopy or the like.
	Kind string
	// Place is the folder that the job reads.
	Place location.Object
	// NoWait only starts the job, and prints its name.
	NoWait bool

	id client.Version
}

// verbs has the forms of each kind that messages need.
var verbs = map[string]struct{ doing, does, did string }{
	protocol.JobCopy:    {"copying", "copies", "copied"},
	protocol.JobMove:    {"moving", "moves", "moved"},
	protocol.JobFork:    {"forking", "forks", "forked"},
	protocol.JobRestore: {"restoring", "restores", "restored"},
	protocol.JobUndo:    {doing: "undoing changes in"},
	protocol.JobDelete:  {doing: "deleting"},
}

// Name returns the id in `ashlar job list`.
func (j *Job) Name() string { return protocol.PrefixJobID(j.Kind, j.id) }

func (j *Job) folder() string { return j.Place.Bucket + "/" + j.Place.Below() }

func (j *Job) doing() string { return verbs[j.Kind].doing + " " + text.SafeName(j.folder()) }

func (j *Job) printBackground() error {
	return j.App.Screen.PrintLine(map[string]string{"job": j.Name()}, "%s in the background: %s", j.doing(), j.Name())
}

// run starts the job, waits for it and returns its final state. The state is nil if there is an error or NoWait is set.
// Ctrl-C cancels the job. After other signals it continues.
func (j *Job) run(ctx context.Context, start func(context.Context) (client.Version, error)) (_ *client.PrefixJob, err error) {
	// Let the start request outlive a signal for a short time: the command needs the job's id to cancel the job or to
	// print the id.
	lasting, stop := sleep.WithGrace(ctx, cancelTimeout)
	defer stop()
	checked := j.App.Screen.ShowCount("checking objects before the job")
	j.id, err = start(client.WithCheckProgress(lasting, checked.Set))
	checked.Done()
	if err != nil {
		if lasting.Err() != nil || errors.Is(err, client.ErrUnknownOutcome) {
			j.App.Screen.Notef("ashlar: the job may have started anyway; see `ashlar job list --ended`")
		}
		return nil, err
	}
	if j.NoWait && !app.IsInterrupted(ctx) {
		return nil, j.printBackground()
	}
	job, err := j.wait(ctx, j.doing())
	if err != nil && app.IsInterrupted(ctx) {
		job, err = j.cancel(lasting)
	}
	if err != nil {
		j.App.Screen.Notef("ashlar: the job %s continues in the cluster, unless it has finished; see `ashlar job show %[1]s`", j.Name())
		return nil, err
	}
	return &job, nil
}

// wait returns the job when it has finished.
func (j *Job) wait(ctx context.Context, doing string) (client.PrefixJob, error) {
	count := j.App.Screen.ShowCount(doing)
	defer count.Done()
	active, said := time.Now(), false
	return j.Client.WaitPrefix(ctx, j.id, func(now client.PrefixJob) {
		count.Set(now.Objects + now.Copy.Skipped + now.Copy.Deleted)
		if !now.Copy.Waits {
			active, said = time.Now(), false
		} else if !said && time.Since(active) > quietWait {
			said = true
			count.Notef("ashlar: %s waits for more copies of the blocks of %s; `ashlar status` says what holds them up",
				j.Name(), text.Count(uint64(now.Copy.Pending), "object"))
		}
	})
}

func (j *Job) cancel(ctx context.Context) (client.PrefixJob, error) {
	if err := j.Client.CancelPrefix(ctx, j.id); err != nil && !errors.Is(err, client.ErrPreconditionFailed) {
		// a failed precondition means that the job has finished
		return client.PrefixJob{}, err
	}
	return j.Client.WaitPrefix(ctx, j.id, nil)
}

// NoteFailures names the objects that the job could not process, and returns how many count as failed.
func (j *Job) NoteFailures(job client.PrefixJob) int64 {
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
			text.Count(job.Kept, "object"), verbs[j.Kind].did, verbs[j.Kind].does)
	}
	return int64(failed)
}
