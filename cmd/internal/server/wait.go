package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// retryPause is the time between two attempts to reach the cluster.
	retryPause = 250 * time.Millisecond
	// remindEvery is the interval between log lines about the wait.
	remindEvery = 30 * time.Second

	// WaitingForCluster is the usual message of AwaitCluster.
	WaitingForCluster = "waits for the cluster; check --endpoints if its metaservers run"
)

// AwaitCluster calls try until it has succeeded, has failed for a reason that waiting does not fix, or ctx is done.
// Meanwhile it logs the message waiting.
func AwaitCluster(ctx context.Context, logger *slog.Logger, waiting string, try func(context.Context) error) error {
	var said time.Time
	for {
		err := try(ctx)
		switch protocol.KindOf(err) {
		case protocol.Unavailable, protocol.NotLeader, protocol.Busy:
		default:
			return err
		}
		if time.Since(said) >= remindEvery {
			said = time.Now()
			logger.Warn(waiting, "error", err)
		}
		if !sleep.For(ctx, retryPause) {
			return ctx.Err()
		}
	}
}

// awaitOwnName waits while DNS does not know the host of --listen. An orchestrator may publish it after the start.
func awaitOwnName(ctx context.Context, host string, logger *slog.Logger) error {
	var said time.Time
	for {
		_, err := net.DefaultResolver.LookupIPAddr(ctx, host)
		if unknown := new(net.DNSError); !errors.As(err, &unknown) {
			return nil
		}
		if time.Since(said) >= remindEvery && ctx.Err() == nil {
			said = time.Now()
			logger.Warn("waits until the name in --listen resolves", "error", err)
		}
		if !sleep.For(ctx, retryPause) {
			return ctx.Err()
		}
	}
}
