package object

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// StatCommand returns `ashlar stat`.
func StatCommand(a *app.App) *cobra.Command {
	var versionID string
	var at cmdutil.Moment
	cmd := &cobra.Command{
		Use:     "stat BUCKET/KEY",
		Short:   "Show the size, version and metadata of an object",
		Example: "  ashlar stat docs/notes.txt",
		Args:    cobra.ExactArgs(1),
		RunE: cmdutil.On(a, location.ParseObject, func(ctx context.Context, c *client.Client, o location.Object) error {
			v, err := at.ResolveVersion(ctx, a, c, o.Bucket)
			if err != nil {
				return err
			}
			object, err := c.Stat(ctx, o.Bucket, o.Key, client.WithVersionID(versionID), client.At(v), client.WithSenders())
			if err != nil {
				return at.ExplainMissing(ctx, c, o, err)
			}
			b, _ := c.Bucket(ctx, o.Bucket) // A key need not be allowed to read the bucket.
			if err := report.CheckAttributesMigrated(b, object); err != nil {
				a.Screen.Notef("ashlar: warning: tags and the ACL may be missing: %s", protocol.AsError(err).Detail)
			}
			if a.Screen.JSON {
				return a.Screen.PrintJSON(object)
			}
			return a.Screen.PrintTable(statRows(object))
		}),
	}
	cmdutil.BindVersionID(cmd, &versionID, "describe")
	at.Bind(cmd, "describe the object", "version-id")
	return cmd
}

func statRows(o client.Object) [][]string {
	where := "inline"
	if !o.Inline {
		where = text.Count(uint64(o.Blocks), "block")
	}
	rows := [][]string{
		{"name", text.SafeName(o.Bucket + "/" + o.Name)},
		{"size", text.Count(uint64(o.Size), "byte") + " (" + text.Size(uint64(o.Size)) + "), " + where},
		{"version", o.Version.String()},
		{"modified", o.Modified.Local().Format(time.RFC3339)},
		{"digest", o.Digest.String()},
	}
	if o.VersionID != "" {
		rows = slices.Insert(rows, 3, []string{"version id", o.VersionID})
	}
	if o.Redundancy != 0 {
		rows = append(rows, []string{"copies", strconv.Itoa(o.Redundancy) + " of each block"})
	}
	if o.Code != 0 {
		rows = append(rows, []string{"code", o.Code.String()})
	}
	if o.ContentType != "" {
		rows = append(rows, []string{"content type", o.ContentType})
	}
	if o.Owner != "" {
		rows = append(rows, []string{"owner", cmdutil.OwnerText(o.Owner)})
	}
	if o.By != nil {
		rows = append(rows, []string{"stored by", report.SenderText(o.By)})
	}
	if o.EndedBy != nil {
		rows = append(rows, []string{"ended by", report.SenderText(o.EndedBy)})
	}
	for _, e := range o.ACL {
		rows = append(rows, []string{"acl", e.Permission + " for " + text.SafeName(e.Grantee)})
	}
	return slices.Concat(rows, lockRows(o.Lock), pairRows("meta", o.UserMetadata), pairRows("tag", o.Tags))
}

func pairRows(title string, pairs map[string]string) (rows [][]string) {
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		rows = append(rows, []string{title, text.SafeName(key) + " = " + text.SafeName(pairs[key])})
	}
	return rows
}
