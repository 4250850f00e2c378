package object

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/protocol"
)

type findFlags struct {
	tags []string
	name string
	long bool
}

// SearchCommand makes `ashlar find`.
func SearchCommand(a *app.App) *cobra.Command {
	var f findFlags
	cmd := &cobra.Command{
		Use:   "find BUCKET[/PREFIX]",
		Short: "Search for objects by tag, name, size and age",
		Long: "find prints the current objects that meet all conditions, as BUCKET/KEY, sorted by name. With -o json\n" +
			"it prints one object per line. If there are none, it prints nothing.\n\n" +
			"--tag uses an index, so it is fast in a bucket of any size. It needs the rights to list and to read\n" +
			"everything below PREFIX. Without --tag, a metaserver examines every object below PREFIX.\n\n" +
			"In the pattern of --name, * stands for any characters but \"/\", ? for one, and [a-z] for one of a set.\n" +
			"A pattern without \"/\" is compared with the last part of a name, any other with the whole name.",
		Example: "  ashlar find docs --tag project=apollo\n  ashlar find docs/2024/ --name '*.pdf' --larger 10MiB -l\n  ashlar find logs --older-than 30d -o json",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := location.ParsePrefix(args[0])
			if err != nil {
				return err
			}
			query, err := f.query(cmd, time.Now())
			if err != nil {
				return err
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				found := c.Find(cmd.Context(), o.Bucket, query, client.WithPrefix(o.Key))
				return printFound(cmd.Context(), a, c, o.Bucket, found, func(o client.Object) any { return o }, f.row)
			})
		},
	}
	cmd.Flags().StringArrayVar(&f.tags, "tag", nil, "only objects with the tag `KEY=VALUE`; may be repeated")
	cmd.Flags().StringVar(&f.name, "name", "", "only objects whose names match this `pattern`, such as '*.jpg'")
	cmd.Flags().String("larger", "", "only objects above this `size`, such as 10MiB")
	cmd.Flags().String("smaller", "", "only objects below this `size`")
	cmd.Flags().String("older-than", "", "only objects that were stored before this `time`, such as 30d or 2026-01-31")
	cmd.Flags().String("newer-than", "", "only objects that were stored at or after this `time`")
	cmd.Flags().BoolVarP(&f.long, "long", "l", false, "show size, time and version")
	return cmd
}

// query builds the search from the flags. It refuses an empty flag value, because a script with an unset variable would
// otherwise match all objects.
func (f *findFlags) query(cmd *cobra.Command, now time.Time) (q client.Query, err error) {
	for _, name := range query.Conditions {
		if !config.IsGiven(cmd, name) {
			continue
		}
		values := []string{cmd.Flags().Lookup(name).Value.String()}
		if name == "tag" {
			values = f.tags
		}
		for _, text := range values {
			if err := query.AddCondition(&q, name, text, now); err != nil {
				return q, protocol.Errorf(protocol.InvalidArgument, "--%s: %s", name, protocol.AsError(err).Detail)
			}
		}
	}
	return q, nil
}

func (f *findFlags) row(o client.Object) []string {
	o.Name = o.Bucket + "/" + o.Name
	return (&lsFlags{long: f.long}).entryRow(client.Entry{Object: o})
}
