package cluster

import (
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/protocol"
)

func diskUnlockCommand(a *app.App) *cobra.Command {
	var k cmdutil.KeyFlags
	cmd := &cobra.Command{
		Use: "unlock DIR...", Short: "Give encrypted disks a new root key, after the old one is lost", Args: cobra.MinimumNArgs(1),
		Long: "unlock opens encrypted folders with the cluster's recovery key, and wraps their keys for a new root\n" +
			"key. The old root key then no longer opens them. The data is not rewritten.\n\n" +
			"Run it on the machine, as root or the server's user, while the server is stopped. DIR is a folder of\n" +
			"`ashlar server`, `blockserver --data` or `metaserver --dir`. Nothing changes unless all of them open.",
		Example: "  ashlar root-key new /etc/ashlar/new.key\n" +
			"  ashlar disk unlock /srv/disk1 /srv/disk2 --root-key-file /etc/ashlar/new.key --recovery-key-file -",
		RunE: func(cmd *cobra.Command, dirs []string) error {
			if k.RecoveryFile == "" || k.Root.File == "" && k.Root.Command == "" {
				return protocol.Errorf(protocol.InvalidArgument,
					"unlock needs --recovery-key-file, and the new root key in --root-key-file or --root-key-command; `ashlar root-key new` makes one")
			}
			dirs, err := disks.ExpandFolders(dirs...)
			if err != nil {
				return err
			}
			keys, err := k.Load(cmd.Context(), a)
			if err != nil {
				return err
			}
			if err := disks.Unlock(dirs, keys); err != nil {
				return err
			}
			if err := keys.Root.CheckApart(dirs...); err != nil {
				a.Screen.Notef("ashlar: warning: %s", protocol.AsError(err).Detail)
			}
			if a.Screen.JSON {
				return a.Screen.PrintJSON(map[string]any{"folders": dirs, "root_key": keys.Root.Name()})
			}
			for _, dir := range dirs {
				a.Screen.Printf("the root key %s now opens %s\n", keys.Root.Name(), protocol.Quote(dir))
			}
			return nil
		},
	}
	k.Add(cmd)
	cmd.Flag("root-key-file").Usage = "`file` with the new root key"
	cmd.Flag("recovery-key-file").Usage = "`file` with the cluster's recovery key; - asks for it, or reads standard input"
	return cmd
}
