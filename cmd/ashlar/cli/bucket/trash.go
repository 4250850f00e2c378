package bucket

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// TrashCommand makes `ashlar trash`.
func TrashCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "trash",
		Short: "Empty the trash of a bucket",
		Long: "If a bucket has a trash (`ashlar bucket set --trash`), it keeps deleted and overwritten objects\n" +
			"for some time. Then the cluster deletes them permanently. `ashlar ls --deleted` lists these objects,\n" +
			"and `ashlar undelete` brings one back.",
	}
	var former bool
	empty := &cobra.Command{
		Use:   "empty BUCKET[/PLACE]",
		Short: "Permanently delete objects in the trash",
		Long: "empty deletes the objects in the trash of a bucket at once, or only those of a place: log is the\n" +
			"object log and the folder log/, and log* all names that begin with log.\n" +
			"You cannot undo this. The disk space is freed in the background.",
		Example: "  ashlar trash empty docs\n  ashlar trash empty docs/2024/",
		Args:    cobra.ExactArgs(1),
		RunE: cmdutil.On(a, location.ParsePrefix, func(ctx context.Context, c *client.Client, o location.Object) error {
			return emptyTrash(ctx, a, c, o, former)
		}),
	}
	empty.Flags().BoolVar(&former, "former", false, "delete what deleted buckets of this name have left, instead of the bucket's own trash")
	cmd.AddCommand(empty)
	return cmd
}

func emptyTrash(ctx context.Context, a *app.App, c *client.Client, o location.Object, former bool) error {
	if err := app.CheckBucketExists(ctx, c, o.Bucket); err != nil {
		return err
	}
	place := access.Grant{}.WithPath(o.Key)
	o.Key = place.Prefix
	var object, done client.Emptied
	var err error
	if place.IsPlace {
		object, err = c.EmptyTrash(ctx, o.Bucket, cmdutil.WithFormer(former, client.WithName(place.Path()))...)
	}
	if err == nil && len(place.Prefix) <= protocol.MaxNameLength {
		done, err = c.EmptyTrash(ctx, o.Bucket, cmdutil.WithFormer(former, client.WithPrefix(place.Prefix))...)
	}
	done.Objects += object.Objects
	done.Bytes += object.Bytes
	if err != nil {
		if done.Objects > 0 {
			a.Screen.Notef("ashlar: %d objects were deleted before this error", done.Objects)
		}
		return err
	}
	if a.Screen.JSON {
		err = a.Screen.PrintJSON(report.EmptiedOf(done))
	} else {
		a.Screen.Printf("permanently deleted %s (%s) from the trash\n", text.Count(done.Objects, "object"), text.Size(uint64(done.Bytes)))
	}
	if !former {
		noteEarlierTrash(ctx, a, c, o)
		cmdutil.NoteFormerTrash(ctx, a, c, o)
	}
	return err
}

// noteEarlierTrash explains why a trash still has objects after it was emptied: if several deleted buckets had the same
// name, each run empties the trash of only one.
func noteEarlierTrash(ctx context.Context, a *app.App, c *client.Client, o location.Object) {
	if b, err := c.Bucket(ctx, o.Bucket); err == nil && b.State == client.BucketAbsent && cmdutil.HasDeleted(ctx, c, o) {
		a.Screen.Notef("ashlar: an earlier bucket %s has left objects in the trash too; repeat this command to delete them", o.Bucket)
	}
}
