package bucket

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/prefixjob"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

type forkFlags struct {
	at            cmdutil.Moment
	how           client.Fork
	noWait, watch bool
}

func bucketForkCommand(a *app.App) *cobra.Command {
	var f forkFlags
	cmd := &cobra.Command{
		Use:   "fork SOURCE NEW",
		Short: "Make a writable copy of a bucket that shares all its blocks",
		Long: "fork creates the bucket NEW with the objects that SOURCE has at one point in time, with their dates,\n" +
			"tags and ETags. It copies only metadata. Later changes of either bucket do not show in the other. NEW\n" +
			"gets the settings that say how blocks are stored, the Deny statements of the policy, and the public\n" +
			"access block. It has no versioning. The fork is refused if somebody could read more in it than in\n" +
			"SOURCE.\n\n" +
			"The cluster does the work as a job (`ashlar job list`). NEW refuses writes until it has all objects.\n" +
			"Ctrl-C cancels the job. The fork then stays incomplete, and cannot be listed or written; delete it.\n\n" + cmdutil.MomentHelp,
		Example: "  ashlar bucket fork docs docs-test\n  ashlar bucket fork docs docs-monday --at monday --no-wait\n  ashlar bucket fork docs docs-monday --watch",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				j := prefixjob.Job{App: a, Client: c, Kind: protocol.JobFork, Place: location.Object{Bucket: cmdutil.BucketArgument(args)}, NoWait: f.noWait}
				job, err := f.run(cmd.Context(), &j, cmdutil.BucketArgument(args[1:]))
				if job == nil {
					return err
				}
				return printFork(&j, *job)
			})
		},
	}
	cmd.Flags().StringVar(&f.how.Owner, "owner", "", "give NEW to another `owner` than that of SOURCE; for operators")
	cmd.Flags().BoolVar(&f.how.AcceptWiderAccess, "accept-wider-access", false, "fork even if a key, user or role can read more in NEW than in SOURCE")
	cmd.Flags().BoolVar(&f.how.NoPolicy, "no-policy", false, "leave out the Deny statements and the public access block of SOURCE")
	cmd.Flags().BoolVar(&f.noWait, "no-wait", false, "only start the job and print its id")
	cmd.Flags().BoolVar(&f.watch, "watch", false, "start nothing, but wait for the job that fills NEW; Ctrl-C does not cancel it")
	f.at.Bind(cmd, "fork", "watch")
	for _, flag := range []string{"no-wait", "owner", "accept-wider-access", "no-policy"} {
		cmd.MarkFlagsMutuallyExclusive("watch", flag)
	}
	return cmd
}

func (f *forkFlags) run(ctx context.Context, j *prefixjob.Job, fork string) (_ *client.PrefixJob, err error) {
	if f.watch {
		return j.WatchFork(ctx, fork)
	}
	if f.how.At, err = f.at.ResolveVersion(ctx, j.App, j.Client, j.Place.Bucket); err != nil {
		return nil, err
	}
	return j.Fork(ctx, fork, f.how)
}

// printFork prints the result of a bucket fork, and returns an error if the fork is incomplete.
func printFork(j *prefixjob.Job, job client.PrefixJob) error {
	a, out := j.App, report.ForkedOf(job)
	j.NoteFailures(job)
	transfer.NoteLeftOut(a, carry.Fork, out.LeftOut)
	amount := text.Count(out.Objects, "object") + ", " + text.Size(out.Bytes)
	const remedy = "delete it with `ashlar rm -r %[1]s/` and `ashlar bucket rm %[1]s`, and fork again"
	if job.State != "done" {
		return protocol.Errorf(protocol.Canceled,
			"the fork %s is incomplete: the job %s was canceled after %s, by request or because rights have changed; "+remedy, out.Bucket, j.Name(), amount)
	}
	if a.Screen.JSON {
		if err := a.Screen.PrintJSONLine(out); err != nil {
			return err
		}
	} else if out.Complete {
		took := time.Duration(job.EndedUnixMs-job.StartedUnixMs) * time.Millisecond
		a.Screen.Printf("forked %s at version %s into %s: %s in %.1f s\n", out.Source, out.Version, out.Bucket, amount, max(took, 0).Seconds())
	}
	if !out.Complete {
		a.Screen.Notef("ashlar: the fork %s is incomplete, and takes no writes; "+remedy, out.Bucket)
		return &app.Partial{Failed: int(out.Failed), All: int(out.Failed + out.Objects)}
	}
	return nil
}
