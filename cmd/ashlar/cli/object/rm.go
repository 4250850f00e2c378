package object

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

type rmFlags struct {
	recursive   bool
	noWait      bool
	ifVersion   string
	versionID   string
	allVersions bool
	bypass      bool
	force       bool
	choice      cmdutil.FilterFlags
}

// RmCommand returns `ashlar rm`.
func RmCommand(a *app.App) *cobra.Command {
	var f rmFlags
	cmd := &cobra.Command{
		Use:   "rm BUCKET/KEY...",
		Short: "Delete objects",
		Long: "rm deletes objects. With -r it deletes every object whose name begins with BUCKET/PREFIX/ and that\n" +
			"was written before the command began. The cluster does this in the background. rm waits until it\n" +
			"is done, unless you use --no-wait. If you stop rm, the cluster continues to delete.\n\n" +
			"The disk space is freed later, when no object refers to the blocks any more (`ashlar gc status`).\n" +
			"If the bucket has a trash (`ashlar bucket set`), deleted objects go there first, and rm prints how\n" +
			"long they are kept.\n\n" +
			"In a bucket with versioning, a deleted object stays as a noncurrent version behind a delete marker.\n" +
			"--version-id deletes one version or marker; if it was the newest, the one before takes its place.\n" +
			"--all-versions deletes all of them, also with -r; locked versions stay behind a delete marker. With\n" +
			"--all-versions or a filter, the deletion does not run in the background, so it stops when you stop rm.\n\n" + cmdutil.FilterHelp,
		Example: "  ashlar rm docs/notes.txt\n  ashlar rm -r src/go\n  ashlar rm -r src/go --no-wait\n  ashlar rm docs/notes.txt --version-id v1.204",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.ifVersion != "" && (f.recursive || len(args) > 1) {
				return protocol.Errorf(protocol.InvalidArgument, "--if-version works with one name only; name one object, without -r")
			}
			if f.versionID != "" && (f.recursive || len(args) > 1) {
				return protocol.Errorf(protocol.InvalidArgument, "--version-id works with one name only; name one object, without -r")
			}
			if !f.recursive {
				if err := config.RefuseSwitch(cmd, "no-wait", "works only with -r"); err != nil {
					return err
				}
			}
			if err := f.choice.Check(cmd, f.recursive); err != nil {
				return err
			}
			c, err := a.OpenClient(cmd.Context())
			if err != nil {
				return err
			}
			defer c.Close()
			return f.remove(cmd.Context(), a, c, args)
		},
	}
	cmd.Flags().BoolVarP(&f.recursive, "recursive", "r", false, "delete all names below the prefix")
	cmd.Flags().BoolVar(&f.noWait, "no-wait", false, "with -r: do not wait, and print the name of the job")
	cmd.Flags().StringVar(&f.ifVersion, "if-version", "", "only if the object still has this `version`")
	cmdutil.BindVersionID(cmd, &f.versionID, "delete")
	cmd.Flags().BoolVar(&f.allVersions, "all-versions", false, "delete all versions and delete markers")
	cmd.Flags().BoolVar(&f.bypass, "bypass-governance", false, "also delete versions with a retention in governance mode")
	cmd.Flags().BoolVar(&f.force, "force", false, "also delete in "+protocol.GatewayBucket+", the bucket of the S3 gateways")
	f.choice.Bind(cmd, "with -r: ")
	for _, other := range []string{"version-id", "if-version", "no-wait"} {
		cmd.MarkFlagsMutuallyExclusive("all-versions", other)
	}
	return cmd
}

// removal is the JSON output of `ashlar rm`.
type removal struct {
	Deleted int `json:"deleted"`
	Failed  int `json:"failed"`
	// Markers counts the delete markers that --all-versions has deleted.
	Markers int `json:"delete_markers,omitempty"`
	// InTrash counts the deleted objects that are in a trash now. TrashUntil is when the
	// first of them will be deleted permanently.
	InTrash    int       `json:"in_trash,omitempty"`
	TrashUntil time.Time `json:"trash_until,omitzero"`
	DryRun     bool      `json:"dry_run,omitempty"`
	// noun is the word for the deleted items in the printed summary.
	noun string
}

// add counts n objects that were deleted together. due is zero if they are not in a
// trash.
func (r *removal) add(n int, due time.Time) {
	r.Deleted += n
	if n == 0 || due.IsZero() {
		return
	}
	r.InTrash += n
	if r.TrashUntil.IsZero() || due.Before(r.TrashUntil) {
		r.TrashUntil = due
	}
}

func (r *removal) print(a *app.App) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSONLine(r)
	}
	what := text.Count(uint64(r.Deleted), r.noun)
	if r.Markers > 0 {
		what += " and " + text.Count(uint64(r.Markers), "delete marker")
	}
	if r.DryRun {
		a.Screen.Printf("dry run: would delete %s\n", what)
		return nil
	}
	a.Screen.Printf("deleted %s\n", what)
	if r.InTrash > 0 {
		which := ""
		if r.InTrash < r.Deleted {
			which = strconv.Itoa(r.InTrash) + " of them "
		}
		a.Screen.Printf("%sin the trash until %s; `ashlar undelete` brings back what is there\n", which, text.Time(r.TrashUntil.Local()))
	}
	return nil
}

func (f *rmFlags) remove(ctx context.Context, a *app.App, c *client.Client, args []string) error {
	done := removal{noun: "object", DryRun: f.choice.DryRun}
	if f.allVersions || f.versionID != "" {
		done.noun = "version"
	}
	var last error
	for _, arg := range args {
		if err := f.removeOne(ctx, a, c, arg, &done); err != nil {
			done.Failed, last = done.Failed+1, err
			if len(args) > 1 {
				a.Screen.Notef("ashlar: %s: %s", arg, err)
			}
		}
	}
	if done.Deleted+done.Markers > 0 || done.Failed == 0 && !f.noWait || a.Screen.JSON && len(args) > 1 {
		if err := done.print(a); err != nil {
			return err
		}
	}
	if done.Failed > 0 && len(args) > 1 {
		return &app.Partial{Failed: done.Failed, All: len(args)}
	}
	return last
}

func (f *rmFlags) removeOne(ctx context.Context, a *app.App, c *client.Client, arg string, done *removal) error {
	if err := guardGatewayBucket(arg); err != nil && !f.force {
		return err
	}
	if f.recursive {
		o, err := location.ParsePrefix(arg)
		if err != nil {
			return err
		}
		switch {
		case f.allVersions:
			return f.removeChosenVersions(ctx, a, c, o, done)
		case f.choice.IsUsed():
			return f.removeChosen(ctx, a, c, o, done)
		}
		return f.removeBelow(ctx, a, c, o, done)
	}
	o, err := location.ParseObject(arg)
	if err != nil {
		return err
	}
	if f.allVersions {
		return removeVersions(ctx, c, o, query.Versions(ctx, c, o.Bucket, o.Key, client.AcceptIncomplete()), done, bypassOptions(f.bypass)...)
	}
	var due time.Time
	opts := append(bypassOptions(f.bypass), client.WithTrashDue(&due), client.WithVersionID(f.versionID))
	if f.ifVersion != "" {
		v, err := protocol.ParseVersion(f.ifVersion)
		if err != nil {
			return err
		}
		opts = append(opts, client.IfVersion(v))
	}
	if err := c.Delete(ctx, o.Bucket, o.Key, opts...); err != nil {
		return cmdutil.ExplainMissing(ctx, c, o, err)
	}
	done.add(1, due)
	return nil
}

// guardGatewayBucket refuses a delete at place (BUCKET/PREFIX) if the bucket is the one where S3 gateways keep their
// internal state.
func guardGatewayBucket(place string) error {
	if o, _ := location.ParsePrefix(place); o.Bucket == protocol.GatewayBucket {
		return protocol.Errorf(protocol.InvalidArgument,
			"bucket %s holds the unfinished uploads and tables of parts of all buckets, which would be lost; "+
				"abort an upload with an S3 client, or delete a damaged record with `ashlar rm --force`", o.Bucket)
	}
	return nil
}

// removeBelow starts a job that deletes all objects below a prefix, and waits for its end
// unless --no-wait is set. If the command is stopped meanwhile, the job continues.
func (f *rmFlags) removeBelow(ctx context.Context, a *app.App, c *client.Client, o location.Object, done *removal) error {
	prefix := o.Below()
	id, err := c.DeletePrefix(ctx, o.Bucket, prefix)
	switch {
	case errors.Is(err, client.ErrNotFound):
		return protocol.Errorf(protocol.NotFound, "no object begins with %s; `ashlar ls` lists the buckets, and `ashlar ls BUCKET/` what is in one",
			text.SafeName(o.Bucket+"/"+prefix))
	case err != nil:
		return err
	case f.noWait:
		return cmdutil.PrintBackgroundJob(a, "deleting "+text.SafeName(o.Bucket+"/"+prefix), jobName(id))
	}
	count := a.Screen.ShowCount("deleting " + text.SafeName(o.Bucket+"/"+prefix))
	defer count.Done()
	job, err := c.WaitPrefix(ctx, id, func(j client.PrefixJob) { count.Set(j.Objects) })
	switch {
	case errors.Is(err, client.ErrCanceled):
		count.Done()
		a.Screen.Notef("ashlar: the job %s continues to delete in the background", jobName(id))
	case err == nil && job.State != "done":
		err = protocol.Errorf(protocol.Canceled, "the job %s was canceled after it had deleted %s; run the same command again to delete the rest",
			jobName(id), text.Count(uint64(job.Objects), "object"))
	}
	done.add(int(job.Objects), keptUntil(ctx, c, o.Bucket, job))
	return err
}

// keptUntil returns the earliest time at which an object of this delete leaves the trash.
// It returns zero if the bucket has no trash, or if objects may have stayed as versions.
func keptUntil(ctx context.Context, c *client.Client, bucket string, job client.PrefixJob) (due time.Time) {
	settings, err := c.Bucket(ctx, bucket)
	if err != nil || settings.TrashKeep == 0 || settings.Versioning != client.VersioningOff || job.Objects == 0 {
		return due
	}
	return time.UnixMilli(job.StartedUnixMs).Add(settings.TrashKeep)
}

// jobName returns the name of the job in `ashlar job list`.
func jobName(id client.Version) string { return protocol.PrefixJobID(protocol.JobDelete, id) }
