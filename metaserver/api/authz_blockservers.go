package api

import (
	"slices"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// pathsSharedWithBlockservers are the routes for clients that a blockserver needs too: to find the leader, to report bad
// copies, and to diagnose itself. None of them names a bucket or an object.
var pathsSharedWithBlockservers = []string{
	protocol.PathClusterStatus, protocol.PathLayout, protocol.PathPrepare, protocol.PathReport, protocol.PathFailure, protocol.PathCertificateUpdate,
}

// rolesOfClientPath returns the roles that may use a route for clients. Every disk of a blockserver has its certificate,
// and disks get lost, so the role block has no rights on objects.
func rolesOfClientPath(path string) trust.Roles {
	if slices.Contains(pathsSharedWithBlockservers, path) {
		return trust.Anybody
	}
	return trust.Anybody &^ trust.Block
}
