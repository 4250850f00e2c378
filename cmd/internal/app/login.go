package app

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// loginFile is the file with the certificate that `ashlar login` has got. It is beside the
// configuration file; "" if this user has no such folder.
func (a *App) loginFile() string {
	if a.ConfigFile == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(a.ConfigFile), "login.pem")
}

// SaveLogin stores a certificate for the next commands.
func (a *App) SaveLogin(f *join.File) error {
	path := a.loginFile()
	if path == "" {
		return protocol.Errorf(protocol.InvalidArgument, "this user has no configuration folder; set HOME")
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	return f.Save(path)
}

// RemoveLogin deletes the stored certificate: the user's own, or else one that `ashlar server` has
// left. It is no error if there is none.
func (a *App) RemoveLogin() error {
	for _, path := range a.logins() {
		if err := os.Remove(path); err == nil {
			break
		} else if !errors.Is(err, fs.ErrNotExist) {
			return protocol.Errorf(protocol.Disk, "%w", err)
		}
	}
	return nil
}

// logins returns the files that may have a certificate for commands, the user's own first.
func (a *App) logins() []string { return append([]string{a.loginFile()}, a.serverLogins()...) }

// useLogin uses a stored certificate, unless the user names another one, or servers that it does not
// belong to.
func (a *App) useLogin(cmd *cobra.Command) {
	a.hasGivenEndpoints = config.IsGiven(cmd, "endpoints")
	if a.TLS.IsSet() {
		return
	}
	for _, path := range append(a.logins(), a.serviceLogins()...) {
		saved, err := join.Load(path)
		isOther := func(named string) bool { return !slices.Contains(saved.Servers.Client, named) }
		switch {
		case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR):
			continue
		case errors.Is(err, fs.ErrPermission) && !isReadable(filepath.Dir(path)):
			continue // HOME is that of another user, as after su
		case err != nil:
			// Do not fall back to the next stored certificate: it may belong to a different cluster than the user
			// expects.
			a.Screen.Notef("ashlar: warning: %s; `ashlar login` makes a new one", protocol.AsError(err).Detail)
			return
		case !a.hasGivenEndpoints:
			a.Endpoints = saved.Servers.Client
		case slices.ContainsFunc(a.Endpoints, isOther):
			continue
		}
		a.login, a.TLS = path, join.Names(path)
		if path != a.loginFile() && !a.hasGivenEndpoints && a.cluster == "" {
			a.loginRefusal = a.refuseSecondStore(saved)
		}
		return
	}
}

// refuseSecondStore returns an error if a server of another cluster than that of a login runs on this machine. The
// user has chosen neither, so a command that is meant for a drill could change the real store.
func (a *App) refuseSecondStore(first join.Saved) error {
	isShared := func(address string) bool { return slices.Contains(first.Servers.Client, address) }
	for _, path := range append(a.serverLogins(), a.serviceLogins()...) {
		other, err := join.Load(path)
		if err != nil || !isServerRunning(path) || len(first.Servers.Client) == 0 || len(other.Servers.Client) == 0 {
			continue
		}
		if other.Authority != first.Authority && !slices.ContainsFunc(other.Servers.Client, isShared) {
			return protocol.Errorf(protocol.InvalidArgument,
				"this machine has two stores, so nothing was done; choose one with --endpoints %s or --endpoints %s, or set ASHLAR_ENDPOINTS",
				first.Servers.Client[0], other.Servers.Client[0])
		}
	}
	return nil
}

// UseLoginFile makes this command use the certificate in a file that join.File has saved, instead of the user's.
func (a *App) UseLoginFile(path string) error {
	saved, err := join.Load(path)
	if err != nil {
		return err
	}
	a.login, a.TLS, a.loginRefusal = path, join.Names(path), nil
	if !a.hasGivenEndpoints {
		a.Endpoints = saved.Servers.Client
	}
	return nil
}

// isLoggedIn reports whether this command uses a stored certificate.
func (a *App) isLoggedIn() bool { return a.login != "" && a.TLS == join.Names(a.login) }

// updateLogin stores the addresses of the metaservers, so that later commands find the cluster even if the metaserver
// that issued the login is gone.
func (a *App) updateLogin(metaservers []string) {
	if a.isLoggedIn() && !slices.Contains(a.serviceLogins(), a.login) {
		storeMetaservers(a.login, metaservers)
	}
}

func storeMetaservers(login string, metaservers []string) {
	saved, err := join.Load(login)
	if err != nil || len(metaservers) == 0 || slices.Equal(saved.Servers.Client, metaservers) {
		return
	}
	saved.Servers.Client = metaservers
	_ = join.SetServers(login, saved.Servers) // best effort: the next command retries
}
