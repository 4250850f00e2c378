package cli

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/transfer"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/transfer/location"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// cancelTimeout bounds how long a command keeps running after a signal, to learn the id of its job and
	// to cancel it.
	cancelTimeout = 5 * time.Second
	// quietWait is how long a job may wait for copies of blocks before the command says so.
	quietWait = 5 * time.Second
)

// copyJob is a job of the cluster that copies or moves a prefix, as the command sees it.
type copyJob struct {
	app    *app.App
	client *client.Client
	id     client.Version
	// name is the id in `ashlar job list`.
	name string
	verb copyVerb
}

// copyVerb has the forms of "copy" or "move" that messages need.
type copyVerb struct{ doing, does, did string }

// runJob starts a job that copies or moves all objects below a prefix, and waits for its end
// unless --no-wait is set. Ctrl-C cancels the job. After other signals it continues.
func (f *withinFlags) runJob(ctx context.Context, a *app.App, from, to string) error {
	source, err := location.ParsePrefix(from)
	if err != nil {
		return err
	}
	target, err := location.ParsePrefix(to)
	if err != nil {
		return err
	}
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	at, err := f.at.resolve(ctx, a, c, source.Bucket)
	if err != nil {
		return err
	}
	begun, kind := time.Now(), protocol.CopyJobKind(f.moves)
	j, start := copyJob{app: a, client: c, verb: copyVerb{"copying", "copies", "copied"}}, c.CopyPrefix
	if f.moves {
		j.verb, start = copyVerb{"moving", "moves", "moved"}, c.MovePrefix
	}
	job, err := j.run(ctx, kind, source, f.noWait, func(ctx context.Context) (client.Version, error) {
		if !at.IsZero() {
			return c.CopyPast(ctx, source.Bucket, source.Below(), at, target.Bucket, target.Below())
		}
		return start(ctx, source.Bucket, source.Below(), target.Bucket, target.Below())
	})
	if job == nil {
		return err
	}
	s := transfer.Summary{
		Files: int64(job.Objects), Bytes: int64(job.Bytes), Skipped: int64(job.Copy.Skipped), Kept: int64(job.Kept),
		Failed: j.noteFailures(*job), Seconds: time.Since(begun).Seconds(), Direction: kind, LeftOut: job.Copy.LeftOut,
	}
	noteLeftOut(a, pathOfCopy(f.moves), s.LeftOut)
	switch {
	case job.Copy.Lapsed:
		return protocol.Errorf(protocol.BeyondHorizon, "version %s expired from the trash after the job %s had copied %s; `ashlar snapshot create --at` keeps a moment for as long as a copy needs", job.Copy.At, j.name, amountText(s))
	case job.State != "done":
		return protocol.Errorf(protocol.Canceled, "the job %s was canceled after it had %s %s%s; running the same command again %s the rest", j.name, j.verb.did, amountText(s), skippedText(s), j.verb.does)
	case !at.IsZero() && s.Files+s.Skipped+s.Kept+s.Failed == 0:
		return protocol.Errorf(protocol.NotFound, "no object began with %s at version %s; `ashlar ls` with the same --at lists what was there", protocol.Quote(source.Bucket+"/"+source.Below()), at)
	}
	return printCopies(a, s, target)
}

// run starts the job and returns it when it has finished. It returns nil with an error, and with noWait.
func (j *copyJob) run(ctx context.Context, kind string, source location.Object, noWait bool, start func(context.Context) (client.Version, error)) (_ *client.PrefixJob, err error) {
	// After a signal, the command still needs the id of the job, to cancel it or to name it.
	lasting, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(cancelTimeout, stop) })()
	if j.id, err = start(lasting); err != nil {
		if lasting.Err() != nil || errors.Is(err, client.ErrUnknownOutcome) {
			j.app.Screen.Notef("ashlar: the job may have started anyway; see `ashlar job list --ended`")
		}
		return nil, err
	}
	j.name = protocol.PrefixJobID(kind, j.id)
	doing := j.verb.doing + " " + text.SafeName(source.Bucket+"/"+source.Below())
	if noWait && !isInterrupted(ctx) {
		return nil, printBackgroundJob(j.app, doing, j.name)
	}
	job, err := j.wait(ctx, doing)
	if err != nil && isInterrupted(ctx) {
		job, err = j.cancel(lasting)
	}
	if err != nil {
		j.app.Screen.Notef("ashlar: the job %s continues in the cluster, unless it has finished; see `ashlar job show %s`", j.name, j.name)
		return nil, err
	}
	return &job, nil
}

// wait returns the job when it has finished.
func (j *copyJob) wait(ctx context.Context, doing string) (client.PrefixJob, error) {
	count := j.app.Screen.ShowCount(doing)
	defer count.Done()
	active, said := time.Now(), false
	return j.client.WaitPrefix(ctx, j.id, func(now client.PrefixJob) {
		count.Set(now.Objects + now.Copy.Skipped + now.Copy.Deleted)
		if !now.Copy.Waits {
			active, said = time.Now(), false
		} else if !said && time.Since(active) > quietWait {
			said = true
			count.Notef("ashlar: %s waits for more copies of the blocks of %s; `ashlar status` says what holds them up", j.name, text.Count(uint64(now.Copy.Pending), "object"))
		}
	})
}

func (j *copyJob) cancel(ctx context.Context) (client.PrefixJob, error) {
	if err := j.client.CancelPrefix(ctx, j.id); err != nil && !errors.Is(err, client.ErrPreconditionFailed) { // else it is done
		return client.PrefixJob{}, err
	}
	return j.client.WaitPrefix(ctx, j.id, nil)
}

// noteFailures names the objects that the job has left, and returns how many count as failed.
func (j *copyJob) noteFailures(job client.PrefixJob) int64 {
	failed := job.Copy.Failed
	for _, f := range job.Copy.Failures {
		if f.Name == job.Prefix && job.Copy.ToPrefix == "" {
			failed--
			j.app.Screen.Notef("ashlar: %s: this folder mark stays where it is, because a bucket cannot have the permission bits of a folder", text.SafeName(f.Name))
			continue
		}
		j.app.Screen.Notef("ashlar: %s: %s", text.SafeName(f.Name), f.Err())
	}
	if more := job.Copy.Failed - uint64(len(job.Copy.Failures)); more > 0 {
		j.app.Screen.Notef("ashlar: and %s more that failed", text.Count(more, "object"))
	}
	if job.Kept > 0 {
		j.app.Screen.Notef("ashlar: %s not %s, because the old or the new name was written after the job began; the same command again %s them, and replaces what has the new names",
			text.Count(job.Kept, "object"), j.verb.did, j.verb.does)
	}
	return int64(failed)
}

func amountText(s transfer.Summary) string {
	return text.Count(uint64(s.Files), "object") + ", " + text.Size(uint64(s.Bytes))
}

// printCopies prints the summary. If objects failed or were left, the error is app.Partial, so
// that no script goes on to delete them.
func printCopies(a *app.App, s transfer.Summary, target location.Object) error {
	if !a.Screen.JSON {
		a.Screen.Printf("%s in %.1f s to %s%s\n", amountText(s), s.Seconds, text.SafeName(location.Scheme+target.String()), skippedText(s))
	} else if err := a.Screen.PrintJSONLine(s); err != nil {
		return err
	}
	if s.Failed+s.Kept > 0 {
		return &app.Partial{Failed: int(s.Failed + s.Kept), All: int(s.Failed + s.Files + s.Skipped + s.Kept)}
	}
	return nil
}
