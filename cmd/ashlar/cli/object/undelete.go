package object

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

type undeleteFlags struct {
	version, ifVersion, versionID string
	replace, former               bool
}

// UndeleteCommand makes `ashlar undelete`.
func UndeleteCommand(a *app.App) *cobra.Command {
	var f undeleteFlags
	cmd := &cobra.Command{
		Use:   "undelete BUCKET/KEY",
		Short: "Bring back a deleted or overwritten object",
		Long: "undelete brings back an object that was deleted or overwritten, with its content, type, tags and\n" +
			"metadata. The object gets a new version. Without --version, undelete takes the version that was\n" +
			"deleted or overwritten last; `ashlar ls --deleted` lists all versions.\n\n" +
			"If an object with that name exists, undelete changes nothing. With --replace or --if-version, it\n" +
			"replaces the existing object, which goes to the trash.\n\n" +
			"In a bucket with versioning, undelete makes a copy of the newest noncurrent version, or of the one\n" +
			"that --version-id names. If that version is in the trash, it is restored with its original id and order.\n\n" +
			"If the bucket was deleted, it is restored too, with its owner and settings. To restore all its objects,\n" +
			"use `ashlar snapshot restore`.",
		Example: "  ashlar undelete docs/notes.txt\n  ashlar undelete docs/notes.txt --version 1.204 --replace",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := location.ParseObject(args[0])
			if err != nil {
				return err
			}
			opts, err := undeleteOptions(f.version, f.ifVersion, f.replace)
			if err != nil {
				return err
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				done, err := f.undelete(cmd.Context(), c, o, opts)
				if errors.Is(err, client.ErrNotFound) && !f.former && !a.Screen.JSON {
					cmdutil.NoteFormerTrash(cmd.Context(), a, c, o)
				}
				if err != nil {
					return explainNoTrash(cmd.Context(), c, o.Bucket, err)
				}
				restored := query.Restored{Bucket: o.Bucket, Prefix: o.Key, IsObject: true, HasVersions: f.versionID != "" && done.VersionID == f.versionID}
				a.Screen.Warn(query.WarnOfExpiry(cmd.Context(), c, restored)...)
				return printUndeleted(a, o, done)
			})
		},
	}
	cmd.Flags().StringVar(&f.version, "version", "", "the `version` to bring back (default: the newest in the trash)")
	cmd.Flags().StringVar(&f.ifVersion, "if-version", "", "replace the existing object if it has this `version`")
	cmd.Flags().BoolVar(&f.replace, "replace", false, "replace an existing object with that name")
	cmd.MarkFlagsMutuallyExclusive("replace", "if-version")
	cmdutil.BindVersionID(cmd, &f.versionID, "bring back")
	cmd.MarkFlagsMutuallyExclusive("version", "version-id")
	cmd.Flags().BoolVar(&f.former, "former", false, "take the object from a deleted bucket of this name, and give it to the current one (operators)")
	cmd.MarkFlagsMutuallyExclusive("former", "version-id")
	return cmd
}

func (f *undeleteFlags) undelete(ctx context.Context, c *client.Client, o location.Object, opts []client.Option) (client.Undeleted, error) {
	if f.former {
		return c.Undelete(ctx, o.Bucket, o.Key, append(opts, client.Former())...)
	}
	// The error is ignored, because an access key that may not read the bucket's settings can still restore from the
	// trash.
	if b, _ := c.Bucket(ctx, o.Bucket); f.version == "" && (f.versionID != "" || b.Versioning != client.VersioningOff) {
		return f.restoreVersion(ctx, c, o, opts)
	}
	return c.Undelete(ctx, o.Bucket, o.Key, opts...)
}

// explainNoTrash adds the reason to the error for an object that is not in the trash, if its bucket keeps nothing.
func explainNoTrash(ctx context.Context, c *client.Client, bucket string, err error) error {
	if !errors.Is(err, client.ErrNotFound) {
		return err
	}
	b, unread := c.Bucket(ctx, bucket)
	if unread != nil || b.TrashKeep != 0 || b.Versioning != client.VersioningOff {
		return err
	}
	if missing := app.CheckBucketExists(ctx, c, bucket); errors.Is(missing, client.ErrNotFound) {
		return app.WithHint(err, protocol.AsError(missing).Detail)
	}
	return app.WithHint(err, fmt.Sprintf("the trash of %s is off, so only a snapshot (`ashlar snapshot list %[1]s`) or an export can have the object; "+
		"`ashlar bucket set %[1]s --trash 7d` keeps what is deleted from now on", bucket))
}

func undeleteOptions(version, ifVersion string, replace bool) (opts []client.Option, err error) {
	for _, o := range []struct {
		text   string
		option func(client.Version) client.Option
	}{{version, client.Trashed}, {ifVersion, client.IfVersion}} {
		if o.text == "" {
			continue
		}
		v, err := protocol.ParseVersion(o.text)
		if err != nil {
			return nil, err
		}
		opts = append(opts, o.option(v))
	}
	if replace {
		opts = append(opts, client.Replacing())
	}
	return opts, nil
}

func printUndeleted(a *app.App, o location.Object, u client.Undeleted) error {
	cmdutil.NoteLeftOut(a, carry.Undelete, u.LeftOut)
	if a.Screen.JSON {
		return a.Screen.PrintJSON(report.UndeletedOf(o.Bucket, o.Key, u))
	}
	a.Screen.Printf("%s is back, at version %s%s (it was %s)\n", text.SafeName(o.String()), u.Version, report.IDText(u.VersionID), u.Was)
	if !u.Replaced.IsZero() {
		a.Screen.Printf("it replaced version %s\n", u.Replaced)
	}
	return nil
}
