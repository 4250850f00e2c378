package cluster

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// clusterSetCommand makes `ashlar cluster set`.
func clusterSetCommand(a *app.App) *cobra.Command {
	var copies, quorum, code, blockSize, encryption string
	var redundancy cmdutil.RedundancyFlags
	cmd := &cobra.Command{
		Use: "set", Short: "Show or change the replication factor and the write quorum, or require encryption", Args: cobra.NoArgs,
		Long: "The replication factor is the number of copies of each block. The write quorum is how many of them\n" +
			"a write waits for. set changes both while the cluster runs, and existing blocks then gain or lose\n" +
			"copies in the background. Buckets with their own --copies keep them. set first says what that takes or\n" +
			"frees. It refuses what clearly does not fit, and needs --accept-less-redundancy if objects lose copies.\n" +
			"Without flags, set shows the current values.\n\n" +
			"An automatic replication factor is the number of nodes, up to 3. It follows nodes that join, and\n" +
			"nodes that you drain or remove. A node that does not respond never lowers it, and one that is too small\n" +
			"for a copy of the data waits.\n\n" +
			"An automatic quorum is 2. With fewer than three zones (machines), it is 1 if the first zone has\n" +
			"only one node. From three zones on, the copies of a quorum are in two different zones.\n\n" +
			"--code is the erasure code that buckets get when they are created, with --code-writes on. auto chooses\n" +
			"one for the nodes of that moment. A bucket gets copies if the nodes do not fit. Existing ones stay.\n\n" +
			"--block-size applies to new objects in buckets without their own block size. They are not deduplicated\n" +
			"against objects with another block size. A new cluster has 4MiB; an upgraded one keeps 1MiB.\n\n" +
			"--encryption required makes the cluster refuse servers with unencrypted folders, and offer SSE-S3. It is\n" +
			"refused while a member has an unencrypted folder, and cannot be undone. See `ashlar cluster encrypt`.",
		Example: "  ashlar cluster set --copies 2 --dry-run\n  ashlar cluster set --copies auto --quorum auto",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			q := &pb.ClusterSetRequest{}
			if q.Redundancy, q.AutoRedundancy, err = parseNumberOrAuto(cmd, "copies", copies); err != nil {
				return err
			}
			if q.Quorum, q.AutoQuorum, err = parseNumberOrAuto(cmd, "quorum", quorum); err != nil {
				return err
			}
			if config.IsGiven(cmd, "code") {
				if q.NewBuckets, err = apply.ParseNewBuckets(code); err != nil {
					return protocol.Errorf(protocol.InvalidArgument, "--code must be %w", err)
				}
			}
			if config.IsGiven(cmd, "block-size") {
				if q.DefaultBlockSize, err = bucketsetting.ParseDefaultBlockSize(blockSize); err != nil {
					return protocol.Errorf(protocol.InvalidArgument, "--block-size must be %w", err)
				}
			}
			if q.RequireEncryption = config.IsGiven(cmd, "encryption"); q.RequireEncryption && encryption != "required" {
				return protocol.Errorf(protocol.InvalidArgument, "--encryption must be required, not %s; the requirement cannot be undone",
					protocol.Quote(encryption))
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				ctx := cmd.Context()
				err := redundancy.ShowPlan(a, func(hasConsent bool) (*pb.RedundancyPlan, error) {
					if !config.IsGiven(cmd, "copies") {
						return nil, nil
					}
					q.AcceptLessRedundancy = hasConsent
					return admin.New(c).PlanRedundancy(ctx, q)
				})
				if err != nil || redundancy.DryRun {
					return err
				}
				resp, err := admin.New(c).SetRedundancy(ctx, q)
				if err != nil {
					return err
				}
				a.Screen.Warn(report.WarnOfFewNodes(ctx, c, int(resp.GetAfter().GetRedundancy())))
				a.Screen.Warn(report.WarnOfNewBuckets(ctx, c))
				return printRedundancy(a, resp)
			})
		},
	}
	cmd.Flags().StringVar(&copies, "copies", "", fmt.Sprintf("the replication factor: a `number` from 1 to %d, or auto", protocol.MaxRedundancy))
	cmd.Flags().StringVar(&quorum, "quorum", "", "the write quorum: a `number` up to the replication factor, or auto")
	cmd.Flags().StringVar(&code, "code", "", "the erasure `code` of new buckets: auto, K+M such as 4+2, or off")
	cmd.Flags().StringVar(&blockSize, "block-size", "", "the default block `size`, 128KiB to 8MiB")
	cmd.Flags().StringVar(&encryption, "encryption", "", "`required`: permanently refuse servers with an unencrypted folder")
	redundancy.Bind(cmd)
	return cmd
}

// parseNumberOrAuto reads the text of a flag. It returns zeros if the flag is not given.
func parseNumberOrAuto(cmd *cobra.Command, flag, text string) (number uint32, auto bool, err error) {
	if !config.IsGiven(cmd, flag) {
		return 0, false, nil
	}
	if number, err = apply.ParseNumberOrAuto(text); err != nil {
		return 0, false, protocol.Errorf(protocol.InvalidArgument, "--%s must be %w", flag, err)
	}
	return number, number == 0, nil
}

func printRedundancy(a *app.App, resp *pb.ClusterSetAnswer) error {
	before, after := resp.GetBefore(), resp.GetAfter()
	if a.Screen.JSON {
		return a.Screen.PrintJSON(map[string]any{
			"redundancy": after.GetRedundancy(), "auto_redundancy": after.GetAutoRedundancy(),
			"quorum": after.GetQuorum(), "auto_quorum": after.GetAutoQuorum(), "quorum_zones": after.GetQuorumZones(), "sweep": resp.GetSweep(),
			"block_size":          cmp.Or(resp.GetDefaultBlockSize(), protocol.DefaultBlockSize),
			"encryption_required": resp.GetEncryptionRequired(), "code": apply.NewBucketsText(resp.GetNewBuckets()),
		})
	}
	quorum := numberOrAutoText(after.GetQuorum(), after.GetAutoQuorum())
	if zones := after.GetQuorumZones(); zones > 1 {
		quorum += fmt.Sprintf(", in at least %d zones", zones)
	}
	rows := [][]string{{"replication factor", numberOrAutoText(after.GetRedundancy(), after.GetAutoRedundancy())}, {"write quorum", quorum}}
	if n := resp.GetNewBuckets(); n.SizeVT() > 0 {
		rows = append(rows, []string{"code of new buckets", apply.NewBucketsText(n)})
	}
	if resp.GetEncryptionRequired() {
		rows = append(rows, []string{"encryption", "required"})
	}
	rows = append(rows, []string{"block size", bucketsetting.DefaultBlockSizeText(resp.GetDefaultBlockSize())})
	err := a.Screen.PrintTable(rows)
	fleet.NoteLowerRedundancy(a, before, after)
	if resp.GetSweep() > 0 && before.GetRedundancy() != after.GetRedundancy() {
		a.Screen.Notef("existing blocks gain or lose copies in the background; `ashlar job show sweep-%d` shows the progress", resp.GetSweep())
	}
	return err
}

func numberOrAutoText(n uint32, auto bool) string {
	if auto {
		return fmt.Sprintf("%d (automatic)", n)
	}
	return fmt.Sprint(n)
}
