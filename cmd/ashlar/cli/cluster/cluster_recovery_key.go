package cluster

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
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
					return awaitRecoverySlots(ctx, a, c, key.Name())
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

// recoverySlotWait bounds how long the servers may take to change to a new recovery key.
const recoverySlotWait = 30 * time.Second

// awaitRecoverySlots waits until the recovery key with this name opens all encrypted folders.
func awaitRecoverySlots(ctx context.Context, a *app.App, c *client.Client, name string) error {
	for end, said := time.Now().Add(recoverySlotWait), false; ; said = true {
		status, err := c.Status(ctx)
		if err != nil {
			return err
		}
		lacking := listServersWithoutSlot(status, name)
		switch now := status.GetRecoveryKey(); {
		case now != "" && now != name: // It is empty while the metaservers disagree.
			return protocol.Errorf(protocol.Changed,
				"somebody has made another recovery key meanwhile, which ends in %s; use that one, or run the command again", now)
		case len(lacking) == 0:
			return nil
		case time.Now().After(end):
			return protocol.Errorf(protocol.Unavailable,
				"the new recovery key does not open the folders of %s; each server changes to it when it runs, or its log says why not",
				strings.Join(lacking, ", "))
		case !said:
			a.Screen.Notef("waiting until the key opens all encrypted folders")
		}
		if !sleep.For(ctx, backup.Poll) {
			return ctx.Err()
		}
	}
}

func listServersWithoutSlot(status *pb.ClusterStatus, name string) (lacking []string) {
	look := func(server string, e *pb.FolderEncryption) {
		if e.GetState() == pb.EncryptionState_ENCRYPTION_STATE_ENCRYPTED && e.GetRecoveryKey() != name {
			lacking = append(lacking, server)
		}
	}
	for _, m := range status.GetMembers() {
		look("metaserver "+m.GetClientAddress(), m.GetEncryption())
	}
	for _, n := range status.GetNodes() {
		look("blockserver "+n.GetAddress(), n.GetEncryption())
	}
	return lacking
}
