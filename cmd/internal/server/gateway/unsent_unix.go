//go:build linux || darwin

package gateway

import (
	"net"

	"golang.org/x/sys/unix"
)

// maxUnsent bounds the unsent bytes in a socket. Bytes in flight do not count, so a fast client with high latency loses
// no throughput.
const maxUnsent = 128 << 10

// limitUnsent keeps the kernel from buffering megabytes for each slow client. Thousands of them would use up the memory
// for all sockets of the machine.
func limitUnsent(c net.Conn) {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) })
	}
}
