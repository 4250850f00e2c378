// Package hostport looks at addresses of the form HOST or HOST:PORT. It resolves no names, so its results never depend
// on DNS, and it does not check that an address is valid.
package hostport

import "net"

// Host returns an address without its port, if it has one.
func Host(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// IsLoopback reports whether the host of an address is localhost or a loopback IP address.
func IsLoopback(address string) bool {
	host := Host(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
