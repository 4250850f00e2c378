package object

import (
	"context"
	"iter"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// WatchCommand makes `ashlar watch`.
func WatchCommand(a *app.App) *cobra.Command {
	var after string
	var once bool
	cmd := &cobra.Command{
		Use:   "watch BUCKET[/PREFIX]",
		Short: "Print the changes of a bucket as they happen",
		Long: "watch prints a bucket's change feed: each change once, in order, until you interrupt it. It keeps\n" +
			"retrying during an outage of the cluster. `ashlar bucket set BUCKET --feed 7d` starts the feed.\n\n" +
			"Each line begins with a cursor. Give the last one to --after to resume without a gap. If the feed\n" +
			"no longer has every change since then, watch fails.",
		Example: "  ashlar watch docs\n  ashlar watch docs/reports/ --after 1.4711 -o json\n  ashlar watch docs --after oldest --once",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := location.ParsePrefix(args[0])
			if err != nil {
				return err
			}
			if once && after == "" {
				return protocol.Errorf(protocol.InvalidArgument, "--once needs --after, with a cursor or oldest")
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				ctx := cmd.Context()
				q := client.FeedQuery{Prefix: o.Key}
				if q.After, err = findCursor(ctx, c, o, after); err != nil {
					return err
				}
				if once {
					return printEvents(a, report.ReadFeedToEnd(ctx, c, o.Bucket, q))
				}
				if after == "" {
					a.Screen.Notef("watching after cursor %s", q.After)
				}
				if err := printEvents(a, c.Watch(ctx, o.Bucket, q)); ctx.Err() == nil {
					return err
				}
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&after, "after", "", "begin after this `cursor`, or with the oldest event if it is oldest; the default is now")
	cmd.Flags().BoolVar(&once, "once", false, "exit when no event is left")
	return cmd
}

// findCursor resolves the flag --after to a position in the bucket's change feed.
func findCursor(ctx context.Context, c *client.Client, o location.Object, text string) (client.Version, error) {
	switch strings.ToLower(text) {
	case "":
		page, err := c.ReadFeed(ctx, o.Bucket, client.FeedQuery{Prefix: o.Key})
		return page.Cursor, err
	case "oldest":
		feed, err := c.Feed(ctx, o.Bucket)
		return feed.Oldest, err
	}
	cursor, err := protocol.ParseVersion(text)
	if err != nil || cursor.IsZero() {
		return cursor, protocol.Errorf(protocol.InvalidArgument, "--after must be a cursor, as in 1.4711, or oldest; not %s", protocol.Quote(text))
	}
	return cursor, nil
}

func printEvents(a *app.App, events iter.Seq2[client.Event, error]) error {
	rows := a.Screen.NewRows(len("1.1000000"), text.TimeWidth, len("delete-version"), len("1023 KiB"))
	for e, err := range events {
		switch {
		case err != nil:
		case a.Screen.JSON:
			err = a.Screen.PrintJSONLine(report.EventOf(e))
		default:
			size := "-"
			if e.ETag != "" {
				size = text.Size(uint64(e.Size))
			}
			rows.Print(e.Version.String(), text.Time(e.At.Local()), e.Kind.String(), size, describeEvent(report.EventOf(e)))
			err = a.Screen.WriteError()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func describeEvent(e report.Event) string {
	var notes []string
	if e.DeleteMarker {
		notes = append(notes, "delete marker "+text.SafeName(e.VersionID))
	} else if e.VersionID != "" {
		notes = append(notes, text.SafeName(e.VersionID))
	}
	if notes = append(notes, e.Changed...); e.Expired {
		notes = append(notes, "expired")
	}
	if e.Promoted != nil {
		notes = append(notes, text.SafeName(e.Promoted.VersionID)+" is current")
	}
	if len(notes) == 0 {
		return text.SafeName(e.Name)
	}
	return text.SafeName(e.Name) + " (" + strings.Join(notes, ", ") + ")"
}
