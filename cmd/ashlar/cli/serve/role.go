package serve

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

// singleRole has the settings from which `ashlar metaserver`, `blockserver` and `s3` get their diagnosis and their
// notifications.
type singleRole struct {
	monitor.Start
	rootKey atrest.Settings
	notify  notify.Config
	// ledger tells apart the notifications of the servers of one user.
	ledger string
	logger *slog.Logger
	// badHost is the error of a --listen that cannot be used. It is reported like that of any other failed start.
	badHost error
}

// run calls serve until the command is stopped.
func (r singleRole) run(cmd *cobra.Command, a *app.App, serve func(context.Context, *role.Process) error) error {
	if r.badHost != nil {
		r.Address = r.Listen
		serve = func(context.Context, *role.Process) error { return r.badHost }
	}
	r.Folders = monitor.MakeAbsolute(r.Folders)
	r.Place = findPlace(cmd, a, r.rootKey, nil)
	if err := role.RefuseRoot(r.Start); err != nil {
		return err
	}
	r.Place.ClientUser = "" // This user has no login.
	if r.Place.ServerArgs != nil {
		r.Place.ServerArgs = slices.Concat(r.Place.ServerArgs, repeatFlags(cmd, cmd.InheritedFlags()))
	}
	memory := a.RoleMemory(r.Place.Unit != nil)
	r.notify.Dir, r.notify.Server, r.notify.Logger = memory, r.ledger, r.logger
	notifier, err := notify.New(r.notify)
	if err != nil {
		return err
	}
	return addSteps(server.RunRole(cmd.Context(), role.Config{Start: r.Start, Memory: memory, Notifier: notifier, Logger: r.logger}, serve))
}

// addAdminPort completes the hosts among the values of --join.
func addAdminPort(join []string) {
	for i, address := range join {
		if address != "" && !hasPort(address) {
			join[i] = net.JoinHostPort(address, strconv.Itoa(ports.DefaultBase+ports.Admin))
		}
	}
}
