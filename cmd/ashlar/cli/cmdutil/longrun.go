package cmdutil

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
)

// BindRetry adds --retry-for, and makes the context of cmd that of an outage.Run. cmd.RunE must be set.
func BindRetry(cmd *cobra.Command, a *app.App) {
	cfg := outage.Config{Notef: func(format string, args ...any) { a.Screen.Notef("ashlar: "+format, args...) }}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		defer cmd.SetContext(cmd.Context())
		err := outage.Run(cmd.Context(), cfg, func(ctx context.Context) error {
			cmd.SetContext(ctx)
			return run(cmd, args)
		})
		if errors.Is(err, outage.ErrGaveUp) {
			return app.WithHint(err, "check that it runs and can be reached at its address, then repeat the command to resume")
		}
		return err
	}
	BindRetryFlag(cmd, &cfg.Limit)
}

// BindRetryFlag adds --retry-for to a command that has its own loop. cmd.RunE must be set.
func BindRetryFlag(cmd *cobra.Command, limit *time.Duration) {
	cmd.Flags().DurationVar(limit, "retry-for", outage.DefaultLimit, "wait this `time` for a store that has stopped responding; 0 makes only a few attempts")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *limit < 0 {
			return protocol.Errorf(protocol.InvalidArgument, "--retry-for must be 0 or more, not %s", *limit)
		}
		return run(cmd, args)
	}
}

// BindBandwidth adds --bwlimit, and sets bytesPerSecond before the command runs. cmd.RunE must be set.
func BindBandwidth(cmd *cobra.Command, a *app.App, bytesPerSecond *int64) {
	rate := cmd.Flags().String("bwlimit", "", "limit the throughput to this `rate` per second, as in 10MiB or 100Mbit")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if *bytesPerSecond, err = ParseBandwidth(a, *rate); err != nil {
			return err
		}
		return run(cmd, args)
	}
}
