//go:build !linux

package systemd

import "io"

// IsJournal reports whether w leads to systemd's journal, which only Linux has.
func IsJournal(io.Writer, func(name string) (string, bool)) bool { return false }
