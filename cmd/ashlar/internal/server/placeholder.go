package server

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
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
