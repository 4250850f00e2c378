package object

import (
	"maps"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/report"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/literal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// TagCommand makes `ashlar tag`.
func TagCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tag",
		Short: "Show and change the tags of an object",
		Long: "An object can have up to 10 tags, the same that S3 clients see. Unlike its metadata, they can\n" +
			"change while the object keeps its version and its date. They go along with cp, mv and undelete.",
	}
	cmd.AddCommand(tagGetCommand(a), tagSetCommand(a), tagRemoveCommand(a))
	for _, sub := range cmd.Commands() {
		cmdutil.BindVersionID(sub, new(string), "use")
	}
	return cmd
}

func inFlaggedVersion(cmd *cobra.Command) client.Option {
	return client.WithVersionID(cmd.Flags().Lookup("version-id").Value.String())
}

func tagGetCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "get BUCKET/KEY", Short: "Print the tags of an object", Example: "  ashlar tag get docs/notes.txt", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := location.ParseObject(args[0])
			if err != nil {
				return err
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				object, err := c.Stat(cmd.Context(), o.Bucket, o.Key, inFlaggedVersion(cmd))
				if err != nil {
					return transfer.ExplainMissing(cmd.Context(), c, o, err)
				}
				b, _ := c.Bucket(cmd.Context(), o.Bucket) // A key need not be allowed to read the bucket.
				if unknown := report.CheckAttributesMigrated(b, object); unknown != nil {
					if b.State != client.BucketImplicit {
						return unknown
					}
					a.Screen.Notef("%s", protocol.AsError(unknown).Detail)
				}
				return printTags(a, object.Tags)
			})
		},
	}
}

func printTags(a *app.App, tags client.Tags) error {
	if a.Screen.JSON {
		if tags == nil {
			tags = client.Tags{}
		}
		return a.Screen.PrintJSON(tags)
	}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		a.Screen.Printf("%s=%s\n", text.SafeName(key), text.SafeName(tags[key]))
	}
	return nil
}

func tagSetCommand(a *app.App) *cobra.Command {
	var replace bool
	cmd := &cobra.Command{
		Use: "set BUCKET/KEY TAG=VALUE...", Short: "Add tags to an object, or change their values", Args: cobra.MinimumNArgs(2),
		Example: "  ashlar tag set docs/notes.txt project=apollo reviewed=yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			pairs, err := literal.ReadAll(args[1:], literal.ReadPair)
			if err != nil {
				return err
			}
			tags, err := parsePairs("a tag", pairs)
			if err != nil {
				return err
			}
			return changeTags(cmd, a, args[0], client.AttributeChange{ReplaceTags: replace, Tags: tags})
		},
	}
	cmd.Flags().BoolVar(&replace, "replace", false, "remove all other tags")
	return cmd
}

func tagRemoveCommand(a *app.App) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "rm BUCKET/KEY [TAG...]", Short: "Remove tags from an object", Args: cobra.MinimumNArgs(1),
		Example: "  ashlar tag rm docs/notes.txt reviewed\n  ashlar tag rm docs/notes.txt --all",
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 1) {
				return protocol.Errorf(protocol.InvalidArgument, "name the tags to remove, or give --all")
			}
			return changeTags(cmd, a, args[0], client.AttributeChange{ReplaceTags: all, RemoveTags: args[1:]})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "remove all tags")
	return cmd
}

func changeTags(cmd *cobra.Command, a *app.App, target string, change client.AttributeChange) error {
	o, err := location.ParseObject(target)
	if err != nil {
		return err
	}
	return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
		err := c.SetAttributes(cmd.Context(), o.Bucket, o.Key, change, inFlaggedVersion(cmd))
		return transfer.ExplainMissing(cmd.Context(), c, o, err)
	})
}
