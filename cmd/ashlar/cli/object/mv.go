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
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/protocol"
)

// withinFlags are the flags of copies and moves between two places of the cluster.
type withinFlags struct {
	recursive, moves, noWait bool
	versionID                string
	at                       cmdutil.Moment
}

// MvCommand returns `ashlar mv`.
func MvCommand(a *app.App) *cobra.Command {
	f := withinFlags{moves: true}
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
	if f.recursive {
		return f.runJob(ctx, a, from, to)
	}
	source, err := location.ParseObject(from)
	if err != nil {
		return err
	}
	target, err := location.ParsePrefix(to)
	if err != nil {
		return err
	}
	if target.Key == "" || strings.HasSuffix(target.Key, "/") {
		// Append the last component of the source key, including the trailing "/" of a folder marker.
		target.Key += source.Key[strings.LastIndexByte(strings.TrimSuffix(source.Key, "/"), '/')+1:]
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
	path := cmdutil.PathOfCopy(f.moves)
	o, leftOut, err := transfer.CopyObject(ctx, c, path, client.Source{
		Bucket: source.Bucket, Name: source.Key, VersionID: f.versionID, At: at,
	}, target.Bucket, target.Key)
	if err != nil {
		return f.at.ExplainMissing(ctx, c, source, err)
	}
	cmdutil.NoteLeftOut(a, path, carry.Count(client.LeftOut{}, leftOut))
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
