package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/replicate"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/terminal"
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
			return withClient(cmd, a, func(c *client.Client) error {
				all, err := replicate.ReadStatus(cmd.Context(), c)
				if err != nil {
					return err
				}
				return printReplicas(a, all)
			})
		},
	}
}

func replicatePromoteCommand(a *app.App) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "promote BUCKET... | --all", Short: "End the replication into buckets, for a failover",
		Long: "promote ends the replication into buckets of this cluster. Afterwards no replicator can change them,\n" +
			"also none that is still running. It does not need the source, and changes no object.\n\n" +
			"It prints the version for `ashlar replicate --rejoin`, with which the old source follows this cluster.",
		Example: "  ashlar replicate promote --all\n  ashlar replicate promote photos",
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return protocol.Errorf(protocol.InvalidArgument, "name the buckets to promote, or give --all")
			}
			return withClient(cmd, a, func(c *client.Client) error {
				replicas, err := replicate.ReadStatus(cmd.Context(), c)
				for i := 0; all && i < len(replicas); i++ {
					args = append(args, replicas[i].Bucket)
				}
				for i := 0; err == nil && i < len(args); i++ {
					_, err = replicate.Promote(cmd.Context(), c, bucketArgument(args[i:]))
				}
				if err == nil {
					replicas, err = replicate.ReadStatus(cmd.Context(), c)
				}
				if err != nil {
					return err
				}
				return printReplicas(a, replicas)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "promote all replicated buckets")
	return cmd
}

// rejoin tells a former source how it can follow this cluster.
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

func printReplicas(a *app.App, all []replicate.Status) error {
	switch {
	case a.Screen.JSON:
		return a.Screen.PrintJSON(map[string]any{"buckets": append([]replicate.Status{}, all...), "rejoin": listRejoins(all)})
	case len(all) == 0:
		a.Screen.Printf("no bucket of this cluster is replicated from another one; see `ashlar replicate --help`\n")
		return nil
	}
	rows := [][]string{{"BUCKET", "STATE", "LAG", "PENDING", "SIZE", "LEFT OUT", "REPORTED"}}
	for _, s := range all {
		lag, about := "-", ""
		if !s.Current.IsZero() {
			lag = max(time.Since(s.Current), 0).Round(time.Second).String()
		}
		if s.Comparing && s.Phase != protocol.PhasePromoted {
			about = "~"
		}
		rows = append(rows, []string{
			s.Bucket, s.Phase, lag, about + fmt.Sprint(s.PendingChanges), about + terminal.FormatBytes(s.PendingBytes), fmt.Sprint(s.Conflicts + s.Failures), localTime(s.Reported),
		})
	}
	if err := a.Screen.PrintTable(rows); err != nil {
		return err
	}
	for _, s := range all {
		printReplicaProblems(a, s.Bucket, s.Error, s.Conflicts, s.Failures)
		for _, l := range s.LeftOut {
			a.Screen.Printf("  %s: %s\n", terminal.SafeName(l.Name), terminal.SafeName(l.Why))
		}
	}
	for _, r := range listRejoins(all) {
		if !r.Version.IsZero() {
			a.Screen.Printf("to fail back, run this with your filters in cluster %s: ashlar replicate --rejoin %s\n", r.Source, r.Version)
		}
		if len(r.Incomplete) > 0 {
			a.Screen.Printf("these buckets had never caught up, so replicate them back with --start-over instead of --rejoin: %s\n", strings.Join(r.Incomplete, ", "))
		}
	}
	return nil
}
