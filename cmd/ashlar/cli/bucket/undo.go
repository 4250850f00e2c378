package bucket

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/prefixjob"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// undoRun is one run of `ashlar undo`.
type undoRun struct {
	app    *app.App
	client *client.Client
	place  location.Object
	who    []string
	since  cmdutil.Moment
	dryRun bool
}

// UndoCommand returns `ashlar undo`.
func UndoCommand(a *app.App) *cobra.Command {
	u := undoRun{app: a}
	cmd := &cobra.Command{
		Use:   "undo BUCKET[/FOLDER] --who SENDER --since TIME",
		Short: "Take back what one key, user or role has changed, and keep the work of others",
		Long: "undo takes back the uploads, overwrites, deletes, tags and ACLs of a sender since TIME. Each name ends as\n" +
			"anybody else last left it, or as it was at TIME. The bucket needs versioning or a trash. Revoke a stolen\n" +
			"key first.\n\n" +
			"A name that somebody else has written or deleted after the sender stays, and is listed. If something\n" +
			"cannot be brought back, it is listed too, and the exit code is 10.\n\n" +
			"undo copies no content, and others can go on writing. First it takes a snapshot; restore that one to\n" +
			"take the undo back. You can repeat it, also with an earlier time or another sender. The cluster does\n" +
			"the work as a job, which Ctrl-C cancels. It visits every name, so give a folder in a huge bucket.",
		Example: "  ashlar undo photos --who laptop --since 2h --dry-run\n  ashlar undo photos/2026 --who user/ann --who role/ci --since \"2026-01-31 14:00\"",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if u.place, err = location.ParsePrefix(args[0]); err != nil {
				return err
			}
			if len(u.who) == 0 || !u.since.IsPast() {
				return protocol.Errorf(protocol.InvalidArgument,
					"undo needs --who and --since, as in `ashlar undo %s --who KEY --since 2h --dry-run`; `ashlar undelete BUCKET/KEY` brings back one object", u.place.Bucket)
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				u.client = c
				return u.run(cmd.Context())
			})
		},
	}
	cmd.Flags().StringArrayVar(&u.who, "who", nil, "the `sender`: a key's name or id, user/NAME, role/NAME, anonymous or lifecycle; may be repeated")
	cmd.Flags().Var(&u.since, "since", "take back changes from this `time` on, such as 2h or \"2026-01-31 14:00\"")
	cmd.Flags().BoolVar(&u.dryRun, "dry-run", false, "list what would be restored, deleted and left, and change nothing")
	return cmd
}

func (u *undoRun) run(ctx context.Context) error {
	since, err := u.since.ResolveSince(ctx, u.client, u.place.Bucket)
	if errors.Is(err, client.ErrBeyondHorizon) {
		if missing := app.CheckBucketExists(ctx, u.client, u.place.Bucket); errors.Is(missing, client.ErrNotFound) {
			return missing
		}
	}
	if err != nil {
		return err
	}
	plan := &query.RestorePlan{Bucket: u.place.Bucket, Prefix: u.place.Below(), To: since, Who: u.who}
	if err := u.preview(ctx, plan); err != nil {
		return plan.SuggestSender(ctx, u.client, err)
	}
	if note := u.since.DescribeLaterStart(since); note != "" {
		u.app.Screen.Notef("ashlar: %s", note)
	}
	out := report.Undone{UndoJob: plan.Undo, Restored: plan.Describe()}
	if !u.dryRun && plan.HasChanges() {
		j := prefixjob.Job{App: u.app, Client: u.client, Kind: protocol.JobUndo, Place: u.place}
		if err := j.Undo(ctx, u.since.Moment, plan, &out); err != nil {
			return err
		}
	}
	u.app.Screen.Warn(query.WarnOfPurges(out.UndoJob, out.Bucket)...)
	if err := u.printResult(out, since); err != nil {
		return err
	}
	if u.dryRun && plan.Refusal != nil {
		return explainRefusal(u.app, plan.Refusal)
	}
	if left := out.Failed + out.Kept + out.Lost + out.Retagged + out.Moved + plan.Damaged; left > 0 {
		return &app.Partial{Reason: "the changes of " + text.Count(left, "name") + " cannot be taken back in full"}
	}
	if out.PurgedForGood {
		return &app.Partial{Reason: "the versions that are gone for good cannot be brought back"}
	}
	return nil
}

// preview also runs before a real undo, because the job only counts the names that it leaves.
func (u *undoRun) preview(ctx context.Context, plan *query.RestorePlan) error {
	if u.dryRun {
		return listSteps(ctx, u.app, u.client, plan)
	}
	count := u.app.Screen.ShowCount("finding the changes")
	defer count.Done()
	goOn := func() bool {
		count.Set(plan.Restored + plan.Deleted)
		return !plan.IsCompared // UndoPrefix checks the quotas.
	}
	_, err := plan.Run(ctx, u.client, goOn, func(s query.Step) error {
		switch {
		case s.Reason == "":
		case u.app.Screen.JSON:
			return printStep(u.app, s)
		default:
			count.Notef("%s", stepText(s))
		}
		return nil
	})
	return err
}

func (u *undoRun) printResult(out report.Undone, since client.Moment) error {
	screen, when := u.app.Screen, "version "+out.Version
	if !since.Time.IsZero() {
		when = text.Time(since.Time.Local())
	}
	what := fmt.Sprintf("of %s in %s since %s", report.SenderText(out.Who), text.SafeName(out.Bucket+"/"+out.Prefix), when)
	switch {
	case screen.JSON && u.dryRun:
	case screen.JSON:
		return screen.PrintJSONLine(out)
	case u.dryRun:
		screen.Printf("dry run, nothing was changed; the result of undoing the changes %s would be: %s\n", what, out.Summary())
	case out.Undo == "" && (out.Stayed > 0 || !out.IsLossless()):
		screen.Printf("nothing was changed: the remaining changes %s cannot be taken back\n", what)
	case out.Undo == "":
		screen.Printf("nothing was changed: no change %s is left to take back; if you expected one, choose an earlier time\n", what)
	default:
		screen.Printf("undid the changes %s: %s\n", what, out.Summary())
	}
	return nil
}
