package cluster

import (
	"fmt"
	"os"
	"strings"
)

// PeakMiB returns the most resident memory of a process so far, rounded up. It is 0 if the process has ended, and
// outside Linux.
func PeakMiB(pid int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	_, _ = fmt.Sscan(rest, &kib)
	return (kib + 1023) >> 10
}
