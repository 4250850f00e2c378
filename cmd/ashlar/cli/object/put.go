package object

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/pacing/bwlimit"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

type putFlags struct {
	ifAbsent    bool
	ifVersion   string
	contentType string
	meta        []string
	tags        []string
	retention   string
	legalHold   string
	blockSize   string
	byContent   bool
	treeFlags
}

// PutCommand returns `ashlar put`.
func PutCommand(a *app.App) *cobra.Command {
	var f putFlags
	cmd := &cobra.Command{
		Use:   "put FILE|-|DIR BUCKET/KEY",
		Short: "Upload a file, a folder or standard input",
		Long: "put stores the content of a file as the object BUCKET/KEY. \"-\" reads standard input. If the key\n" +
			"ends in \"/\", or if you give only a bucket, put adds the name of the file. It stores a folder in\n" +
			"the same way as `ashlar cp -r`.",
		Example: "  ashlar put notes.txt docs/notes.txt\n  tar c . | ashlar put - backups/today.tar",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if info, err := os.Stat(args[0]); err == nil && info.IsDir() {
				return f.putFolder(cmd.Context(), a, args[0], args[1])
			}
			return f.put(cmd.Context(), a, args[0], args[1])
		},
	}
	cmd.Flags().BoolVar(&f.ifAbsent, "if-absent", false, "only if there is no object with this name")
	cmd.Flags().StringVar(&f.ifVersion, "if-version", "", "only if the object still has this `version`")
	cmd.Flags().StringVar(&f.contentType, "content-type", "", "content `type` (default: guessed from the key's file extension)")
	cmd.Flags().StringArrayVar(&f.meta, "meta", nil, "user metadata, as `KEY=VALUE`; may be repeated")
	cmd.Flags().StringArrayVar(&f.tags, "tag", nil, "a tag, as `KEY=VALUE`; may be repeated")
	cmd.Flags().StringVar(&f.retention, "retention", "", "lock it with `MODE:UNTIL`, as in compliance:30d or governance:2035-01-01 (UTC)")
	cmd.Flags().StringVar(&f.legalHold, "legal-hold", "", "`on` locks it with a legal hold")
	cmd.Flags().StringVar(&f.blockSize, "block-size", "", "`size` of blocks, 1KiB to 16MiB (default: the bucket's, or the cluster's)")
	cmd.Flags().BoolVar(&f.byContent, "cut-by-content", false, "use content-defined chunking, so that an insertion changes few blocks")
	f.bind(cmd, ", for a folder")
	cmd.MarkFlagsMutuallyExclusive("if-absent", "if-version")
	return cmd
}

func (f *putFlags) putFolder(ctx context.Context, a *app.App, from, to string) error {
	if f.ifAbsent || f.ifVersion != "" {
		return protocol.Errorf(protocol.InvalidArgument, "--if-absent and --if-version are for one object, and %s is a folder; name its files one by one",
			protocol.Quote(from))
	}
	metadata, err := f.metadata()
	if err != nil {
		return err
	}
	opts, err := f.sharedOptions()
	if err != nil {
		return err
	}
	return f.upload(ctx, a, from, to, f.contentType, metadata, opts...)
}

func (f *putFlags) put(ctx context.Context, a *app.App, from, to string) error {
	if from == "-" && (!strings.Contains(strings.TrimPrefix(to, location.Scheme), "/") || strings.HasSuffix(to, "/")) {
		return protocol.Errorf(protocol.InvalidArgument, "standard input has no name of its own; write BUCKET/KEY")
	}
	o, err := destinationOf(from, to)
	if err != nil {
		return err
	}
	metadata, err := f.metadata()
	if err != nil {
		return err
	}
	opts, err := f.options(o)
	if err != nil {
		return err
	}
	if err := location.CheckPath(o.Key); err != nil {
		a.Screen.Notef("ashlar: warning: `cp -r` cannot copy %s back, because the name is not a path below a folder: %s",
			protocol.Quote(o.Key), protocol.AsError(err).Detail)
	}
	if from != "-" {
		info, err := os.Stat(from)
		if err != nil {
			return err
		}
		if info.Mode().IsRegular() {
			return f.putFile(ctx, a, from, o, info.Size(), metadata, opts)
		}
	}
	return f.putStream(ctx, a, from, o, append(opts, client.WithUserMetadata(metadata)))
}

func (f *putFlags) putFile(
	ctx context.Context, a *app.App, from string, o location.Object, size int64,
	metadata map[string]string, opts []client.Option,
) error {
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	cmdutil.NoteNewBucket(ctx, a, c, o.Bucket)
	p := a.Screen.ShowProgress(filepath.Base(from), size)
	object, err := transfer.PutFile(ctx, c, p, transfer.File{
		Path: from, Bucket: o.Bucket, Name: o.Key, Once: f.ifAbsent || f.ifVersion != "", Limit: bwlimit.New(f.bytesPerSecond),
		Options: func(it localfs.Item) []client.Option {
			all := it.Metadata()
			maps.Copy(all, metadata)
			return append(slices.Clip(opts), client.WithUserMetadata(all))
		},
	})
	p.Done()
	changes := errors.Is(err, transfer.ErrChanging)
	if changes || errors.Is(err, transfer.ErrGrowing) {
		a.Screen.Notef("ashlar: %s: %s", text.SafeName(from), err)
		err = &app.Partial{Failed: 1, All: 1}
	}
	if err != nil && (changes || app.ExitCode(err) != app.ExitPartial) {
		return err
	}
	if printed := printPut(a, object); printed != nil {
		return printed
	}
	return err
}

func (f *putFlags) putStream(ctx context.Context, a *app.App, from string, o location.Object, opts []client.Option) error {
	r := terminal.Interruptible(ctx, a.In)
	if from != "-" {
		file, err := os.Open(from)
		if err != nil {
			return err
		}
		defer file.Close()
		r = file
	}
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	cmdutil.NoteNewBucket(ctx, a, c, o.Bucket)
	p := a.Screen.ShowStream(o.String())
	object, err := c.Put(ctx, o.Bucket, o.Key, bwlimit.New(f.bytesPerSecond).Reader(ctx, p.CountReads(r)), opts...)
	p.Done()
	if err != nil {
		return err
	}
	return printPut(a, object)
}

func (f *putFlags) metadata() (map[string]string, error) { return parsePairs("--meta", f.meta) }

// parsePairs reads texts of the form KEY=VALUE. what names one in the error.
func parsePairs(what string, pairs []string) (map[string]string, error) {
	m := map[string]string{}
	for _, pair := range pairs {
		key, value, found := strings.Cut(pair, "=")
		if !found {
			return nil, protocol.Errorf(protocol.InvalidArgument, "%s must be KEY=VALUE, not %s", what, protocol.Quote(pair))
		}
		m[key] = value
	}
	return m, nil
}

func (f *putFlags) options(o location.Object) ([]client.Option, error) {
	opts, err := cmdutil.AddVersion(nil, f.ifVersion, client.IfVersion)
	if err != nil {
		return nil, err
	}
	if f.ifAbsent {
		opts = append(opts, client.IfAbsent())
	}
	opts = append(opts, client.WithContentType(cmp.Or(f.contentType, transfer.ContentType(o.Key))))
	shared, err := f.sharedOptions()
	return append(opts, shared...), err
}

// sharedOptions returns the options that files and folders share.
func (f *putFlags) sharedOptions() ([]client.Option, error) {
	var opts []client.Option
	if len(f.tags) > 0 {
		tags, err := parsePairs("--tag", f.tags)
		if err != nil {
			return nil, err
		}
		opts = append(opts, client.WithTags(tags))
	}
	if f.retention != "" || f.legalHold != "" {
		lock, err := parseLockChange(f.retention, f.legalHold, time.Now())
		if err != nil {
			return nil, err
		}
		opts = append(opts, client.WithLock(lock))
	}
	if f.blockSize != "" {
		n, err := text.ParseSize(f.blockSize)
		if err != nil {
			return nil, err
		}
		opts = append(opts, client.WithBlockSize(int(min(n, 1<<30))))
	}
	if f.byContent {
		opts = append(opts, client.CutByContent())
	}
	return opts, nil
}

// destinationOf returns the object that from is stored as. If to ends in "/" or is only a
// bucket, the object gets from's own name below it.
func destinationOf(from, to string) (location.Object, error) {
	o, err := location.ParsePrefix(to)
	if err != nil {
		return o, err
	}
	if o.Key == "" || strings.HasSuffix(o.Key, "/") {
		o.Key = path.Join(o.Key, filepath.Base(from))
	}
	return o, protocol.CheckName(o.Key)
}

func printPut(a *app.App, o client.Object) error {
	return a.Screen.PrintLine(o, "%s/%s  %s  version %s%s", o.Bucket, text.SafeName(o.Name), text.Size(uint64(o.Size)), o.Version, report.IDText(o.VersionID))
}
