//go:build unix

package madeup

import (
	"syscall"
	"time"
)

func cpuTime() time.Duration {
	var self syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &self) // fails only for other arguments
	return time.Duration(self.Utime.Nano() + self.Stime.Nano())
}
