package bucket

import (
	"fmt"
	"iter"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

func lifecycleDryRunCommand(a *app.App) *cobra.Command {
	var ahead string
	var onlyTotals bool
	cmd := &cobra.Command{
		Use: "dry-run BUCKET [FILE]", Short: "List what rules would delete", Args: cobra.RangeArgs(1, 2),
		Long: "dry-run lists what the bucket's rules, or those of a file, would delete, and the totals of each\n" +
			"rule. It changes nothing. The action is object, hide (the object gets a delete marker), noncurrent,\n" +
			"marker or upload. Versions under object lock are listed as locked.\n\n" +
			"--in evaluates the bucket as it is now, but that many days later. It leaves out what becomes due only\n" +
			"because something else expires. With -o json, each line is an item, and the last one has the totals.",
		Example: "  ashlar lifecycle dry-run docs rules.yaml\n  ashlar lifecycle dry-run docs --in 30d --totals",
		RunE: func(cmd *cobra.Command, args []string) error {
			days, err := apply.ParseDays(ahead)
			if err != nil {
				return protocol.Errorf(protocol.InvalidArgument, "--in must be %w", err)
			}
			var rules *lifecycle.Config
			if len(args) > 1 {
				read, err := readRulesFile(a, args[1])
				if err != nil {
					return err
				}
				rules = &read
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				ctx, bucket := cmd.Context(), cmdutil.BucketArgument(args)
				if rules != nil {
					noteEffects(ctx, a, c, bucket, *rules)
				} else if stored, err := c.Lifecycle(ctx, bucket); err == nil { // The preview reports an error.
					noteEffects(ctx, a, c, bucket, stored)
				}
				return printExpiries(a, c.PreviewLifecycle(ctx, bucket, rules, int(days)), onlyTotals)
			})
		},
	}
	cmd.Flags().StringVar(&ahead, "in", "0d", "look this many `days` ahead, as in 30d")
	cmd.Flags().BoolVar(&onlyTotals, "totals", false, "print only the totals")
	return cmd
}

func printExpiries(a *app.App, expiries iter.Seq2[client.Expiry, error], onlyTotals bool) error {
	rows, totals := a.Screen.NewRows(len("noncurrent"), len("1023 KiB"), text.TimeWidth, len("rule-100")), report.ExpiryTotals{}
	for e, err := range expiries {
		if err != nil {
			return err
		}
		switch {
		case onlyTotals:
		case a.Screen.JSON:
			if err := a.Screen.PrintJSONLine(e); err != nil {
				return err
			}
		default:
			if len(totals) == 0 {
				rows.Print("ACTION", "SIZE", "MODIFIED", "RULE", "NAME")
			}
			name := text.SafeName(e.Name)
			if e.ID != "" {
				name += " (" + text.SafeName(e.ID) + ")"
			}
			rows.Print(report.ExpiryAction(e), text.Size(uint64(e.Size)), text.Time(e.Modified.Local()), text.SafeName(e.Rule), name)
		}
		totals.Add(e)
	}
	return printExpiryTotals(a, totals, !onlyTotals)
}

func printExpiryTotals(a *app.App, totals report.ExpiryTotals, afterItems bool) error {
	switch {
	case a.Screen.JSON:
		return a.Screen.PrintJSONLine(map[string]report.ExpiryTotals{"totals": totals})
	case len(totals) == 0:
		a.Screen.Printf("nothing would expire\n")
		return nil
	case afterItems:
		a.Screen.Printf("\n")
	}
	rows := [][]string{{"RULE", "ACTION", "COUNT", "SIZE"}}
	for _, t := range totals {
		rows = append(rows, []string{text.SafeName(t.Rule), t.Action, fmt.Sprint(t.Count), text.Size(uint64(t.Bytes))})
	}
	return a.Screen.PrintTable(rows)
}
