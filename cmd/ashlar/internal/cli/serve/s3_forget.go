package serve

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/cli/cmdutil"
	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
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
					if err := forgetGateway(cmd.Context(), a, c, id); err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
}

// forgetGateway deletes the record last, so that the command can be repeated after a failure.
func forgetGateway(ctx context.Context, a *app.App, c *client.Client, id string) error {
	record, err := c.Stat(ctx, protocol.GatewayBucket, gatewayrecord.Prefix+id)
	if errors.Is(err, client.ErrNotFound) {
		return protocol.Errorf(protocol.NotFound,
			"the cluster has no record of the gateway %s; `ashlar doctor` names those that it misses, and `ashlar key list` the keys of stopped ones", id)
	}
	if err != nil {
		return err
	}
	outcome, err := revokeKeyOfGateway(ctx, c, record)
	if err != nil {
		return err
	}
	if err := c.Delete(ctx, protocol.GatewayBucket, record.Name); err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	a.Screen.Notef("the cluster has forgotten the gateway %s; %s", id, outcome)
	return nil
}

// revokeKeyOfGateway revokes the key that a record names, and describes the outcome. Gateways write the records, so it
// spares every key that may be somebody else's.
func revokeKeyOfGateway(ctx context.Context, c *client.Client, record client.Object) (outcome string, err error) {
	const unknown = "its key is not known, so if it has one, find it with `ashlar key list`, and revoke it"
	id := record.UserMetadata[gatewayrecord.KeyField]
	if access.CheckID(id) != nil {
		return unknown, nil
	}
	key, err := admin.New(c).Key(ctx, id)
	switch {
	case protocol.KindOf(err) == protocol.NotFound:
		return "its key " + id + " was revoked already", nil
	case err != nil:
		return "", err
	case len(key.GetGrants()) != 1 || access.Verbs(key.GetGrants()[0].GetVerbs()) != access.Gateway:
		return unknown, nil
	}
	for other, err := range c.List(ctx, protocol.GatewayBucket, client.WithPrefix(gatewayrecord.Prefix)) {
		if err != nil {
			return "", err
		}
		if other.Name != record.Name && other.UserMetadata[gatewayrecord.KeyField] == id {
			return "its key " + id + " stays valid, because " + protocol.Quote(other.Name) + " uses it too", nil
		}
	}
	return "its key " + id + " is revoked", admin.New(c).RevokeKey(ctx, id)
}
