package access

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/setup/rollout"
)

func replaceAuthorityCommand(a *app.App) *cobra.Command {
	var keepOld, logInAgain bool
	cmd := &cobra.Command{
		Use: "replace-authority", Short: "Replace the certificate authority (CA)", Args: cobra.NoArgs,
		Long: "replace-authority replaces the CA of a cluster that makes its own certificates, while it is in use. All\n" +
			"servers get certificates from the new CA. When each of them has one, the old CA is no longer trusted,\n" +
			"and its join tokens expire. A server that does not run blocks the replacement: start it, or remove it.\n\n" +
			"Programs get a new certificate with their next request. One that sends none in the meantime must log in again. To\n" +
			"give them more time, use --keep-old, and run the command again without it after some days.\n\n" +
			"To revoke the certificates of all people and programs, for example because you do not know which ones\n" +
			"were stolen, use --log-in-again. Then only servers get new certificates by themselves. You must log in\n" +
			"again too, on the machine of a metaserver: `ashlar login ADMIN-ADDRESS --dir DIR`. All join tokens and\n" +
			"the recovery key expire at once, because an attacker may have made them; `ashlar cluster recovery-key`\n" +
			"makes a new one after you have logged in.\n\n" +
			"The command waits until the replacement is complete. If you stop it, the replacement continues, and\n" +
			"`ashlar status` shows the progress. It is safe to run the command again.",
		Example: "  ashlar certificate replace-authority\n  ashlar certificate replace-authority --keep-old",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				if err := admin.New(c).ReplaceAuthority(cmd.Context(), keepOld, logInAgain); err != nil {
					return err
				}
				a.Screen.Notef("created a new CA; all servers now get certificates from it")
				err := rollout.AwaitReplacement(cmd.Context(), a, c, keepOld)
				if err != nil && !(logInAgain && errors.Is(err, client.ErrUnauthorized)) { // this also invalidates the current login
					return err
				}
				if logInAgain {
					a.Screen.Notef("the recovery key was revoked too; after you have logged in, make a new one with `ashlar cluster recovery-key`")
				}
				if keepOld {
					a.Screen.Notef("all servers use the new CA; the old one is trusted until you run `ashlar certificate replace-authority`")
				} else {
					a.Screen.Notef("all servers use the new CA, and the old one is no longer trusted; clients that cannot connect must log in again")
				}
				if logInAgain {
					return nil // creating the new recovery key triggers the backup
				}
				return backup.AwaitAfterChange(cmd.Context(), c, a.Screen.Notef)
			})
		},
	}
	cmd.Flags().BoolVar(&keepOld, "keep-old", false, "trust the old CA until you run this command again without this flag")
	cmd.Flags().BoolVar(&logInAgain, "log-in-again", false, "renew no certificate of a person or program; all must log in again")
	cmd.MarkFlagsMutuallyExclusive("keep-old", "log-in-again")
	return cmd
}
