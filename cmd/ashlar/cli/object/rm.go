package object

import (
	"context"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/copy/prefixjob"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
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
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return f.remove(cmd.Context(), a, c, args) })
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

func (f *rmFlags) print(a *app.App, r transfer.Removal) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSONLine(r)
	}
	noun := "object"
	if f.allVersions || f.versionID != "" {
		noun = "version"
	}
	what := text.Count(uint64(r.Deleted), noun)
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
	done := transfer.Removal{DryRun: f.choice.DryRun}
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
		if err := f.print(a, done); err != nil {
			return err
		}
	}
	if done.Failed > 0 && len(args) > 1 {
		return &app.Partial{Failed: done.Failed, All: len(args)}
	}
	return last
}

func (f *rmFlags) removeOne(ctx context.Context, a *app.App, c *client.Client, arg string, done *transfer.Removal) error {
	if err := guardGatewayBucket(arg); err != nil && !f.force {
		return err
	}
	o, err := parsePlace(arg, f.recursive)
	if err != nil {
		return err
	}
	versions := transfer.VersionRemover{
		Client: c, Place: o, Filter: f.choice.Filter, BypassGovernance: f.bypass, Done: done,
		Planned: func(e client.VersionEntry) { printPlannedVersion(a, o.Bucket, e) },
		Stays:   func(err error) { a.Screen.Notef("ashlar: would stay: %s", protocol.AsError(err).Detail) },
	}
	switch {
	case f.recursive && f.allVersions:
		return versions.RemoveBelow(ctx)
	case f.recursive && f.choice.IsUsed():
		return f.removeChosen(ctx, a, c, o, done)
	case f.recursive:
		j := prefixjob.Job{App: a, Client: c, Kind: protocol.JobDelete, Place: o, NoWait: f.noWait}
		return j.Delete(ctx, done)
	case f.allVersions:
		return versions.RemoveObject(ctx)
	}
	var due time.Time
	opts := append(bypassOptions(f.bypass), client.WithTrashDue(&due), client.WithVersionID(f.versionID))
	if opts, err = cmdutil.AddVersion(opts, f.ifVersion, client.IfVersion); err != nil {
		return err
	}
	if err := c.Delete(ctx, o.Bucket, o.Key, opts...); err != nil {
		return transfer.ExplainMissing(ctx, c, o, err)
	}
	done.Add(1, due)
	return nil
}

func parsePlace(arg string, isRecursive bool) (location.Object, error) {
	if isRecursive {
		return location.ParsePrefix(arg)
	}
	return location.ParseObject(arg)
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

// removeChosen deletes the objects below o that the filters include, or prints them in a dry run.
func (f *rmFlags) removeChosen(ctx context.Context, a *app.App, c *client.Client, o location.Object, done *transfer.Removal) error {
	cfg := f.choice.Configure(a, "rm "+o.String())
	defer cfg.Progress.Done()
	cfg.Client = c
	cfg.Planned = func(s transfer.Step) {
		s.Name = o.Bucket + "/" + o.Below() + s.Name
		cmdutil.PrintStep(a, s)
	}
	s, err := transfer.Remove(ctx, cfg, o)
	done.Add(int(s.Deleted), s.TrashUntil)
	return err
}

func printPlannedVersion(a *app.App, bucket string, e client.VersionEntry) {
	step := struct {
		transfer.Step
		VersionID string `json:"version_id"`
	}{transfer.Step{Action: "delete", Name: bucket + "/" + e.Name}, e.VersionID}
	_ = a.Screen.PrintLine(step, "would delete %s%s", text.SafeName(step.Name), report.IDText(e.VersionID))
}
