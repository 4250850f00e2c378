package cmdutil

import (
	"context"
	"log/slog"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/systemd"
)

// StartService prepares the process to run a server: it opens the log, and begins to report
// to systemd. The caller reports Ready, and closes the service.
func StartService(ctx context.Context, a *app.App) (*slog.Logger, *systemd.Service, error) {
	a.DetachOutput()
	logger, err := a.NewLogger(slog.LevelInfo)
	if err != nil {
		return nil, nil, err
	}
	service := systemd.Start(ctx, a.Env)
	return service.Logger(logger), service, nil
}
