// Package healthcheck recognizes the health checks that arrive at the S3 port.
//
// Programs that were made for MinIO send them without a signature: `mc ready`, `mc ping` and container probes. So the
// paths are MinIO's. Monitors add parameters and tokens of their own, which are ignored.
package healthcheck

import (
	"net/http"
	"strings"
)

// Prefix begins the path of a check, and the name of the check ends it.
const Prefix = "/minio/health/"

// Check names what a request asks.
type Check string

// The checks. None means that the request is no health check.
const (
	None        Check = ""
	Live        Check = "live"
	Ready       Check = "ready"
	Cluster     Check = "cluster"
	ClusterRead Check = "cluster/read"
)

// Of returns the check that r asks for. With a signature, the request is about an object of the bucket minio.
func Of(r *http.Request) Check {
	// This is what HAProxy's `option httpchk` sends by default. A browser's preflight has an origin.
	if r.Method == http.MethodOptions && r.URL.Path == "/" && r.Header["Origin"] == nil {
		return Ready
	}
	name, found := strings.CutPrefix(r.URL.Path, Prefix)
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	if !found || !isRead {
		return None
	}
	if strings.HasPrefix(r.Header.Get("Authorization"), "AWS") || strings.Contains(r.URL.RawQuery, "Signature=") {
		return None
	}
	switch check := Check(name); check {
	case Live, Ready, Cluster, ClusterRead:
		return check
	}
	return None
}

// AsksToStop reports whether a health check asks if its server may be stopped now.
func AsksToStop(r *http.Request) bool {
	query := r.URL.Query()
	return query.Has("maintenance") && query.Get("maintenance") != "false"
}
