package server

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// minSetupPause is the shortest time between two comparisons of the cluster with a setup that is not in force.
	minSetupPause = 5 * time.Second
	// setupPauseFactor makes the pause that much longer than the comparison, which is slow for a large file.
	setupPauseFactor = 20
)

func (s *runningServer) setup() *apply.Setup { return s.cfg.Setup.AtStartOf(s.machine.Name()) }

// rememberSetup has the cluster remember the setup as soon as the upgrade is finalized.
func (s *runningServer) rememberSetup(ctx context.Context) {
	for pause := time.Duration(0); s.setupAwaitsFinalization && sleep.For(ctx, pause); {
		began := time.Now()
		if s.setup().Remember(ctx, s.client) {
			return
		}
		pause = max(minSetupPause, setupPauseFactor*time.Since(began))
	}
}

// recordSetup keeps a finding for what the start has skipped, until the cluster is as the setup declares. It changes
// nothing else, because that would undo an operator's commands at an unexpected time. The first attempt is made before
// it returns, and the others by follow.
func (s *runningServer) recordSetup(ctx context.Context) (follow func() error) {
	record := func(remaining []apply.Change) (isDone bool) {
		ctx, cancel := context.WithTimeout(ctx, recordTimeout)
		defer cancel()
		err := apply.Record(ctx, s.client, s.machine.Name(), remaining)
		if err != nil {
			s.logger.Debug("could not record what differs from the setup; will try again", "err", err)
		}
		return err == nil && len(remaining) == 0
	}
	remaining := s.setupSkipped
	isDone := record(remaining)
	return func() error {
		for pause := minSetupPause; !isDone && sleep.For(ctx, pause); isDone = record(remaining) {
			if len(remaining) == 0 {
				continue
			}
			began := time.Now()
			if now, err := s.setup().ListRemaining(ctx, s.client, s.setupSkipped); err == nil {
				remaining, pause = now, max(minSetupPause, setupPauseFactor*time.Since(began))
			}
		}
		return nil
	}
}
