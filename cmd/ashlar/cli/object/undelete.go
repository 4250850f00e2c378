package object

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
)

// UndeleteCommand makes `ashlar undelete`.
func UndeleteCommand(a *app.App) *cobra.Command {
	var f transfer.Undelete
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
			opts, err := undeleteOptions(f)
			if err != nil {
				return err
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				done, err := f.Run(cmd.Context(), c, o, opts)
				if errors.Is(err, client.ErrNotFound) && !f.Former && !a.Screen.JSON {
					cmdutil.NoteFormerTrash(cmd.Context(), a, c, o)
				}
				if err != nil {
					return transfer.ExplainNoTrash(cmd.Context(), c, o.Bucket, err)
				}
				restored := query.Restored{Bucket: o.Bucket, Prefix: o.Key, IsObject: true, HasVersions: f.VersionID != "" && done.VersionID == f.VersionID}
				a.Screen.Warn(query.WarnOfExpiry(cmd.Context(), c, restored)...)
				return printUndeleted(a, o, done)
			})
		},
	}
	cmd.Flags().StringVar(&f.Version, "version", "", "the `version` to bring back (default: the newest in the trash)")
	cmd.Flags().StringVar(&f.IfVersion, "if-version", "", "replace the existing object if it has this `version`")
	cmd.Flags().BoolVar(&f.Replace, "replace", false, "replace an existing object with that name")
	cmd.MarkFlagsMutuallyExclusive("replace", "if-version")
	cmdutil.BindVersionID(cmd, &f.VersionID, "bring back")
	cmd.MarkFlagsMutuallyExclusive("version", "version-id")
	cmd.Flags().BoolVar(&f.Former, "former", false, "take the object from a deleted bucket of this name, and give it to the current one (operators)")
	cmd.MarkFlagsMutuallyExclusive("former", "version-id")
	return cmd
}

func undeleteOptions(f transfer.Undelete) (opts []client.Option, err error) {
	if f.Replace {
		opts = append(opts, client.Replacing())
	}
	if opts, err = cmdutil.AddVersion(opts, f.Version, client.Trashed); err != nil {
		return nil, err
	}
	return cmdutil.AddVersion(opts, f.IfVersion, client.IfVersion)
}

func printUndeleted(a *app.App, o location.Object, u client.Undeleted) error {
	transfer.NoteLeftOut(a, carry.Undelete, u.LeftOut)
	if a.Screen.JSON {
		return a.Screen.PrintJSON(report.UndeletedOf(o.Bucket, o.Key, u))
	}
	a.Screen.Printf("%s is back, at version %s%s (it was %s)\n", text.SafeName(o.String()), u.Version, report.IDText(u.VersionID), u.Was)
	if !u.Replaced.IsZero() {
		a.Screen.Printf("it replaced version %s\n", u.Replaced)
	}
	return nil
}
