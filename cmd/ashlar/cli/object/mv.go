package object

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/copy/prefixjob"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// withinFlags are the flags of copies and moves between two places of the cluster.
type withinFlags struct {
	// path is carry.Copy or carry.Move.
	path              *carry.Path
	recursive, noWait bool
	versionID         string
	at                cmdutil.Moment
}

// MvCommand returns `ashlar mv`.
func MvCommand(a *app.App) *cobra.Command {
	f := withinFlags{path: carry.Move}
	cmd := &cobra.Command{
		Use:   "mv [-r] FROM TO",
		Short: "Rename or move objects",
		Long: "mv gives an object another name, or moves it to another bucket. With -r it moves every object whose\n" +
			"name begins with FROM/. No bytes are copied, so this is fast for large objects too.\n\n" +
			"Each rename is atomic: readers find the object under its old or its new name. An object that has the new name\n" +
			"already is replaced.\n\n" +
			"With -r, the cluster does the work as a job (`ashlar job list`), and not all objects move at the same\n" +
			"moment. Objects that are written after the job began are neither moved nor replaced. Ctrl-C cancels\n" +
			"the job; run mv again to move the rest. TO may be above FROM, but no new name may begin with FROM/.",
		Example: "  ashlar mv docs/notes.txt docs/old/notes.txt\n  ashlar mv -r src/go archive/go",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, arg := range args {
				if location.IsLocal(arg) {
					return protocol.Errorf(protocol.InvalidArgument,
						"%s is a file on this machine; mv renames objects in the cluster, and `ashlar cp` copies files", protocol.Quote(arg))
				}
			}
			if err := guardGatewayBucket(args[0]); err != nil {
				return err
			}
			if !f.recursive {
				if err := config.RefuseSwitch(cmd, "no-wait", "needs -r: only the work on a prefix is a job"); err != nil {
					return err
				}
			}
			return f.run(cmd.Context(), a, args[0], args[1])
		},
	}
	cmd.Flags().BoolVarP(&f.recursive, "recursive", "r", false, "move all names below the prefix")
	cmd.Flags().BoolVar(&f.noWait, "no-wait", false, "with -r, only start the job and print its id")
	return cmd
}

// run copies or moves one object, or all below a prefix.
func (f *withinFlags) run(ctx context.Context, a *app.App, from, to string) error {
	source, err := parsePlace(from, f.recursive)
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
	if f.recursive {
		j := prefixjob.Job{App: a, Client: c, Kind: protocol.CopyJobKind(f.path == carry.Move), Place: source, NoWait: f.noWait}
		return runCopyJob(ctx, &j, target, at)
	}
	if target.Key == "" || strings.HasSuffix(target.Key, "/") {
		// Append the last component of the source key, including the trailing "/" of a folder marker.
		target.Key += source.Key[strings.LastIndexByte(strings.TrimSuffix(source.Key, "/"), '/')+1:]
	}
	o, leftOut, err := transfer.CopyObject(ctx, c, f.path, client.Source{
		Bucket: source.Bucket, Name: source.Key, VersionID: f.versionID, At: at,
	}, target.Bucket, target.Key)
	if err != nil {
		return f.at.ExplainMissing(ctx, c, source, err)
	}
	transfer.NoteLeftOut(a, f.path, carry.Count(client.LeftOut{}, leftOut))
	if !at.IsZero() || f.versionID != "" {
		warnOfExpiry(ctx, a, c, query.Restored{Bucket: target.Bucket, Prefix: target.Key, IsObject: true})
	}
	return printPut(a, o)
}

// warnOfExpiry names the lifecycle rules that select a copy of an earlier state. One of them may be why it was needed.
func warnOfExpiry(ctx context.Context, a *app.App, c *client.Client, copied query.Restored) {
	// A key that may copy need not be allowed to read the rules, and a dry run creates no bucket.
	if warnings, err := query.ListExpiry(ctx, c, copied); err == nil {
		a.Screen.Warn(warnings...)
	}
}

// runCopyJob prints the summary of a job. If some objects failed or were not copied, it returns app.Partial, so that
// a script does not go on to delete the originals.
func runCopyJob(ctx context.Context, j *prefixjob.Job, target location.Object, at client.Version) error {
	if !at.IsZero() {
		warnOfExpiry(ctx, j.App, j.Client, query.Restored{Bucket: target.Bucket, Prefix: target.Below()})
	}
	s, err := j.Copy(ctx, target, at)
	if s == nil {
		return err
	}
	where := text.SafeName(location.Scheme + target.String())
	if err := j.App.Screen.PrintLine(s, "%s in %.1f s to %s%s", s.AmountText(), s.Seconds, where, s.SkippedText()); err != nil {
		return err
	}
	if s.Failed+s.Kept > 0 {
		return &app.Partial{Failed: int(s.Failed + s.Kept), All: int(s.Failed + s.Files + s.Skipped + s.Kept)}
	}
	return nil
}
