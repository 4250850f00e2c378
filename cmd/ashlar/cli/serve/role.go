package serve

import (
	"context"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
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
	if err := r.refuseRoot(); err != nil {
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

// refuseRoot refuses a start by root on a folder of the shipped unit's user, who could not read the new files.
func (r singleRole) refuseRoot() error {
	if os.Geteuid() != 0 || r.Place.Unit != nil {
		return nil
	}
	unit, _ := advice.ReadRoleUnit(os.DirFS("/"), string(r.Role))
	account, err := user.Lookup(unit.User)
	if err != nil || account.Uid == "0" {
		return nil
	}
	for _, dir := range r.Folders {
		info, err := hung.Call(new(hung.Guard), disks.Timeout, func() (fs.FileInfo, error) {
			if info, err := os.Stat(dir); err == nil {
				return info, nil
			}
			return os.Stat(filepath.Dir(dir))
		})
		if err == nil && strconv.Itoa(disks.OwnerOf(info).UID) == account.Uid {
			return protocol.Errorf(protocol.InvalidArgument,
				"%s belongs to the user %s, who could not read what root writes there; give the same flags to `ashlar service %s`", dir, unit.User, r.Role)
		}
	}
	return nil
}

// addAdminPort completes the hosts among the values of --join.
func addAdminPort(join []string) {
	for i, address := range join {
		if address != "" && !hasPort(address) {
			join[i] = net.JoinHostPort(address, strconv.Itoa(ports.DefaultBase+ports.Admin))
		}
	}
}
