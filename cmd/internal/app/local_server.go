package app

import (
	"slices"

	"github.com/ashlar/ashlar/internal/network/hostport"
)

// LocalServers returns the login files of the servers that run on this machine, in the cluster that commands use.
func (a *App) LocalServers() []string {
	isUsed := func(address string) bool { return slices.Contains(a.Endpoints, address) }
	return slices.DeleteFunc(append(a.serverLogins(), a.serviceLogins()...), func(path string) bool {
		return !isServerRunning(path) || !slices.ContainsFunc(metaserversIn(path), isUsed)
	})
}

// IsBesideServers reports whether a server of the cluster that commands use runs on this machine.
func (a *App) IsBesideServers() bool {
	return slices.ContainsFunc(a.Endpoints, hostport.IsLoopback) || len(a.LocalServers()) > 0
}
