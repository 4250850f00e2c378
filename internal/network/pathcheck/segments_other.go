//go:build !unix

package pathcheck

import "syscall"

// limitSegments does nothing on Windows, which cannot set the segment size. The messages are still short.
func limitSegments(string, string, syscall.RawConn) error { return nil }
