package object

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// tablePage is how many rows ls prints at a time, so that a long listing appears early.
const tablePage = 1000

type lsFlags struct {
	recursive bool
	long      bool
	deleted   bool
	former    bool
	versions  bool
	at        cmdutil.Moment
}

// LsCommand returns `ashlar ls`.
func LsCommand(a *app.App) *cobra.Command {
	var f lsFlags
	cmd := &cobra.Command{
		Use:   "ls [BUCKET[/PREFIX]]",
		Short: "List buckets or objects",
		Long: "ls lists all buckets, or the objects of one bucket whose names begin with PREFIX, sorted by name in byte\n" +
			"order. Without -r it shows names only up to the next \"/\". With -o json it prints one object per\n" +
			"line. If the bucket does not exist, ls fails. If there are no objects, it prints nothing.\n\n" +
			"--deleted lists the trash: all buckets with objects in the trash, or the objects in the trash of\n" +
			"one bucket whose names begin with PREFIX. The newest version of each object comes first. For each\n" +
			"version, ls shows how it came into the trash and until when it is kept.\n\n" +
			"--versions lists the versions and delete markers of objects with their ids, the newest first.\n" +
			"Operators, and the bucket's owner with the permission configure, also see who has stored each.\n\n" +
			"--at lists the bucket as it was.\n" + cmdutil.MomentHelp,
		Example: "  ashlar ls\n  ashlar ls -l docs/\n  ashlar ls -r src/go/ -o json\n  ashlar ls --deleted docs/\n  ashlar ls --versions docs/notes.txt\n  ashlar ls docs/ --at 2h",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return f.list(cmd.Context(), a, location.Object{})
			}
			o, err := location.ParsePrefix(args[0])
			if err != nil {
				return err
			}
			return f.list(cmd.Context(), a, o)
		},
	}
	cmd.Flags().BoolVarP(&f.recursive, "recursive", "r", false, "list all names below the prefix")
	cmd.Flags().BoolVar(&f.deleted, "deleted", false, "list the trash")
	cmd.Flags().BoolVar(&f.former, "former", false, "with --deleted: list the trash of deleted buckets that had this name (operators)")
	cmd.Flags().BoolVar(&f.versions, "versions", false, "list all versions and delete markers")
	cmd.MarkFlagsMutuallyExclusive("deleted", "versions")
	f.at.Bind(cmd, "list the bucket", "deleted", "versions")
	cmd.Flags().BoolVarP(&f.long, "long", "l", false, "show size, time and version")
	return cmd
}

func (f *lsFlags) list(ctx context.Context, a *app.App, o location.Object) error {
	if o.Bucket == "" && f.at.IsPast() {
		return protocol.Errorf(protocol.InvalidArgument,
			"--at needs a bucket, because the list of buckets has no history; write `ashlar ls BUCKET --at MOMENT`")
	}
	if f.former && (!f.deleted || o.Bucket == "") {
		return protocol.Errorf(protocol.InvalidArgument, "--former needs --deleted and a bucket; write `ashlar ls BUCKET --deleted --former`")
	}
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if f.deleted {
		if !f.former && !a.Screen.JSON {
			defer cmdutil.NoteFormerTrash(ctx, a, c, o)
		}
		return printFound(ctx, a, c, o.Bucket,
			c.ListDeleted(ctx, o.Bucket, cmdutil.WithFormer(f.former, client.WithPrefix(o.Key), client.WithSenders())...), deletedJSON, f.deletedRow)
	}
	if o.Bucket == "" {
		return printFound(ctx, a, c, "", app.ListAllBuckets(ctx, c), entryJSON, f.entryRow)
	}
	opts := []client.Option{client.WithPrefix(o.Key)}
	if !f.recursive {
		opts = append(opts, client.WithDelimiter("/"))
	}
	if f.versions {
		return printFound(ctx, a, c, o.Bucket, c.ListVersions(ctx, o.Bucket, append(opts, client.WithSenders())...), versionJSON, versionRow)
	}
	at, err := f.at.ResolveVersion(ctx, a, c, o.Bucket)
	if err != nil {
		return err
	}
	return printFound(ctx, a, c, o.Bucket, c.List(ctx, o.Bucket, append(opts, client.At(at))...), entryJSON, f.entryRow)
}

// printFound prints entries of a bucket, or of the list of buckets: as lines of JSON, or as a table of rows.
func printFound[E any](
	ctx context.Context, a *app.App, c *client.Client, bucket string,
	entries iter.Seq2[E, error], toJSON func(E) any, row func(E) []string,
) error {
	var rows [][]string
	found := bucket == ""
	for entry, err := range entries {
		if errors.Is(err, client.ErrNoSuchBucket) && !found && !app.WasBucketDeleted(ctx, c, bucket) {
			break // It may be an implicit bucket that was emptied.
		}
		if err != nil {
			return err
		}
		found = true
		if a.Screen.JSON {
			if err := a.Screen.PrintJSONLine(toJSON(entry)); err != nil {
				return err
			}
			continue
		}
		rows = append(rows, row(entry))
		if len(rows) == tablePage {
			if err := a.Screen.PrintTable(rows); err != nil {
				return err
			}
			rows = rows[:0]
		}
	}
	if !found {
		return app.CheckBucketExists(ctx, c, bucket)
	}
	return a.Screen.PrintTable(rows)
}

// prefixOr returns the JSON of an entry, which is {"prefix": ...} for a folder or a bucket.
func prefixOr(prefix string, object any) any {
	if prefix != "" {
		return map[string]string{"prefix": prefix}
	}
	return object
}

func entryJSON(e client.Entry) any           { return prefixOr(e.Prefix, e.Object) }
func deletedJSON(d client.DeletedObject) any { return prefixOr(d.Prefix, d) }
func versionJSON(e client.VersionEntry) any  { return prefixOr(e.Prefix, e) }

func (f *lsFlags) entryRow(e client.Entry) []string {
	name := text.SafeName(e.Key())
	switch {
	case !f.long:
		return []string{name}
	case e.IsPrefix():
		return []string{"-", "-", "-", name}
	}
	return []string{text.Size(uint64(e.Size)), text.Time(e.Modified.Local()), e.Version.String(), name}
}

func (f *lsFlags) deletedRow(d client.DeletedObject) []string {
	switch {
	case d.Prefix != "":
		return []string{text.SafeName(d.Prefix)}
	case !f.long:
		return []string{text.SafeName(d.Name), d.Version.String() + report.IDText(d.VersionID), d.Cause, "until " + text.Time(d.Due.Local())}
	}
	return []string{
		text.Size(uint64(d.Size)), d.Version.String() + report.IDText(d.VersionID), d.Cause,
		text.Time(d.Deleted.Local()), "until " + text.Time(d.Due.Local()), senderCell(d.EndedBy), text.SafeName(d.Name),
	}
}

func versionRow(e client.VersionEntry) []string {
	if e.IsPrefix() {
		return []string{"-", "-", "-", "-", "-", text.SafeName(e.Prefix)}
	}
	size, age := text.Size(uint64(e.Size)), "noncurrent"
	if e.DeleteMarker {
		size = "delete marker"
	}
	if e.Latest {
		age = "latest"
	}
	return []string{e.VersionID, age, size, text.Time(e.Modified.Local()), senderCell(e.By), text.SafeName(e.Name)}
}

func senderCell(s client.Sender) string { return cmp.Or(text.SafeName(s.String()), "-") }
