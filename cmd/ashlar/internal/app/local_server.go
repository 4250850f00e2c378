package app

import "slices"

// LocalServers returns the login files of the servers that run on this machine, in the cluster that commands use.
func (a *App) LocalServers() []string {
	isUsed := func(address string) bool { return slices.Contains(a.Endpoints, address) }
	return slices.DeleteFunc(append(a.serverLogins(), a.serviceLogins()...), func(path string) bool {
		return !isServerRunning(path) || !slices.ContainsFunc(metaserversIn(path), isUsed)
	})
}
