package serve

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/cli/cmdutil"
	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/protocol"
)

func s3ForgetCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "forget GATEWAY...",
		Short: "Stop reporting a gateway that is gone for good",
		Long: "forget removes the cluster's record of a gateway that has vanished without being stopped, so that\n" +
			"`ashlar doctor` no longer misses it. Name it as doctor does. A gateway that still runs, or comes\n" +
			"back, is recorded again.",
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
					err := c.Delete(cmd.Context(), protocol.GatewayBucket, gatewayrecord.Prefix+id)
					if errors.Is(err, client.ErrNotFound) {
						return protocol.Errorf(protocol.NotFound, "the cluster has no record of the gateway %s; `ashlar doctor` names those that it misses", id)
					}
					if err != nil {
						return err
					}
					a.Screen.Notef("the cluster has forgotten the gateway %s", id)
				}
				return nil
			})
		},
	}
}
