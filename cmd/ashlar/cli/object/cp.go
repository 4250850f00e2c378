package object

import (
	"cmp"
	"context"
	"fmt"
	"os"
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
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

type cpFlags struct {
	recursive, noWait bool
	versionID         string
	treeFlags
}

// treeFlags are the flags of all commands that copy a folder.
type treeFlags struct {
	parallel int
	checksum bool
	choice   cmdutil.FilterFlags
	// at is the point in time to copy from. Only `ashlar cp` sets it.
	at             cmdutil.Moment
	bytesPerSecond int64
	// Only sync sets these.
	sync, deletes, force bool
}

func (f *treeFlags) bind(cmd *cobra.Command, which string) {
	cmd.Flags().IntVar(&f.parallel, "parallel", transfer.DefaultParallel, "copy this many files at once"+which)
	cmd.Flags().BoolVar(&f.checksum, "checksum", false, "skip files with the same bytes, not those with the same size and time"+which)
}

// CpCommand returns `ashlar cp`.
func CpCommand(a *app.App) *cobra.Command {
	var f cpFlags
	cmd := &cobra.Command{
		Use:   "cp [-r] FROM TO",
		Short: "Copy files or folders to, from or within the cluster",
		Long: "cp copies a file from this machine to the cluster, or from the cluster to this machine. With -r it\n" +
			"copies a folder with everything below it. It keeps empty folders, permission bits, times of files\n" +
			"and symbolic links: `diff -r` finds no difference between a folder and its copy. A file does not keep\n" +
			"the content type, metadata, tags, ACL or lock of an object, and cp says what it leaves out.\n\n" +
			"With -r, cp skips files that exist in TO already with the same size, time and mode. --checksum\n" +
			"compares the bytes instead of the times.\n\n" +
			"A name that begins with \"/\", \"./\" or \"../\" is a local file. A name that begins with \"ashlar://\" is\n" +
			"in the cluster. If neither FROM nor TO begins like this, cp checks which files and objects exist.\n" +
			"If it still cannot decide, it copies nothing and asks you to add \"./\" or \"ashlar://\".\n\n" +
			"If both begin with \"ashlar://\", cp copies within the cluster, without moving any bytes. With -r it copies\n" +
			"every object whose name begins with FROM/, and skips those that TO has already. The cluster does this\n" +
			"as a job (`ashlar job list`), which replaces nothing that is written after it began. Ctrl-C cancels\n" +
			"the job; the same command then copies the rest. With a filter or --dry-run, there is no job.\n\n" +
			"--at copies from an earlier point in time. FROM and TO may then be the same name.\n" + cmdutil.MomentHelp + "\n\n" + cmdutil.FilterHelp,
		Example: "  ashlar cp -r \"$(go env GOROOT)\" src/go\n  ashlar cp -r src/go ./back\n  ashlar cp -r ashlar://src/go ashlar://archive/go",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.choice.Check(cmd, f.recursive); err != nil {
				return err
			}
			way, err := location.FindWay(args[0], args[1], f.recursive, func(o location.Object) (exists bool, err error) {
				err = cmdutil.WithClient(cmd, a, func(c *client.Client) error {
					exists, err = transfer.Exists(cmd.Context(), c, o)
					return err
				})
				return exists, err
			})
			if err != nil {
				return err
			}
			if way != location.Within || !f.recursive {
				if err := config.RefuseSwitch(cmd, "no-wait", "needs -r and a copy within the cluster"); err != nil {
					return err
				}
			}
			if f.versionID != "" && (f.recursive || way == location.Up) {
				return protocol.Errorf(protocol.InvalidArgument,
					"--version-id works only if FROM is one object in the cluster; leave out -r, and begin FROM with ashlar://")
			}
			if f.at.IsPast() && way == location.Up {
				return protocol.Errorf(protocol.InvalidArgument, "--at works only if FROM is in the cluster; begin FROM with %s", location.Scheme)
			}
			switch way {
			case location.Up:
				return f.copyIn(cmd, a, args[0], args[1])
			case location.Within:
				if err := config.RefuseSwitch(cmd, "checksum", "is for copies from or to this machine"); err != nil {
					return err
				}
				if f.recursive && f.choice.IsUsed() {
					return f.copyWithin(cmd.Context(), a, args[0], args[1])
				}
				within := withinFlags{path: carry.Copy, recursive: f.recursive, noWait: f.noWait, versionID: f.versionID, at: f.at}
				return within.run(cmd.Context(), a, args[0], args[1])
			}
			return f.copyOut(cmd.Context(), a, args[0], args[1])
		},
	}
	cmd.Flags().BoolVarP(&f.recursive, "recursive", "r", false, "copy folders with everything below them")
	cmd.Flags().BoolVar(&f.noWait, "no-wait", false, "with -r within the cluster, only start the job and print its id")
	cmdutil.BindVersionID(cmd, &f.versionID, "copy")
	f.at.Bind(cmd, "copy FROM", "version-id")
	f.bind(cmd, " (from or to this machine)")
	f.choice.Bind(cmd, "with -r: ")
	cmdutil.BindRetry(cmd, a)
	cmdutil.BindBandwidth(cmd, a, &f.bytesPerSecond)
	return cmd
}

func (f *cpFlags) copyIn(cmd *cobra.Command, a *app.App, from, to string) error {
	ctx := cmd.Context()
	info, err := os.Stat(from)
	if err == nil && info.IsDir() {
		if !f.recursive {
			return protocol.Errorf(protocol.InvalidArgument, "%s is a folder; copy it with -r", from)
		}
		return f.upload(ctx, a, from, to, "", nil)
	}
	if refused := f.choice.Check(cmd, false); refused != nil {
		return cmp.Or(err, refused)
	}
	return (&putFlags{treeFlags: f.treeFlags}).put(ctx, a, from, to)
}

func (f *cpFlags) copyOut(ctx context.Context, a *app.App, from, to string) error {
	if !f.recursive {
		o, err := location.ParseObject(from)
		if err != nil {
			return err
		}
		return (&getFlags{versionID: f.versionID, at: f.at, isCopy: true, bytesPerSecond: f.bytesPerSecond}).get(ctx, a, o, to)
	}
	return f.download(ctx, a, from, to)
}

// copyWithin copies a prefix within the cluster object by object, instead of starting a server-side job.
func (f *treeFlags) copyWithin(ctx context.Context, a *app.App, from, to string) error {
	source, err := location.ParsePrefix(from)
	if err != nil {
		return err
	}
	target, err := location.ParsePrefix(to)
	if err != nil {
		return err
	}
	return f.copyTree(ctx, a, "copy "+source.String(), "to "+location.Scheme+target.String(), func(cfg transfer.Config) (_ transfer.Summary, err error) {
		if cfg.At, err = f.at.ResolveVersion(ctx, a, cfg.Client, source.Bucket); err != nil {
			return transfer.Summary{}, err
		}
		cmdutil.NoteNewBucket(ctx, a, cfg.Client, target.Bucket)
		if !cfg.At.IsZero() {
			warnOfExpiry(ctx, a, cfg.Client, query.Restored{Bucket: target.Bucket, Prefix: target.Below()})
		}
		return transfer.Copy(ctx, cfg, source, target)
	})
}

func (f *treeFlags) download(ctx context.Context, a *app.App, from, to string) error {
	o, err := location.ParsePrefix(from)
	if err != nil {
		return err
	}
	return f.copyTree(ctx, a, "get "+o.String(), "to "+to, func(cfg transfer.Config) (_ transfer.Summary, err error) {
		if cfg.At, err = f.at.ResolveVersion(ctx, a, cfg.Client, o.Bucket); err != nil {
			return transfer.Summary{}, err
		}
		return transfer.Download(ctx, cfg, o, to)
	})
}

// upload copies a folder into the cluster. The metadata and options apply to each of its
// files.
func (f *treeFlags) upload(
	ctx context.Context, a *app.App, from, to, contentType string, metadata map[string]string, opts ...client.Option,
) error {
	o, err := location.ParsePrefix(to)
	if err != nil {
		return err
	}
	return f.copyTree(ctx, a, "put "+o.String(), "to "+location.Scheme+o.String(), func(cfg transfer.Config) (transfer.Summary, error) {
		cfg.ContentType, cfg.Metadata, cfg.Options = contentType, metadata, opts
		cmdutil.NoteNewBucket(ctx, a, cfg.Client, o.Bucket)
		return transfer.Upload(ctx, cfg, from, location.Object{Bucket: o.Bucket, Key: strings.TrimSuffix(o.Key, "/")})
	})
}

// copyTree copies a folder and prints a summary; where is the destination in that
// summary.
func (f *treeFlags) copyTree(
	ctx context.Context, a *app.App, label, where string, move func(transfer.Config) (transfer.Summary, error),
) error {
	cmdutil.UseAllDisks(a)
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	cfg := f.choice.Configure(a, label)
	cfg.Client, cfg.Parallel, cfg.Checksum = c, f.parallel, f.checksum
	cfg.Sync, cfg.Delete, cfg.Force, cfg.BytesPerSecond = f.sync, f.deletes, f.force, f.bytesPerSecond
	summary, err := move(cfg)
	cfg.Progress.Done()
	path, note := carry.Copy, transfer.NoteLeftOut
	if summary.Direction == "download" {
		path = carry.Download
	}
	if summary.DryRun {
		note = transfer.PreviewLeftOut
	}
	note(a, path, summary.LeftOut)
	if err != nil && app.ExitCode(err) != app.ExitPartial {
		if done := summary.Files + summary.Links + summary.Folders; done > 0 && !summary.DryRun {
			a.Screen.Notef("ashlar: copied %s before stopping; run the same command again to copy the rest", text.Count(uint64(done), "file"))
		}
		if summary.Deleted > 0 && !summary.DryRun {
			a.Screen.Notef("ashlar: deleted %s before stopping", text.Count(uint64(summary.Deleted), "file"))
		}
		return err
	}
	if printed := printSummary(a, summary, where); printed != nil {
		return printed
	}
	return err
}

func printSummary(a *app.App, s transfer.Summary, where string) error {
	line := text.Count(uint64(s.Files), "file") + ", " + text.Count(uint64(s.Links), "link") +
		", " + text.Count(uint64(s.Folders), "folder mark") + ", " + text.Size(uint64(s.Bytes))
	if s.Direction == protocol.CopyJobKind(false) {
		line = s.AmountText()
	}
	end := s.SkippedText()
	if s.Deleted > 0 {
		end += fmt.Sprintf("; %d deleted", s.Deleted)
	}
	if s.DryRun {
		return a.Screen.PrintLine(s, "dry run: %s %s%s", line, text.SafeName(where), end)
	}
	return a.Screen.PrintLine(s, "%s in %.1f s %s%s", line, s.Seconds, text.SafeName(where), end)
}
