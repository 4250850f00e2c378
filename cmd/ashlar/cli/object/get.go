package object

import (
	"context"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/internal/pacing/bwlimit"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

type getFlags struct {
	offset, length string
	ifVersion      string
	versionID      string
	at             cmdutil.Moment
	// options sets these from offset and length.
	offsetBytes, lengthBytes int64
	// keep prevents overwriting an existing file.
	keep bool
	// isCopy is set for cp, which reports the object properties that a file cannot preserve.
	isCopy         bool
	bytesPerSecond int64
}

// GetCommand returns `ashlar get`.
func GetCommand(a *app.App) *cobra.Command {
	var f getFlags
	cmd := &cobra.Command{
		Use:   "get BUCKET/KEY [FILE|-]",
		Short: "Download an object to a file or to standard output",
		Long: "get reads an object into FILE. If FILE is a folder or ends in \"/\", or without FILE, the file gets the\n" +
			"last part of the key as its name. \"-\" is standard output.\n\n" +
			"get checks every byte against the hash of its block. It gives the file its name only when the file\n" +
			"is complete, and then replaces an older file with this name, unless --no-overwrite is set. If FILE is\n" +
			"a pipe or a device, get writes to it directly.",
		Example: "  ashlar get docs/notes.txt\n  ashlar get big/disk.img - --offset 1GiB --length 1MiB | sha256sum",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := location.ParseObject(args[0])
			if err != nil {
				return err
			}
			if len(args) == 2 {
				return f.get(cmd.Context(), a, o, args[1])
			}
			to, err := ownFileName(o)
			if err != nil {
				return err
			}
			return f.get(cmd.Context(), a, o, to)
		},
	}
	cmd.Flags().StringVar(&f.offset, "offset", "", "skip this `size` at the beginning, for example 64MiB")
	cmd.Flags().StringVar(&f.length, "length", "", "read only this `size`")
	cmd.Flags().StringVar(&f.ifVersion, "if-version", "", "only if the object still has this `version`")
	cmdutil.BindVersionID(cmd, &f.versionID, "read")
	f.at.Bind(cmd, "read the object", "version-id")
	cmd.Flags().BoolVar(&f.keep, "no-overwrite", false, "fail if FILE exists")
	return cmd
}

// getResult is the JSON output of `ashlar get`.
type getResult struct {
	client.Object
	Path  string       `json:"path"`
	Bytes int64        `json:"bytes"`
	Stats client.Stats `json:"stats"`
}

func (f *getFlags) get(ctx context.Context, a *app.App, o location.Object, to string) error {
	opts, err := f.options()
	if err != nil {
		return err
	}
	var result getResult
	opts = append(opts, client.WithStats(&result.Stats), client.WithVersionID(f.versionID))
	if to, err = fileFor(o, to); err != nil {
		return err
	}
	c, err := a.OpenClient(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	at, err := f.at.ResolveVersion(ctx, a, c, o.Bucket)
	if err != nil {
		return err
	}
	r, err := c.Get(ctx, o.Bucket, o.Key, append(opts, client.At(at))...)
	if err != nil {
		return f.at.ExplainMissing(ctx, c, o, err)
	}
	result.Object, result.Path = r.Object(), to
	result.Bytes, err = f.save(a, r, to, func(w io.Writer) (int64, error) {
		switch {
		case f.wantsNothing():
			return 0, nil
		case f.isCopy:
			return transfer.CopyContent(ctx, c, bwlimit.New(f.bytesPerSecond).Writer(ctx, w), r, client.WithVersionID(f.versionID), client.At(at))
		}
		return io.Copy(w, r)
	})
	if closed := r.Close(); err == nil {
		err = closed
	}
	if err != nil || to == "-" {
		return err
	}
	if f.isCopy {
		transfer.NoteLeftOut(a, carry.Download, carry.Count(client.LeftOut{}, transfer.LeftOutOfFile(result.Object, to)))
	}
	return a.Screen.PrintLine(result, "%s  %s", text.SafeName(to), text.Size(uint64(result.Bytes)))
}

// fileFor returns the file that o is written to, or "-" for standard output. A folder gets a file with o's own name.
func fileFor(o location.Object, to string) (string, error) {
	if to == "-" {
		return to, nil
	}
	info, err := os.Stat(to)
	if (err != nil || !info.IsDir()) && !strings.HasSuffix(filepath.ToSlash(to), "/") {
		return to, nil
	}
	name, err := ownFileName(o)
	return filepath.Join(to, name), err
}

// ownFileName returns the last component of o's key, if that is a plain file name on this operating system. On Windows,
// `..\x` is a path and NUL is a device.
func ownFileName(o location.Object) (string, error) {
	name := path.Base(o.Key)
	if _, err := filepath.Localize(name); err != nil || name == "." {
		return "", protocol.Errorf(protocol.InvalidArgument, "no file can have the name %s; say which file to write, as in `ashlar get %s FILE`",
			protocol.Quote(name), text.SafeName(o.String()))
	}
	return name, nil
}

func (f *getFlags) save(a *app.App, r *client.Reader, to string, write func(io.Writer) (int64, error)) (int64, error) {
	if to == "-" {
		return f.writeToOutput(a, r, write)
	}
	it := f.item(r.Object(), filepath.Base(to))
	p := a.Screen.ShowProgress(it.Path, f.expectedBytes(r.Object().Size))
	defer p.Done()
	var n int64
	err := localfs.SaveFile(to, it, f.keep, func(w io.Writer) (err error) {
		n, err = write(p.CountWrites(w))
		return err
	})
	return n, err
}

// writeToOutput writes the content to standard output. It shows the progress unless
// standard output is a terminal.
func (f *getFlags) writeToOutput(a *app.App, r *client.Reader, write func(io.Writer) (int64, error)) (int64, error) {
	p := &terminal.Progress{}
	if !terminal.IsTerminal(a.Out) {
		p = a.Screen.ShowProgress(r.Object().Name, f.expectedBytes(r.Object().Size))
	}
	defer p.Done()
	return write(p.CountWrites(a.Out))
}

// item describes the file to write. It takes the mode and modification time from the object's metadata if they are
// valid, except for a ranged download.
func (f *getFlags) item(o client.Object, base string) localfs.Item {
	it, err := localfs.ItemFromObject(base, o.Size, o.UserMetadata)
	if err != nil || it.Type != 0 || f.offset != "" || f.length != "" {
		return localfs.Item{Path: base, Size: o.Size}
	}
	return it
}

func (f *getFlags) expectedBytes(size int64) int64 {
	if f.length != "" {
		return min(f.lengthBytes, size-f.offsetBytes)
	}
	return size - f.offsetBytes
}

func (f *getFlags) wantsNothing() bool { return f.length != "" && f.lengthBytes == 0 }

func (f *getFlags) options() (opts []client.Option, err error) {
	if f.offsetBytes, err = cmdutil.ParseSize(f.offset); err != nil {
		return nil, err
	}
	if f.lengthBytes, err = cmdutil.ParseSize(f.length); err != nil {
		return nil, err
	}
	if f.wantsNothing() {
		opts = append(opts, client.WithRange(f.offsetBytes, 1)) // The SDK would take a length of 0 for "to the end".
	} else if f.offset != "" || f.length != "" {
		opts = append(opts, client.WithRange(f.offsetBytes, f.lengthBytes))
	}
	return cmdutil.AddVersion(opts, f.ifVersion, client.IfVersion)
}
