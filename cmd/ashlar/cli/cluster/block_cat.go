package cluster

import (
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/heal"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/protocol"
)

func blockCatCommand(a *app.App) *cobra.Command {
	var folders []string
	var keyFrom cmdutil.KeyFlags
	cmd := &cobra.Command{
		Use:   "cat HASH... --dir FOLDER",
		Short: "Print blocks straight from a disk, without a cluster",
		Long: "cat verifies blocks and prints their content. It only reads the folder, so the server may be running.\n" +
			"An encrypted folder needs its root key or the recovery key.",
		Example: "  ashlar block cat 7dbfe26f845c4ebe9a10f5a25b067e4882b95a375630390c39df7e8012ba2364 --dir /mnt/disk1",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(folders) == 0 {
				return protocol.Errorf(protocol.InvalidArgument, "name the disk with --dir FOLDER; `ashlar block get` reads from the cluster")
			}
			if folders, err = disks.ExpandFolders(folders...); err != nil {
				return err
			}
			hashes := make([]protocol.Hash, len(args))
			for i, digits := range args {
				if hashes[i], err = protocol.ParseHash(digits); err != nil {
					return err
				}
			}
			keys, err := keyFrom.Load(cmd.Context(), a)
			if err != nil {
				return err
			}
			return heal.Cat(cmd.Context(), a.Out, folders, keys, hashes)
		},
	}
	cmd.Flags().StringArrayVar(&folders, "dir", nil, "`folder` of a server or blockserver; can be repeated")
	keyFrom.Add(cmd)
	return cmd
}
