// Package lostlines carries the count of log lines that could not be written from a server's log to its metrics.
//
// Metaservers and blockservers ask their log's handler for the method Lost. A handler that wraps another one would hide
// that method, so it must have its own, which returns Count of the wrapped handler.
package lostlines

import "log/slog"

// Count returns how many lines h could not write. It is 0 if h does not count them.
func Count(h slog.Handler) uint64 {
	if counting, ok := h.(interface{ Lost() uint64 }); ok {
		return counting.Lost()
	}
	return 0
}
