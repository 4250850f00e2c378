package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/server/fleet"
	"github.com/ashlar/ashlar/protocol"
)

func nodeMayStopCommand(a *app.App) *cobra.Command {
	var limit int
	cmd := nodeVerbCommand(a, "may-stop N", "Check whether it is safe to stop a node now", func(ctx context.Context, c *client.Client, n uint32) error {
		resp, err := admin.New(c).MayStop(ctx, n, limit)
		if err != nil {
			return err
		}
		s := report.StopOf(n, resp)
		if err := (nodePrinter{a}).MayStop(s); err != nil || s.MayStop {
			return err
		}
		if s.AlwaysNeeded {
			return protocol.Errorf(protocol.PreconditionFailed,
				"node %d may not stop, and %w: %s. Add servers or redundancy first, or stop it and accept the outage", n, app.ErrAlwaysNeeded, s.Why)
		}
		return protocol.Errorf(protocol.PreconditionFailed, "node %d may not stop now: %s", n, s.Why)
	})
	cmd.Long = "may-stop says whether every block stays readable, and writes go on, if you stop a node now. It exits\n" +
		"with 0 for yes, with 4 for not yet, and with 13 if waiting does not help, for example because a\n" +
		"bucket keeps only one copy. It then names that bucket. The result is valid only for this moment.\n" +
		"`ashlar node maintenance` makes the same check and reserves the permission.\n" +
		"Copies that clients are still writing are no reason for a no, if they arrive within seconds.\n\n" +
		"The result is also no if the cluster would stop. A node of `ashlar server` stops with the whole\n" +
		"process, so the result is for all disks and metaservers of that machine.\n\n" +
		"A stripe of the erasure code K+M with all its shards counts as M+1 copies."
	cmd.Example = "  ashlar node may-stop 3 && echo yes"
	cmd.Flags().IntVar(&limit, "limit", fleet.DefaultCriticalBlocks, "list at most this many `blocks`")
	return cmd
}

func (a nodePrinter) MayStop(s report.Stop) error {
	switch {
	case a.Screen.JSON:
		return a.Screen.PrintJSON(s)
	case s.MayStop:
		a.Screen.Printf("yes\n")
	default:
		a.Screen.Printf("no: %s\n", s.Why)
	}
	for _, h := range s.Critical {
		a.Screen.Printf("%s\n", h)
	}
	if more := s.CriticalBlocks - min(uint64(len(s.Critical)), s.CriticalBlocks); more > 0 && len(s.Critical) > 0 {
		a.Screen.Printf("and %d more\n", more)
	}
	return nil
}
