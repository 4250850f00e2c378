package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/place"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/report"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/terminal"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/transfer"
	"github.com/ashlar/ashlar/protocol"
)

// withinFlags are the flags of copies and moves between two places of the cluster.
type withinFlags struct {
	recursive, moves bool
	parallel         int
}

func mvCommand(a *app.App) *cobra.Command {
	f := withinFlags{moves: true}
	cmd := &cobra.Command{
		Use:   "mv [-r] FROM TO",
		Short: "Give objects other names",
		Long: "mv gives an object another name, or moves it to another bucket. With -r it moves every object whose\n" +
			"name begins with FROM/. No bytes are copied, so this is fast for large objects too.\n\n" +
			"Readers see each object under its old or its new name at any time. With -r, not all objects move at\n" +
			"the same moment: if you stop mv, run it again to move the others. An object that has the new name\n" +
			"already is replaced. TO may be above FROM, but no new name may begin with FROM/.",
		Example: "  ashlar mv docs/notes.txt docs/old/notes.txt\n  ashlar mv -r src/go archive/go",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, arg := range args {
				if place.IsLocal(arg) {
					return protocol.Errorf(protocol.InvalidArgument, "%s is a file on this machine; mv renames objects in the cluster, and `ashlar cp` copies files", protocol.Quote(arg))
				}
			}
			return f.run(cmd.Context(), a, args[0], args[1])
		},
	}
	cmd.Flags().BoolVarP(&f.recursive, "recursive", "r", false, "move all names below the prefix")
	cmd.Flags().IntVar(&f.parallel, "parallel", transfer.DefaultParallelWithin, "move this many objects at once")
	return cmd
}

// run copies or moves one object, or all below a prefix.
func (f *withinFlags) run(ctx context.Context, a *app.App, from, to string) error {
	if f.recursive {
		return f.runTree(ctx, a, from, to)
	}
	source, err := place.ParseObject(from)
	if err != nil {
		return err
	}
	target, err := place.ParsePrefix(to)
	if err != nil {
		return err
	}
	if target.Key == "" || strings.HasSuffix(target.Key, "/") {
		// The last part of the name stays as it is, with the "/" at the end of a folder mark.
		target.Key += source.Key[strings.LastIndexByte(strings.TrimSuffix(source.Key, "/"), '/')+1:]
	}
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	do := c.Copy
	if f.moves {
		do = c.Move
	}
	o, err := do(ctx, client.Source{Bucket: source.Bucket, Name: source.Key}, target.Bucket, target.Key)
	if err != nil {
		return explainMissing(ctx, c, source, err)
	}
	return printPut(a, o)
}

func (f *withinFlags) runTree(ctx context.Context, a *app.App, from, to string) error {
	source, err := place.ParsePrefix(from)
	if err != nil {
		return err
	}
	target, err := place.ParsePrefix(to)
	if err != nil {
		return err
	}
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	p := a.Screen.ShowProgress(source.String(), 0)
	s, err := transfer.Within(ctx, transfer.Config{
		Client: c, Parallel: f.parallel, Progress: p,
		Failed: func(name string, err error) { p.Notef(a.Screen, "ashlar: %s: %s", terminal.SafeName(name), err) },
		Note:   func(name, what string) { p.Notef(a.Screen, "ashlar: %s: %s", terminal.SafeName(name), what) },
	}, transfer.Below{Bucket: source.Bucket, Prefix: source.Key}, transfer.Below{Bucket: target.Bucket, Prefix: target.Key}, f.moves)
	p.Done()
	if err != nil && app.ExitCode(err) != app.ExitPartial {
		f.noteEarlyEnd(a, s)
		return err
	}
	if a.Screen.JSON {
		if printed := a.Screen.PrintJSONLine(s); printed != nil {
			return printed
		}
		return err
	}
	a.Screen.Printf("%s, %s in %.1f s to %s%s\n", report.CountText(uint64(s.Files), "object"), terminal.FormatBytes(uint64(s.Bytes)), s.Seconds, terminal.SafeName(place.Scheme+target.String()), skippedText(s))
	return err
}

// noteEarlyEnd says how far an interrupted run got. Requests that had no answer yet may have succeeded too.
func (f *withinFlags) noteEarlyEnd(a *app.App, s transfer.Summary) {
	if s.Files+s.Skipped == 0 {
		return
	}
	did, does := "copied", "copies"
	if f.moves {
		did, does = "moved", "moves"
	}
	a.Screen.Notef("ashlar: %s at least %s (%s) before the end%s; the same command again %s the rest",
		did, report.CountText(uint64(s.Files), "object"), terminal.FormatBytes(uint64(s.Bytes)), skippedText(s), does)
}
