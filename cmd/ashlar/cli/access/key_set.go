package access

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
)

func keySetCommand(a *app.App) *cobra.Command {
	var rights keyRights
	var inactive bool
	var rebind []string
	cmd := &cobra.Command{
		Use: "set ID|NAME", Short: "Change what a key may do, or when it expires", Args: cobra.ExactArgs(1),
		Long: "set changes what you give and keeps the rest, also the secret. --allow replaces all grants of the key.\n" +
			"--expires counts from now, and also makes an expired key valid again.\n\n" +
			"The change takes effect at once. If the key may lose a right by it, or gets another owner, its running\n" +
			"prefix jobs are canceled.",
		Example: "  ashlar key set ASHKAEBAGBAFAYDQQCIK --policy app.json\n  ashlar key set app --allow all,configure:photos --policy none\n" +
			"  ashlar key set backup --expires 90d",
		RunE: func(cmd *cobra.Command, args []string) error {
			q, err := rights.parse(a, cmd)
			if err != nil {
				return err
			}
			q.Update, q.KeepName, q.KeepGrants = true, q.Name == "" && !config.IsGiven(cmd, "name"), q.Grants == nil
			if config.IsGiven(cmd, "inactive") {
				q.Inactive = &inactive
			}
			q.Rebind = rebind
			q.Replace = rights.expires != "" // Without a secret, this replaces only the expiry.
			keepsRest := q.KeepName && q.KeepGrants && q.Owner == nil && q.Policy == nil && len(rebind) == 0 && !q.Replace
			if keepsRest && q.Inactive == nil {
				return protocol.Errorf(protocol.InvalidArgument, "nothing to change; give one of --allow, --name, --owner, --policy, --expires, --inactive, --rebind")
			}
			return withGrants(cmd, a, q.Grants, func(ctx context.Context, c *admin.Client) error {
				if q.Id, err = findKeyID(ctx, a, c, args[0]); err != nil {
					return err
				}
				if q.Id == "" {
					return protocol.Errorf(protocol.InvalidArgument,
						"anonymous clients have no key; give them rights with `ashlar bucket set BUCKET --policy FILE`")
				}
				if keepsRest { // This request needs no admin rights.
					key, err := c.SetKeyActive(ctx, q.Id, !inactive)
					if err != nil {
						return err
					}
					return printKey(a, report.KeyOf(key, ""))
				}
				a.Screen.Warn(report.WarnOfNewOwner(ctx, c, q.GetOwner())...)
				resp, err := c.ImportKey(ctx, q)
				if err != nil {
					return err
				}
				noteDroppedGrants(a, resp)
				if report.LiftsLimit(resp) {
					a.Screen.Warn(report.LiftedLimit)
				}
				return printKey(a, report.KeyOf(resp.GetKey(), ""))
			})
		},
	}
	rights.bindChangeable(cmd)
	cmd.Flags().BoolVar(&inactive, "inactive", false, "refuse this key and its sessions until --inactive=false")
	cmd.Flags().StringArrayVar(&rebind, "rebind", nil, "let the key reach this `bucket`, which has got another owner since the key named it")
	return cmd
}
