//go:build unix

package bench

import (
	"syscall"
	"time"
)

// ownProcessorTime returns the user and system time of this process, or 0 if it is not known.
func ownProcessorTime() time.Duration {
	var self syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &self) != nil {
		return 0
	}
	return time.Duration(self.Utime.Nano() + self.Stime.Nano())
}

func inOwnGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
