package madeup

import (
	"fmt"
	"time"
)

// Stopwatch prints the time since its start, and the CPU time that the process has used in it. Only the latter
// means something on a busy machine.
type Stopwatch struct {
	begun time.Time
	used  time.Duration
}

// StartStopwatch starts one.
func StartStopwatch() Stopwatch { return Stopwatch{time.Now(), cpuTime()} }

// CPU returns the CPU time that the process has used since the start.
func (w Stopwatch) CPU() time.Duration { return cpuTime() - w.used }

// String implements fmt.Stringer.
func (w Stopwatch) String() string {
	return fmt.Sprintf("%.2f s of CPU in %.2f s", w.CPU().Seconds(), time.Since(w.begun).Seconds())
}
