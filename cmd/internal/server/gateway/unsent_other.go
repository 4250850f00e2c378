//go:build !linux && !darwin

package gateway

import "net"

// limitUnsent does nothing: this system has no TCP_NOTSENT_LOWAT.
func limitUnsent(net.Conn) {}
