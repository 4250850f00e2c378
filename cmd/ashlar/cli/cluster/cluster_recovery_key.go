package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/setup/rollout"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
)

func clusterRecoveryKeyCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "recovery-key", Short: "Make a new recovery key for backups", Args: cobra.NoArgs,
		Long: "recovery-key makes a new recovery key and shows it once. The cluster does not store it.\n\n" +
			"Backups contain the CA of the cluster, and the key that protects access keys, encrypted for the\n" +
			"recovery key. `ashlar metaserver --restore-from` opens them with it.\n\n" +
			"The recovery key also opens encrypted disks (`ashlar disk unlock`). The command succeeds only when the\n" +
			"new key opens a new automatic backup and the disks of all servers. If it fails after it has shown the\n" +
			"key, keep both keys until `ashlar doctor` finds nothing wrong. It waits for no backup if automatic\n" +
			"backups are off, or the cluster has no blockservers yet.\n\n" +
			"Use this command if the cluster has no recovery key yet, or if the key was lost, or seen by others. It\n" +
			"changes only later backups: those from before still need the old key, and anyone with the old key can\n" +
			"open them. So make a new backup file then, and delete the old ones if the key was stolen.",
		Example: "  ashlar cluster recovery-key",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.WithLeader(cmd.Context(), func(ctx context.Context, c *admin.Client, addr string) error {
				key, err := sealed.NewKey()
				if err != nil {
					return err
				}
				err = c.PutRecoveryKey(ctx, addr, key.Public())
				if protocol.KindOf(err) == protocol.UnknownOutcome {
					err = app.WithHint(err, "run the command again, because later backups may need the new key, which was not shown")
				}
				if err != nil {
					return err
				}
				// Print the new recovery key before waiting for the servers, because it is in effect even if the wait
				// fails or is interrupted.
				if err := showRecoveryKey(a, key); err != nil {
					return err
				}
				err = cmdutil.WithClient(cmd, a, func(c *client.Client) error {
					if err := backup.AwaitAfterChange(ctx, c, a.Screen.Notef); err != nil {
						return err
					}
					return rollout.AwaitRecoverySlots(ctx, a, c, key.Name())
				})
				return app.WithHint(err, "keep both the new recovery key and the previous one until `ashlar doctor` finds nothing wrong")
			})
		},
	}
}

func showRecoveryKey(a *app.App, key sealed.Key) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(map[string]string{"recovery_key": key.Text()})
	}
	a.Screen.Printf("%s\n", key.Text())
	a.Screen.Notef("\nThis is the recovery key of the cluster. It is shown only now.\n%s\n\nEarlier backup files still need the previous key, if there was one. Make a new one: `ashlar cluster backup FILE`",
		cmdutil.RecoveryKeyHelp)
	return nil
}
