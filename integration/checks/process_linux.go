package main

import (
	"os/exec"
	"syscall"
)

// endWithRunner ends the command with all that it has started when its context ends, and by itself if this process dies.
// In a group of its own, it gets no Ctrl-C from the terminal, which it might report as a failure.
func endWithRunner(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
