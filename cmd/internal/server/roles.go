package server

import (
	"context"
	"sync"

	"github.com/ashlar/ashlar/cmd/internal/server/role"
)

// RunRole is [Run] for a process with a single role, which serve runs until ctx is done. An error has the type
// *Failure if the server's folders say more.
func RunRole(ctx context.Context, cfg role.Config, serve func(context.Context, *role.Process) error) error {
	p := role.Open(cfg)
	cfg.Notifier.RecordStart(ctx)
	notifying, stopNotifying := context.WithCancel(ctx)
	var notifier sync.WaitGroup
	notifier.Go(func() { cfg.Notifier.Run(notifying, p.Observe) })
	go p.KeepLogging(notifying) // It may outlast the server, while it waits for a disk.
	err := RunUntilStopped(ctx, cfg.Logger, StopTimeout, func(ctx context.Context) error { return serve(ctx, p) })
	stopNotifying()
	notifier.Wait()
	cfg.Notifier.RecordStop()
	cause := err
	if ctx.Err() != nil {
		cause = nil // It was asked to stop.
	}
	if found := p.Close(ctx, cause); len(found) > 0 {
		return &Failure{err, found}
	}
	return err
}
