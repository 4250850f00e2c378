package object

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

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
	at, err := f.at.ResolveVersion(ctx, a, c, source.Bucket)
	if err != nil {
		return err
	}
	cmdutil.NoteNewBucket(ctx, a, c, target.Bucket)
	if !at.IsZero() {
		warnOfExpiry(ctx, a, c, query.Restored{Bucket: target.Bucket, Prefix: target.Below()})
	}
	begun, kind := time.Now(), protocol.CopyJobKind(f.moves)
	j, start := cmdutil.CopyJob{App: a, Client: c, Verb: cmdutil.CopyVerb{Doing: "copying", Does: "copies", Did: "copied"}}, c.CopyPrefix
	if f.moves {
		j.Verb, start = cmdutil.CopyVerb{Doing: "moving", Does: "moves", Did: "moved"}, c.MovePrefix
	}
	job, err := j.Run(ctx, kind, source, f.noWait, func(ctx context.Context) (client.Version, error) {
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
		Failed: j.NoteFailures(*job), Seconds: time.Since(begun).Seconds(), Direction: kind, LeftOut: job.Copy.LeftOut,
	}
	cmdutil.NoteLeftOut(a, cmdutil.PathOfCopy(f.moves), s.LeftOut)
	switch {
	case job.Copy.Lapsed && pointintime.Is(at):
		return protocol.Errorf(protocol.BeyondHorizon,
			"versions of that time were deleted after the job %s had copied %s; run the command again to see what is left", j.Name, amountText(s))
	case job.Copy.Lapsed:
		return protocol.Errorf(protocol.BeyondHorizon,
			"version %s expired from the trash after the job %s had copied %s; `ashlar snapshot create --at` keeps a moment for as long as a copy needs",
			job.Copy.At, j.Name, amountText(s))
	case job.State != "done":
		return protocol.Errorf(protocol.Canceled, "the job %s was canceled after it had %s %s%s; running the same command again %s the rest",
			j.Name, j.Verb.Did, amountText(s), skippedText(s), j.Verb.Does)
	case !at.IsZero() && s.Files+s.Skipped+s.Kept+s.Failed == 0:
		return protocol.Errorf(protocol.NotFound, "no object began with %s at %s; `ashlar ls` with the same --at lists what was there",
			protocol.Quote(source.Bucket+"/"+source.Below()), text.Moment(at))
	}
	return printCopies(a, s, target)
}

func amountText(s transfer.Summary) string {
	return text.Count(uint64(s.Files), "object") + ", " + text.Size(uint64(s.Bytes))
}

// printCopies prints the summary of a copy. If some objects failed or were not copied, it returns app.Partial, so that
// a script does not go on to delete the originals.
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
