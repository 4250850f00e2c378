package serve

import (
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/protocol"
)

func s3ForgetCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "forget GATEWAY...",
		Short: "Revoke a gateway that is gone for good, and stop reporting it",
		Long: "forget removes the cluster's record of a gateway that has vanished without being stopped, so that\n" +
			"`ashlar doctor` no longer misses it. Name it as doctor does. If the gateway has joined with a\n" +
			"token, its key is revoked, so it needs a new token to come back.",
		Example: "  ashlar s3 forget host7/10.0.0.7:7480",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, ids []string) error {
			for _, id := range ids {
				if !gatewayrecord.IsID(id) {
					return protocol.Errorf(protocol.InvalidArgument,
						"a gateway must be named as HOSTNAME/ADDRESS:PORT, as `ashlar doctor` does, not as %s", protocol.Quote(id))
				}
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				for _, id := range ids {
					outcome, err := server.ForgetGateway(cmd.Context(), c, id)
					if err != nil {
						return err
					}
					a.Screen.Notef("the cluster has forgotten the gateway %s; %s", id, outcome)
				}
				return nil
			})
		},
	}
}
