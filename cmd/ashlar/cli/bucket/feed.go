package bucket

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// FeedCommand makes `ashlar feed`.
func FeedCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "feed",
		Short: "Show a bucket's change feed, and manage its readers",
		Long: "A bucket's change feed lists its changes in order. `ashlar bucket set BUCKET --feed 7d` starts it,\n" +
			"and `ashlar watch` prints it. A registered reader, such as a second site, keeps lifecycle rules\n" +
			"from removing object versions that it does not have yet.",
	}
	cmd.AddCommand(feedShowCommand(a), feedHoldCommand(a), feedReleaseCommand(a))
	return cmd
}

func feedShowCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "show BUCKET", Short: "Print the cursors of a feed, and how far its registered readers are behind",
		Example: "  ashlar feed show docs", Args: cobra.ExactArgs(1),
		RunE: cmdutil.OnBucket(a, func(ctx context.Context, c *client.Client, bucket string) error { return showFeed(ctx, a, c, bucket) }),
	}
}

func feedHoldCommand(a *app.App) *cobra.Command {
	var key string
	cmd := &cobra.Command{
		Use:   "hold BUCKET READER",
		Short: "Register a reader, so that lifecycle rules wait for it",
		Long: "hold registers a reader. Lifecycle rules then remove no object version that was put after the\n" +
			"reader's cursor, and none at all until it reports one. `ashlar lifecycle dry-run` lists them as held.\n" +
			"The feed keeps the reader's events too, within the cluster's limit. Deletes and overwrites by\n" +
			"clients are not held back.",
		Example: "  ashlar feed hold docs site-b --reader-key ID",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				id, err := cmdutil.ResolveKeyName(cmd.Context(), a, admin.New(c), key)
				if err != nil {
					return err
				}
				if err := c.AddFeedReader(cmd.Context(), cmdutil.BucketArgument(args), args[1], id); err != nil {
					return err
				}
				return showFeed(cmd.Context(), a, c, cmdutil.BucketArgument(args))
			})
		},
	}
	cmd.Flags().StringVar(&key, "reader-key", "", "`id` or name of a key that may report the reader's cursor with the verb list; others need configure")
	return cmd
}

func feedReleaseCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "release BUCKET READER", Short: "Remove a registered reader, so that versions it has not read can expire",
		Example: "  ashlar feed release docs site-b", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, bucket, name := cmd.Context(), cmdutil.BucketArgument(args), args[1]
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				feed, err := c.Feed(ctx, bucket)
				if err != nil {
					return err
				}
				if !slices.ContainsFunc(feed.Readers, func(r client.FeedReader) bool { return r.Name == name }) {
					return protocol.Errorf(protocol.NotFound, "the feed of bucket %s has no reader %s; `ashlar feed show %[1]s` lists them",
						bucket, protocol.Quote(name))
				}
				if err := c.RemoveFeedReader(ctx, bucket, name); err != nil {
					return err
				}
				return showFeed(ctx, a, c, bucket)
			})
		},
	}
}

func showFeed(ctx context.Context, a *app.App, c *client.Client, bucket string) error {
	feed, err := c.Feed(ctx, bucket)
	if err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(report.FeedOf(bucket, feed))
	}
	err = a.Screen.PrintTable([][]string{
		{"bucket", bucket},
		{"keeps", text.Duration(feed.Keep)},
		{"events", fmt.Sprintf("%d, in %s of metadata", feed.Events, text.Size(uint64(feed.Bytes)))},
		{"oldest cursor", feed.Oldest.String()},
		{"present cursor", feed.Cursor.String()},
	})
	if err != nil || len(feed.Readers) == 0 {
		return err
	}
	rows := [][]string{{"READER", "KEY", "CURSOR", "LACKS"}}
	for _, r := range report.FeedOf(bucket, feed).Readers {
		rows = append(rows, []string{r.Name, text.SafeName(cmp.Or(r.Key, "-")), cmp.Or(r.Cursor, "-"), describeLack(r)})
	}
	a.Screen.Printf("\n")
	return a.Screen.PrintTable(rows)
}

func describeLack(r report.FeedReader) string {
	switch {
	case r.Cursor == "":
		return "the whole bucket"
	case r.Expired:
		return "more than the feed has; it must list the bucket again"
	case r.BehindEvents == 0:
		return "nothing"
	}
	return fmt.Sprintf("%s with %s of objects, since %s",
		text.Count(uint64(r.BehindEvents), "event"), text.Size(uint64(r.BehindBytes)), text.Time(r.BehindSince.Local()))
}
