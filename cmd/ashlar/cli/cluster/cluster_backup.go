package cluster

import (
	"context"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
)

func clusterBackupCommand(a *app.App) *cobra.Command {
	var named string
	var intoBlocks, plain bool
	cmd := &cobra.Command{
		Use:   "backup (FILE | --into-blocks)",
		Short: "Back up the metadata to a file, or into the cluster's blocks",
		Long: "backup copies the metadata of the cluster to a new file. Clients can write meanwhile. The file\n" +
			"contains every change that was acknowledged before the command began: the names of objects, their\n" +
			"lists of blocks, and the content of small objects, which is stored in the metadata. It does not\n" +
			"contain blocks; `ashlar export` backs up the objects.\n\n" +
			"If the cluster has a recovery key, the file also contains its secrets, encrypted for this key: the CA\n" +
			"of the certificates, and the key that protects access keys.\n\n" +
			"The file of an encrypted cluster is encrypted whole for the recovery key, unless you add --plain.\n\n" +
			"If FILE is -, the backup goes to standard output, so that it can leave a container. It is complete only\n" +
			"if the exit code is 0.\n\n" +
			"`ashlar metaserver --restore-from FILE` starts a new group of metaservers from this file.\n\n" +
			"With --into-blocks, the leader makes its automatic backup now, and the command waits for it. That is\n" +
			"the backup that `ashlar rebuild` finds. Garbage that the previous backup references can then be deleted.",
		Example: "  ashlar cluster backup /backups/ashlar-monday\n  ashlar cluster backup - > ashlar-monday\n  ashlar cluster backup --into-blocks",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if intoBlocks == (len(args) == 1) {
				return protocol.Errorf(protocol.InvalidArgument, "say where the backup goes: either a FILE, or --into-blocks")
			}
			if intoBlocks {
				return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return backUpIntoBlocks(cmd.Context(), a, c) })
			}
			if err := checkBackupPlace(a, args[0]); err != nil {
				return err
			}
			err := a.WithLeaderOf(cmd.Context(), named, func(ctx context.Context, c *admin.Client, addr string) error {
				return writeBackup(ctx, a, c, addr, args[0], plain)
			})
			if err != nil {
				return err
			}
			a.Screen.Notef("this backup has only the metadata, and no blocks: it does not help if the disks are lost; `ashlar export TARGET` backs up the objects")
			return nil
		},
	}
	cmd.Flags().StringVar(&named, "admin", "", "admin `address` of any metaserver (default: found through --endpoints)")
	cmd.Flags().BoolVar(&intoBlocks, "into-blocks", false, "make the automatic backup now, into the cluster's own blocks")
	addPlainFlag(cmd, &plain)
	cmd.MarkFlagsMutuallyExclusive("into-blocks", "plain")
	return cmd
}

func backUpIntoBlocks(ctx context.Context, a *app.App, c *client.Client) error {
	version, err := backup.Await(ctx, c)
	if err != nil {
		return err
	}
	return a.Screen.PrintResult(map[string]any{"version": version.String()},
		"backed up the metadata of version %s into the cluster's blocks\n", version)
}

func writeBackup(ctx context.Context, a *app.App, c *admin.Client, addr, path string, plain bool) (err error) {
	var b backup.Written
	write := func(out io.Writer) (err error) {
		b, err = backup.Write(ctx, c, addr, out, plain)
		return err
	}
	var size int64
	if path == standardOutput {
		err = write(a.Out)
	} else {
		size, err = backup.CreateFile(path, write)
	}
	switch {
	case err != nil:
		return err
	case path == standardOutput:
		a.Screen.Notef("wrote the metadata of cluster %s to standard output", b.Cluster)
	case a.Screen.JSON:
		out := map[string]any{"file": path, "bytes": size, "cluster": b.Cluster.String()}
		if b.Secrets != nil {
			out["recovery_key_ends_in"] = b.Secrets.KeyName()
		}
		if b.Public != nil {
			out["encrypted"], out["recovery_key_ends_in"] = true, sealed.NameOf(b.Public)
		}
		return a.Screen.PrintJSON(out)
	default:
		a.Screen.Printf("%s: %s of metadata of cluster %s\n", path, text.Size(uint64(size)), b.Cluster)
	}
	if b.Public != nil {
		a.Screen.Notef("the file is encrypted; a restore needs the recovery key that ends in %s", sealed.NameOf(b.Public))
	}
	if b.Secrets != nil {
		a.Screen.Notef("the backup also has the secrets of the cluster, encrypted for the recovery key that ends in %s", b.Secrets.KeyName())
		return nil
	}
	if b.HasAuthority {
		a.Screen.Notef("the backup has no secrets, so after a restore, servers and clients have to join again; `ashlar cluster recovery-key` changes this for later backups")
	}
	return nil
}

// standardOutput is the FILE that names it.
const standardOutput = "-"

func checkBackupPlace(a *app.App, path string) error {
	if path == standardOutput {
		if terminal.IsTerminal(a.Out) {
			return protocol.Errorf(protocol.InvalidArgument,
				"a terminal would damage the backup; redirect the output to a file, and leave out -t of `kubectl exec` or `docker exec`")
		}
		return nil
	}
	if _, err := os.Lstat(path); err == nil {
		return protocol.Errorf(protocol.InvalidArgument, "%s exists, and a backup overwrites nothing; choose another name", protocol.Quote(path))
	}
	return nil
}

func addPlainFlag(cmd *cobra.Command, plain *bool) {
	cmd.Flags().BoolVar(plain, "plain", false, "do not encrypt the file, although the cluster is encrypted")
}
