package bucket

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
)

func bucketRenewCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "renew BUCKET/[PREFIX]",
		Short: "Apply a bucket's current replication factor to its existing objects",
		Long: "renew applies the bucket's replication factor to existing objects: to all of them, or to those\n" +
			"whose names begin with PREFIX. Each object with another replication factor is stored\n" +
			"again, with the same content and a new version. Blocks that have enough copies are neither read\n" +
			"nor sent.\n\n" +
			"The old version counts as overwritten. If the bucket has a trash, the old version goes there, and\n" +
			"its blocks keep their copies until it leaves the trash. With versioning, it stays as a noncurrent\n" +
			"version. renew skips objects that are overwritten while it runs.\n\n" +
			"A higher factor or an erasure code needs no renew: the cluster converts the existing objects by itself.\n\n" +
			"You can stop renew at any time and run it again: it continues with the objects that are left.",
		Example: "  ashlar bucket set cache --copies 1\n  ashlar bucket renew cache/",
		Args:    cobra.ExactArgs(1),
		RunE: cmdutil.On(a, location.ParsePrefix, func(ctx context.Context, c *client.Client, o location.Object) error {
			return renewObjects(ctx, a, c, o)
		}),
	}
}

func renewObjects(ctx context.Context, a *app.App, c *client.Client, o location.Object) error {
	if err := app.CheckBucketExists(ctx, c, o.Bucket); err != nil {
		return err
	}
	p := a.Screen.ShowProgress("renew "+o.String(), 0)
	defer p.Done()
	done, err := transfer.Renew(ctx, c, o, p)
	if err != nil {
		a.Screen.Notef("ashlar: %d of %d objects were renewed before this error", done.Renewed, done.Seen)
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(done)
	}
	a.Screen.Printf("%d of %d objects renewed\n", done.Renewed, done.Seen)
	return nil
}
