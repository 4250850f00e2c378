package bucket

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func replicateStatusCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the progress and the lag of the replicated buckets", Args: cobra.NoArgs,
		Long: "status shows what replicators have last reported to this cluster, so it works while the source is\n" +
			"down. LAG is the age of the newest state of the source that has arrived: what a failover would lose.\n" +
			"A running replicator reports at least every 30 seconds.",
		Example: "  ashlar replicate status\n  ashlar replicate status -o json | jq '.buckets[].left_out'",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cmdutil.WithClient(cmd, a, func(c *client.Client) error {
				all, err := replicate.ReadStatus(cmd.Context(), c)
				if err != nil {
					return err
				}
				if a.Screen.JSON {
					return a.Screen.PrintJSON(describeReplicas(all))
				}
				err = printReplicas(a, all)
				printRejoins(a, all)
				return err
			})
		},
	}
}

// rejoin has what a former source needs to fail back from this cluster.
type rejoin struct {
	Source     string         `json:"source"`
	Version    client.Version `json:"version,omitzero"`
	Incomplete []string       `json:"incomplete,omitempty"`
}

func listRejoins(all []replicate.Status) []rejoin {
	rejoins := []rejoin{}
	for _, s := range all {
		if s.Phase == protocol.PhasePromoted && !slices.ContainsFunc(rejoins, func(r rejoin) bool { return r.Source == s.Source }) {
			version, incomplete := replicate.RejoinVersion(all, s.Source)
			rejoins = append(rejoins, rejoin{s.Source, version, incomplete})
		}
	}
	return rejoins
}

func describeReplicas(all []replicate.Status) map[string]any {
	return map[string]any{"buckets": append([]replicate.Status{}, all...), "rejoin": listRejoins(all)}
}

func printReplicas(a *app.App, all []replicate.Status) error {
	if len(all) == 0 {
		a.Screen.Printf("no bucket of this cluster is replicated from another one; see `ashlar replicate --help`\n")
		return nil
	}
	rows := [][]string{{"BUCKET", "STATE", "LAG", "PENDING", "SIZE", "LEFT OUT", "REPORTED"}}
	for _, s := range all {
		if s.Missing {
			rows = append(rows, []string{text.SafeName(s.Bucket), "missing", "-", "-", "-", "all", text.Time(s.Reported.Local())})
			continue
		}
		lag, about := "-", ""
		if !s.Current.IsZero() {
			lag = max(time.Since(s.Current), 0).Round(time.Second).String()
		}
		if s.Comparing && s.Phase != protocol.PhasePromoted {
			about = "~"
		}
		rows = append(rows, []string{
			s.Bucket, s.Phase, lag, about + fmt.Sprint(s.PendingChanges), about + text.Size(s.PendingBytes),
			fmt.Sprint(s.Conflicts + s.Failures), text.Time(s.Reported.Local()),
		})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	var lacks, notes []string
	for _, s := range all {
		lacks, notes = append(lacks, s.Lacks...), append(notes, s.Notes...)
		if s.Phase != protocol.PhasePromoted {
			printReplicaProblems(a, s.Bucket, s.Error, s.Conflicts, s.Failures)
		} else if s.Error != "" {
			a.Screen.Printf("%s: the last error before the promotion: %s\n", s.Bucket, text.SafeName(s.Error))
		}
		for _, l := range s.LeftOut {
			a.Screen.Printf("  %s: %s\n", text.SafeName(l.Name), text.SafeName(l.Why))
		}
	}
	printLines(a, "incomplete: ", slices.Compact(slices.Sorted(slices.Values(lacks))))
	printLines(a, "note: ", slices.Compact(slices.Sorted(slices.Values(notes))))
	return nil
}

func printRejoins(a *app.App, all []replicate.Status) {
	for _, r := range listRejoins(all) {
		if !r.Version.IsZero() {
			a.Screen.Printf("to fail back, run this with your filters in cluster %s: ashlar replicate --rejoin %s\n", r.Source, r.Version)
		}
		if len(r.Incomplete) > 0 {
			a.Screen.Printf("these buckets had never caught up, so a failback keeps what they lack; without a version for --rejoin, use --start-over: %s\n",
				strings.Join(r.Incomplete, ", "))
		}
	}
}
