package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/logging/load"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

var topTables = []string{"key", "user", "bucket", "address", "operation", "disk", "gateway"}

// TopCommand makes `ashlar top`.
func TopCommand(a *app.App) *cobra.Command {
	var (
		by, order string
		limit     int
		once      bool
	)
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show who is loading the store, and the slowest disks",
		Long: "top shows the S3 requests of all gateways in the last five seconds, by key, user, bucket, address and\n" +
			"operation, and the slowest disks. It refreshes every second until you interrupt it, and warns if a\n" +
			"gateway is missing. It needs the rights of an operator.\n\n" +
			"STS sessions count for their parent, and wrong signatures as (unauthenticated). Commands and the\n" +
			"Go SDK use no gateway, so they show only in the load of the disks.",
		Example: "  ashlar top\n  ashlar top --by key --sort bytes --limit 20\n  ashlar top --once -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if by != "" && !slices.Contains(topTables, by) {
				return protocol.Errorf(protocol.InvalidArgument, "--by must be one of %s; not %s", strings.Join(topTables, ", "), protocol.Quote(by))
			}
			if limit < 1 || limit > load.MaxLimit {
				return protocol.Errorf(protocol.InvalidArgument, "--limit must be 1 to %d, not %d", load.MaxLimit, limit)
			}
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				show := func(ctx context.Context) error {
					l, err := report.ReadLoad(ctx, c, order, limit)
					switch {
					case err != nil:
						return err
					case a.Screen.JSON:
						return printEscapedJSON(a, l)
					case !once && !a.Screen.ClearPage():
						a.Screen.Printf("\n")
					}
					return printLoad(a, l, by)
				}
				if once {
					return show(cmd.Context())
				}
				return a.PollLeader(cmd.Context(), time.Second, show)
			})
		},
	}
	cmd.Flags().StringVar(&by, "by", "", "print only this `table`: "+strings.Join(topTables, ", "))
	cmd.Flags().StringVar(&order, "sort", "requests", "the `order` of the rows: requests, bytes, errors or latency")
	cmd.Flags().IntVar(&limit, "limit", 5, "the number of `rows` in each table")
	cmd.Flags().BoolVar(&once, "once", false, "print once and exit")
	return cmd
}

// printEscapedJSON prints one line of JSON. Printf also escapes the control characters that JSON allows, such as U+009B.
func printEscapedJSON(a *app.App, v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return err
	}
	a.Screen.Printf("%s\n", line)
	return a.Screen.WriteError()
}

func printLoad(a *app.App, l report.Load, by string) error {
	reporting := slices.DeleteFunc(slices.Clone(l.Gateways), func(g report.GatewayLoad) bool { return g.State != "reporting" })
	a.Screen.Printf("%s  %s, last %.0f seconds\n", time.Now().Format(time.RFC3339), text.Count(len(reporting), "gateway"), l.WindowSeconds)
	a.Screen.Printf("not counted: %s\n", l.NotCounted)
	for _, warning := range l.Warnings {
		a.Screen.Printf("warning: %s\n", warning)
	}
	requests := [][]string{{"BY"}}
	for _, heading := range report.LoadColumns {
		requests[0] = append(requests[0], strings.ToUpper(heading))
	}
	requests[0] = append(requests[0], "NAME")
	requests = append(requests, slices.Concat([]string{"total"}, l.Total.Cells(), []string{"-"}))
	for i, rows := range [][]report.LoadRow{l.Keys, l.Users, l.Buckets, l.Addresses, l.Operations} {
		for _, row := range rows {
			if by == "" || by == topTables[i] {
				requests = append(requests, slices.Concat(topTables[i:i+1], row.Cells(), []string{row.Label()}))
			}
		}
	}
	tables := [][][]string{requests}
	if by == "disk" || by == "" && len(l.Disks) > 0 {
		disks := [][]string{{"NODE", "ZONE", "OPS/S", "LATENCY", "DISK"}}
		for _, d := range l.Disks {
			latency := report.FormatLatency(d.Mean)
			if d.Slow {
				latency += " (slow)"
			}
			disks = append(disks, []string{fmt.Sprint(d.Node), d.Zone, report.FormatRate(d.Operations), latency, d.Path})
		}
		tables = append(tables, disks)
	}
	if by == "gateway" {
		gateways := [][]string{{"ADDRESS", "STATE", "REQ/S", "GATEWAY"}}
		for _, g := range l.Gateways {
			gateways = append(gateways, []string{g.Address, g.State, report.FormatRate(g.Requests), g.Name})
		}
		tables = append(tables, gateways)
	}
	for _, table := range tables {
		a.Screen.Printf("\n")
		if err := a.Screen.PrintTable(table); err != nil {
			return err
		}
	}
	return a.Screen.WriteError()
}
