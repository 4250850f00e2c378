//go:build linux || darwin || freebsd

package gateway

import "syscall"

func readRlimits() rlimits {
	return rlimits{files: readRlimit(syscall.RLIMIT_NOFILE), addressSpace: readRlimit(syscall.RLIMIT_AS), data: readRlimit(syscall.RLIMIT_DATA)}
}

func readRlimit(resource int) int64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(resource, &limit) != nil {
		return unlimited
	}
	return int64(min(limit.Cur, unlimited))
}
