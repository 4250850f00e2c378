//go:build !linux

package gateway

import "net"

// DirectConn returns c. Only on Linux does it make system calls without telling Go's scheduler.
func DirectConn(c net.Conn) net.Conn { return c }
