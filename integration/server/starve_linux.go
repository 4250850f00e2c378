package server

import (
	"syscall"
	"time"
)

// Starve stops the server's process for a pause, and then lets it run for a burst, as a busy machine does.
func (m *Machine) Starve(pause, burst time.Duration) {
	m.t.Helper()
	m.signal(syscall.SIGSTOP)
	time.Sleep(pause)
	m.signal(syscall.SIGCONT)
	time.Sleep(burst)
}

func (m *Machine) signal(s syscall.Signal) {
	m.t.Helper()
	if err := syscall.Kill(m.PID(), s); err != nil {
		m.t.Fatal(err)
	}
}
