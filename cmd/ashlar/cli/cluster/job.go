package cluster

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
)

// JobCommand makes `ashlar job`.
func JobCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "job",
		Short: "Show and cancel background jobs, such as rebalancing and drains",
		Long: "A job is a long-running background operation. After a change of the layout, a sweep (rebalancing) moves\n" +
			"the blocks to the nodes that the new layout chooses. A drain moves all blocks off a node. A delete, a\n" +
			"copy and a move work on the objects of a prefix, after `ashlar rm -r`, `cp -r` and `mv -r`. A lifecycle\n" +
			"job applies the rules of a bucket, a restore follows `ashlar snapshot restore`, an undo\n" +
			"`ashlar undo`, and a fork `ashlar bucket fork`. The speeds and the remaining time are estimates of the leader.",
	}
	cmd.AddCommand(jobListCommand(a), jobShowCommand(a), jobCancelCommand(a))
	return cmd
}

func jobListCommand(a *app.App) *cobra.Command {
	var ended bool
	cmd := &cobra.Command{
		Use: "list", Example: "  ashlar job list --ended", Short: "List running jobs", Args: cobra.NoArgs,
		RunE: runWithAdmin(a, func(ctx context.Context, c *admin.Client, _ []string) error {
			list, err := c.Jobs(ctx, ended)
			if err != nil {
				return err
			}
			jobs := report.JobsOf(list)
			return a.Screen.PrintResultTable(jobs, jobRows(jobs))
		}),
	}
	cmd.Flags().BoolVar(&ended, "ended", false, "also list jobs that have finished or were canceled recently")
	return cmd
}

// jobRows returns a table of jobs.
func jobRows(jobs []report.Job) [][]string {
	rows := [][]string{{"JOB", "KIND", "ABOUT", "STATE", "PROGRESS", "WAITS FOR"}}
	for _, j := range jobs {
		progress := "-"
		if j.State == "running" && j.MovesBlocks() {
			progress = j.ProgressText()
		}
		rows = append(rows, []string{j.ID, j.Kind, cmdutil.TextOrDash(j.About), j.State, progress, cmdutil.TextOrDash(j.WaitsFor)})
	}
	return rows
}

func jobShowCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "show ID", Example: "  ashlar job show drain-2", Short: "Show one job", Args: cobra.ExactArgs(1),
		RunE: runWithAdmin(a, func(ctx context.Context, c *admin.Client, args []string) error {
			list, err := c.Jobs(ctx, true)
			if err != nil {
				return err
			}
			for _, j := range report.JobsOf(list) {
				if j.ID == args[0] {
					return printJob(a, j)
				}
			}
			return protocol.Errorf(protocol.NotFound, "there is no job %s; `ashlar job list --ended` lists all jobs", protocol.Quote(args[0]))
		}),
	}
}

func printJob(a *app.App, j report.Job) error {
	rows := [][]string{
		{"job", j.ID + ", " + j.Kind + ", " + j.About},
		{"state", j.State},
		{"started", cmdutil.TimeText(j.StartedUnixMs)},
	}
	if j.State == "running" {
		rows = append(rows, []string{"progress", j.ProgressText()}, []string{"waits for", cmdutil.TextOrDash(j.WaitsFor)})
	} else {
		rows = append(rows, []string{"ended", cmdutil.TimeText(j.EndedUnixMs)})
	}
	return a.Screen.PrintResultTable(j, rows)
}

func jobCancelCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "cancel ID", Example: "  ashlar job cancel sweep-7", Short: "Cancel a job", Args: cobra.ExactArgs(1),
		Long: "cancel stops a job. A canceled sweep still moves the blocks that it has already marked; other\n" +
			"blocks stay where they are until the next change of the layout. After a canceled drain, the node\n" +
			"accepts blocks again. A canceled delete, copy or move stops, but what it has done stays done.\n" +
			"A canceled fork stays incomplete. Only operators cancel jobs, but a key can also cancel a fork that\n" +
			"it may start, or one of a bucket whose snapshots it may delete.",
		RunE: runWithAdmin(a, func(ctx context.Context, c *admin.Client, args []string) error {
			if err := c.CancelJob(ctx, args[0]); err != nil {
				return err
			}
			return a.Screen.PrintResult(map[string]any{"id": args[0], "canceled": true}, "canceled job %s\n", args[0])
		}),
	}
}
