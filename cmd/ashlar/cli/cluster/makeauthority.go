package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/metaserver/api/admin"
)

func clusterMakeAuthorityCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "make-authority", Short: "Create a certificate authority (CA), the first step to turn on TLS", Args: cobra.NoArgs,
		Long: "make-authority gives the leader of a cluster without TLS a CA, which can issue certificates\n" +
			"after the next start of that metaserver. Nothing else changes.\n\n" +
			"The page \"Run a cluster on several machines\" has the steps that follow.",
		Example: "  ashlar cluster make-authority",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.WithLeader(cmd.Context(), func(ctx context.Context, c *admin.Client, addr string) error {
				if err := c.MakeAuthority(ctx, addr); err != nil {
					return err
				}
				return a.Screen.PrintResult(map[string]string{"admin_address": addr},
					"created the CA on the metaserver at %s; restart it with --insecure, then make it the leader again\n", addr)
			})
		},
	}
}
