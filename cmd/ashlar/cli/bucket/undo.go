package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/spell"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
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
		Long: "undo takes back the uploads, overwrites and deletes of a sender since TIME. Each name ends as anybody\n" +
			"else last left it, or as it was at TIME. The bucket needs versioning or a trash. Revoke a stolen key first.\n\n" +
			"A name that somebody else has changed after the sender stays as it is, and is listed. If something\n" +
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
		return u.suggestSender(ctx, err)
	}
	if note := u.since.DescribeLaterStart(since); note != "" {
		u.app.Screen.Notef("ashlar: %s", note)
	}
	out := report.Undone{UndoJob: plan.Undo, Restored: report.Restored{
		Bucket: plan.Bucket, Prefix: plan.Prefix, Version: since.Version.String(),
		Restored: plan.Restored, Bytes: plan.Bytes, Deleted: plan.Deleted, Unchanged: plan.Unchanged,
	}}
	if !since.Time.IsZero() {
		out.UnixMs = since.Time.UnixMilli()
	}
	if !u.dryRun && plan.Restored+plan.Deleted > 0 {
		if err := u.runJob(ctx, since.Version, &out); err != nil {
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
	if left := out.Failed + out.Kept + out.Lost + out.Retagged; left > 0 {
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

// runJob replaces the counts of the preview in out by those of the job.
func (u *undoRun) runJob(ctx context.Context, since client.Version, out *report.Undone) (err error) {
	if out.Undo, err = query.NameUndo(ctx, u.client, out.Bucket); err != nil {
		return err
	}
	j := cmdutil.CopyJob{App: u.app, Client: u.client, Verb: cmdutil.CopyVerb{Doing: "undoing changes in"}}
	job, err := j.Run(ctx, protocol.JobUndo, u.place, false, func(ctx context.Context) (client.Version, error) {
		id, err := u.client.UndoPrefix(ctx, out.Bucket, out.Prefix, since, client.Undo{Who: u.who, Snapshot: out.Undo})
		if err == nil && !u.app.Screen.JSON {
			u.app.Screen.Notef("ashlar: to take this undo back, run `ashlar snapshot restore %s %s`", text.SafeName(u.place.String()), out.Undo)
		}
		return id, err
	})
	if err != nil {
		return err
	}
	done := job.Copy
	if now := done.Undo; now.Stayed != out.Stayed || now.Lost != out.Lost || now.Retagged != out.Retagged {
		u.app.Screen.Notef("ashlar: names have changed since they were listed; the same command with --dry-run lists them again")
	}
	out.UndoJob, out.LeftOut = *done.Undo, done.LeftOut
	out.Restored.Restored, out.Bytes, out.Deleted, out.Unchanged = job.Objects, job.Bytes, done.Deleted, done.Skipped
	out.Kept = job.Kept
	out.Failed = uint64(j.NoteFailures(client.PrefixJob{Prefix: job.Prefix, Copy: done})) // Its advice about kept names is for copies.
	if job.Kept > 0 {
		u.app.Screen.Notef("ashlar: the sender has changed %s again during the job; take its access away, and repeat the command", text.Count(job.Kept, "name"))
	}
	cmdutil.NoteLeftOut(u.app, carry.Restore, out.LeftOut)
	if job.Objects > 0 {
		u.app.Screen.Warn(query.WarnOfExpiry(ctx, u.client, query.Restored{Bucket: out.Bucket, Prefix: out.Prefix})...)
	}
	if job.State == "done" {
		return nil
	}
	ended := "was canceled"
	if done.Lapsed {
		ended = "has ended early, because the bucket's history no longer reaches back that far"
	}
	return protocol.Errorf(protocol.Canceled, "the job %s %s, with %s; the same command with `--since %s` takes back the rest",
		j.Name, ended, undoneText(*out), u.since.NameExactly(client.Moment{Version: since}))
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
		screen.Printf("dry run, nothing was changed; the result of undoing the changes %s would be: %s\n", what, undoneText(out))
	case out.Undo == "" && (out.Stayed > 0 || !out.IsLossless()):
		screen.Printf("nothing was changed: the remaining changes %s cannot be taken back\n", what)
	case out.Undo == "":
		screen.Printf("nothing was changed: no change %s is left to take back; if you expected one, choose an earlier time\n", what)
	default:
		screen.Printf("undid the changes %s: %s\n", what, undoneText(out))
	}
	return nil
}

func undoneText(u report.Undone) string {
	return fmt.Sprintf("%s restored (%s), %d deleted, %d changed by others since", text.Count(u.Restored.Restored, "object"), text.Size(u.Bytes), u.Deleted, u.Stayed)
}

// suggestSender adds a hint to the error for an unknown sender, if one with a similar name exists.
func (u *undoRun) suggestSender(ctx context.Context, err error) error {
	if protocol.KindOf(err) != protocol.NotFound {
		return err
	}
	known := listSenderNames(ctx, u.client)
	for _, who := range u.who {
		nearest := func(kind string) string { return spell.Nearest(kind+who, known, nil) }
		if slices.Contains(known, who) {
			continue
		}
		if meant := cmp.Or(nearest(""), nearest("user/"), nearest("role/")); meant != "" {
			return app.WithHint(err, "did you mean "+text.QuoteIfNeeded(meant)+"?")
		}
	}
	return err
}

// listSenderNames returns the names that the caller may list. Only the audit log has those of revoked keys.
func listSenderNames(ctx context.Context, c *client.Client) []string {
	names := []string{"lifecycle", "anonymous"}
	for k := range admin.New(c).Keys(ctx) {
		names = append(names, k.GetName(), k.GetId())
	}
	for row := range c.Audit(ctx, client.AuditFilter{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_KEY_REVOKED}, Summaries: true}) {
		names = append(names, row.GetKeyName(), row.GetKey())
	}
	for x := range admin.New(c).Identities(ctx, &pb.IdentityListRequest{AllOwners: true}) {
		if x.GetKind() == identities.User || x.GetKind() == identities.Role {
			names = append(names, identities.KindName(x.GetKind())+"/"+x.GetName())
		}
	}
	return names
}
