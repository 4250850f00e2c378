//go:build unix

package pathcheck

import "syscall"

// smallSegment is the TCP segment size that every link must carry.
const smallSegment = 536

// limitSegments makes both ends of a new connection send small packets. If the system refuses, the messages are still short.
func limitSegments(_, _ string, conn syscall.RawConn) error {
	return conn.Control(func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, smallSegment)
	})
}
