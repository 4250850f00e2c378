package miniomode

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/protocol"
)

// FindMovingServer returns the login of the server in MinIO mode. Of several, it takes the one whose move has not ended.
func FindMovingServer(ctx context.Context, a *app.App) (string, error) {
	var ended, unfinished []string
	var failure error
	for _, login := range a.LocalServers() {
		var status movestatus.Status
		switch err := control.Call(ctx, login, movestatus.Path, movestatus.Order{}, &status); {
		case errors.Is(err, control.ErrNoServer), protocol.KindOf(err) == protocol.Unsupported: // It is not in MinIO mode.
		case err != nil:
			failure = err
		case status.State == movestatus.Ended:
			ended = append(ended, login)
		default:
			unfinished = append(unfinished, login)
		}
	}
	switch {
	case len(unfinished) > 1:
		return "", protocol.Errorf(protocol.Conflict, "%d servers of this user are moving in from MinIO; stop all but one, or choose with ASHLAR_MINIO_MOVE at a restart",
			len(unfinished))
	case len(unfinished) == 1:
		return unfinished[0], nil
	case failure != nil:
		return "", failure
	case len(ended) > 0:
		return ended[0], nil
	}
	return "", app.WithHint(protocol.Errorf(protocol.Unavailable, "no `ashlar minio server` of this user runs on this machine"),
		"run this on the server's machine or in its container, as its user")
}

// AskServers returns the originals that clients are reading. A server that does not respond serves none.
func AskServers(ctx context.Context, a *app.App, o movestatus.Order) (downloads []string) {
	for _, login := range a.LocalServers() {
		var status movestatus.Status
		if control.Call(ctx, login, movestatus.Path, o, &status) == nil {
			downloads = append(downloads, status.Downloads...)
		}
	}
	return downloads
}
