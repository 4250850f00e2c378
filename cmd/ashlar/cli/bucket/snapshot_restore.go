package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/prefixjob"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

type restoreFlags struct {
	keepNew, noUndo, noWait, dryRun bool
}

func snapshotRestoreCommand(a *app.App) *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use:   "restore BUCKET[/FOLDER] MOMENT",
		Short: "Restore a bucket or a folder to a snapshot or a point in time",
		Long: "restore brings back the objects that were changed or deleted since MOMENT, and deletes those created\n" +
			"since. It changes only metadata. First it takes a snapshot of the current state; restore that one to\n" +
			"undo it. In a bucket with versioning or object lock, it only adds versions and delete markers.\n\n" +
			"A deleted bucket comes back while its trash covers MOMENT: with its owner, its settings, and the\n" +
			"versions that it had then, with their ids and dates.\n\n" +
			"A restore may exceed a quota. Only an operator's may take the usage above twice the quota.\n" +
			"The cluster does the work as a job (`ashlar job list`), and not all objects change at the same moment.\n" +
			"Objects that are written after the job began stay. Ctrl-C cancels the job, and prints the command\n" +
			"that restores the rest. For one object, use `ashlar cp --at`.\n\n" + cmdutil.MomentHelp + "\n" +
			"restore keeps a moment from the trash as the snapshot at-VERSION, so that it cannot expire during the\n" +
			"job. It deletes that snapshot when all is restored.",
		Example: "  ashlar snapshot restore docs monday --dry-run\n  ashlar snapshot restore docs monday\n  ashlar snapshot restore docs/reports 2h --keep-new",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := location.ParsePrefix(args[0])
			if err != nil {
				return err
			}
			var m cmdutil.Moment
			if err := m.Set(args[1]); err != nil {
				return err
			}
			err = cmdutil.WithClient(cmd, a, func(c *client.Client) error { return f.restore(cmd.Context(), a, c, o, m) })
			if err != nil {
				return err
			}
			return m.CheckComplete()
		},
	}
	cmd.Flags().BoolVar(&f.keepNew, "keep-new", false, "do not delete objects that did not exist at MOMENT")
	cmd.Flags().BoolVar(&f.noUndo, "accept-no-undo", false, "take no snapshot first, so the space of replaced objects is freed")
	cmd.Flags().BoolVar(&f.noWait, "no-wait", false, "only start the job and print its id")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "list what would be restored and deleted, and change nothing")
	return cmd
}

func (f *restoreFlags) restore(ctx context.Context, a *app.App, c *client.Client, o location.Object, m cmdutil.Moment) error {
	at, err := m.ResolveVersion(ctx, a, c, o.Bucket)
	if err != nil {
		return err
	}
	plan := &query.RestorePlan{Bucket: o.Bucket, Prefix: o.Below(), To: m.Found(), KeepsNew: f.keepNew, SkipsUndo: f.noUndo}
	plan.To.Version = at
	if f.dryRun {
		return previewRestore(ctx, a, c, plan)
	}
	goal := cmp.Or(m.Snapshot, "version "+at.String())
	if when := plan.To.Time; !when.IsZero() {
		goal = text.Time(when.Local()) + " (" + text.Age(time.Since(when)) + " ago)"
	}
	j := prefixjob.Job{App: a, Client: c, Kind: protocol.JobRestore, Place: o, NoWait: f.noWait}
	return j.Restore(ctx, m.Moment, plan, func(out report.Restored) error {
		if err := printRestored(a, out, goal); err != nil {
			return err
		}
		if left := out.Failed + out.Kept + noteBucketReturn(a, out); left > 0 {
			return &app.Partial{Failed: int(left), All: int(left + out.Restored + out.Deleted + out.Unchanged)}
		}
		return nil
	})
}

func printRestored(a *app.App, r report.Restored, goal string) error {
	name := text.SafeName(r.Bucket + "/" + r.Prefix)
	if r.Restored+r.Deleted+r.Noncurrent+r.Kept+r.Failed == 0 && r.BucketReturn == nil {
		return a.Screen.PrintLine(r, "nothing was changed: %s needs no restore to %s, with %s unchanged; if you expected changes, choose an earlier moment",
			name, goal, text.Count(r.Unchanged, "object"))
	}
	return a.Screen.PrintLine(r, "restored %s to %s: %s", name, goal, r.Summary())
}

// noteBucketReturn prints the result of restoring a deleted bucket, and returns how many things are missing.
func noteBucketReturn(a *app.App, r report.Restored) (missing uint64) {
	back := r.BucketReturn
	if back == nil {
		return 0
	}
	if !a.Screen.JSON {
		a.Screen.Printf("the deleted bucket is back with the settings of its deletion, %s and %s\n",
			text.Count(back.NoncurrentVersions, "noncurrent version"), text.Count(back.DeleteMarkers, "delete marker"))
		a.Screen.Notef("ashlar: what was removed before or with the bucket does not come back: snapshots, legal holds, unfinished uploads, and the events and readers of its feed")
	}
	for _, text := range back.Missing {
		a.Screen.Notef("ashlar: %s: %s", r.Bucket, text)
	}
	return uint64(len(back.Missing))
}

// previewRestore lists what a restore would do now, and fails as that restore would.
func previewRestore(ctx context.Context, a *app.App, c *client.Client, plan *query.RestorePlan) error {
	if err := listSteps(ctx, a, c, plan); err != nil {
		return err
	}
	if !a.Screen.JSON {
		noteRecentWrites(a, plan.Recent)
		a.Screen.Printf("dry run, nothing was changed; the result would be: %s\n", plan.Describe().Summary())
	}
	if err := explainRefusal(a, plan.Refusal); err != nil || plan.Damaged == 0 {
		return err
	}
	return &app.Partial{Reason: "the old tags and ACLs of " + text.Count(plan.Damaged, "object") + " are not kept"}
}

// listSteps runs a plan to its end, and prints its steps and its warnings.
func listSteps(ctx context.Context, a *app.App, c *client.Client, plan *query.RestorePlan) error {
	count := &terminal.Count{}
	showCount := func() bool {
		doing, objects := plan.Progress()
		count = a.Screen.ShowCount(doing)
		count.Set(objects)
		return true
	}
	_, err := plan.Run(ctx, c, showCount, func(s query.Step) error {
		count.Done()
		return printStep(a, s)
	})
	count.Done()
	a.Screen.Warn(plan.Warnings...)
	return err
}

func printStep(a *app.App, s query.Step) error {
	step := report.RestoreStep{Action: string(s.Action), Name: s.Object.Name, Size: s.Object.Size, Reason: s.Reason, VersionID: s.Object.VersionID}
	return a.Screen.PrintLine(step, "%s", stepText(s))
}

func stepText(s query.Step) string {
	line := fmt.Sprintf("%-7s  %s", s.Action, text.SafeName(s.Object.Name))
	if id := s.Object.VersionID; id != "" {
		line += "  (tags and ACL of the noncurrent version " + text.SafeName(id) + ")"
	}
	if s.Reason != "" {
		line += "  (" + s.Reason + ")"
	}
	return line
}

// explainRefusal returns the error of a dry run whose job would not start.
func explainRefusal(a *app.App, refusal error) error {
	if errors.Is(refusal, client.ErrUnauthorized) { // A key that may only read can prepare a restore for someone else.
		a.Screen.Warn("this key may not run the restore: " + protocol.AsError(refusal).Detail)
		return nil
	}
	return refusal
}

func noteRecentWrites(a *app.App, recent query.RecentWrites) {
	if recent.Count == 0 {
		return
	}
	a.Screen.Notef("ashlar: the restore keeps %s from the hour before that time; to undo one of these too, give its time instead:",
		text.Count(recent.Count, "object"))
	for _, o := range recent.Samples() {
		a.Screen.Notef("  %s  %s", text.Time(o.Modified.Local()), text.SafeName(o.Name))
	}
}
