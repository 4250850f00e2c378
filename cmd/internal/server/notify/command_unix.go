//go:build unix

package notify

import (
	"os/exec"
	"syscall"
)

// cancelWithChildren keeps the retries of a script that hangs from piling up processes.
func cancelWithChildren(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
