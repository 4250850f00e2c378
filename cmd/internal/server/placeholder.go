package server

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// errWaitIsOver stops the placeholder gateway.
var errWaitIsOver = errors.New("the wait is over")

// waitBehindPlaceholder calls wait. Meanwhile a placeholder gateway reports the server as live but not ready, so that no
// supervisor restarts it.
func (s *runningServer) waitBehindPlaceholder(ctx context.Context, address string, wait func(context.Context) error) error {
	cfg := s.cfg.Gateway
	cfg.AccessLog, cfg.MetricsListen = "", ""
	placeholder, err := openGatewayAt(gatewayPlace{address: address, flag: "s3-listen", machine: &gatewayMachine{}}, cfg)
	if err != nil {
		return err
	}
	defer placeholder.Close()
	placeholder.cfg.Obstacle = s.obstacle
	err = placeholder.Serve(ctx, func(ctx context.Context) (*client.Client, s3.Keys, error) {
		if err := wait(ctx); err != nil {
			return nil, nil, err
		}
		return nil, nil, errWaitIsOver
	}, nil)
	if errors.Is(err, errWaitIsOver) {
		return nil
	}
	return err
}

// slowOpen is how long the disks may take to open before the placeholder responds.
const slowOpen = 15 * time.Second

// openMachine opens the disks, which takes long if their metadata is checked or rebuilt.
func (s *runningServer) openMachine(ctx context.Context, address string) (err error) {
	opening, opened := context.WithCancel(ctx)
	var standingIn sync.WaitGroup
	standingIn.Go(func() {
		if sleep.For(opening, slowOpen) {
			// The real gateway reports a port that is taken.
			_ = s.waitBehindPlaceholder(ctx, address, func(context.Context) error {
				<-opening.Done()
				return nil
			})
		}
	})
	s.machine, err = machine.Open(s.cfg.Machine)
	opened()
	standingIn.Wait()
	return err
}
