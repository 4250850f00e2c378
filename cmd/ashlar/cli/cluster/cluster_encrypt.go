package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/encryptcluster"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

func clusterEncryptCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "encrypt", Short: "Move all data to encrypted disks, while the cluster serves", Args: cobra.NoArgs,
		Long: "encrypt converts a cluster that has unencrypted folders. First restart each machine with a root key and\n" +
			"with new, empty folders beside its old ones. With separate roles, let new servers with a root key join.\n\n" +
			"For each encrypted node, encrypt drains and removes an unencrypted one of the same zone. The metaservers\n" +
			"move too. It shows its progress, lists the disks to erase, and ends by requiring encryption, which\n" +
			"cannot be undone. You can interrupt it and run it again.\n\n" +
			"One spare disk is enough: if unencrypted folders are left, encrypt exits with 4 and names them. Erase the\n" +
			"disk that has become free, add it as a new one, and run encrypt again.",
		Example: "  ashlar server /srv/old1 /srv/old2 /srv/new1 /srv/new2 --root-key-file /etc/ashlar/root.key\n  ashlar cluster encrypt",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return fleet.WithClient(cmd.Context(), a, func(ctx context.Context, d fleet.Client) error {
				cfg := encryptcluster.Config{
					Client: d.Cluster, ListFolders: d.ListFolders, Progress: func(line string) { a.Screen.Notef("%s", line) },
					Apply: func(ctx context.Context, plan *pb.LayoutPlanAnswer, reason string) (*pb.LayoutApplyAnswer, error) {
						c := admin.New(d.Cluster)
						noteRedundancy := fleet.WatchRedundancy(ctx, a, c)
						defer noteRedundancy()
						return fleet.ApplyOrSwap(ctx, a, c, plan, reason)
					},
				}
				return encryptcluster.RunAndBackUp(ctx, a, cfg, printConversion)
			})
		},
	}
}

func printConversion(a *app.App, leftovers []encryptcluster.Leftover, isRequired bool) error {
	if a.Screen.JSON {
		return a.Screen.PrintJSON(map[string]any{"encryption_required": isRequired, "erase": append([]encryptcluster.Leftover{}, leftovers...)})
	}
	if isRequired {
		a.Screen.Printf("The cluster is encrypted, and admits no unencrypted folder any more.\n")
	}
	if len(leftovers) == 0 {
		return nil
	}
	rows := [][]string{{"SERVER", "ADDRESS", "ZONE", "FOLDERS"}}
	for _, l := range leftovers {
		server, folders := "metaserver", "its --dir"
		if l.Node != 0 {
			server, folders = fmt.Sprintf("node %d", l.Node), "see its server's log, unless it is erased already"
		}
		if len(l.Folders) > 0 {
			folders = text.SafeName(strings.Join(l.Folders, " "))
		}
		rows = append(rows, []string{server, l.Address, cmdutil.TextOrDash(l.Zone), folders})
	}
	a.Screen.Printf("Erase the disks of these unencrypted folders, which have left the cluster:\n\n")
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	a.Screen.Printf("\nThe list lacks the metaservers that an earlier run has removed, and each unencrypted --metadata-dir.\n" +
		"Erase their disks too. Deleted files stay readable, so overwrite each whole disk, unless a folder in use\n" +
		"shares it. If you cannot, run `ashlar certificate replace-authority` at the end and replace all access\n" +
		"keys: the disks may have them.\n")
	return nil
}
