package bench

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// ticksPerSecond is USER_HZ, the unit of CPU time in /proc/PID/stat (proc(5)). For
// programs, Linux always uses 100.
const ticksPerSecond = 100

// Usage is CPU time, user and system together.
type Usage struct {
	Own, Servers time.Duration
}

// Processors reads the CPU time of this process and of the servers.
type Processors struct {
	// Servers are process ids. For a process that has exited, the last known time counts.
	Servers []int

	last map[int]time.Duration
}

// ReadUsage returns the CPU time used so far.
func (p *Processors) ReadUsage() Usage {
	u := Usage{Own: ownProcessorTime()}
	if p.last == nil {
		p.last = map[int]time.Duration{}
	}
	for _, pid := range p.Servers {
		if text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err == nil {
			if d, err := parseStat(text); err == nil {
				p.last[pid] = d
			}
		}
		u.Servers += p.last[pid]
	}
	return u
}

// ReadPeakMemory returns the sum of the servers' peak resident memory, in bytes. Only Linux reports it.
func (p *Processors) ReadPeakMemory() (sum uint64) {
	for _, pid := range p.Servers {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		sum += parsePeak(string(text))
	}
	return sum
}

// parsePeak reads the line VmHWM of /proc/PID/status, or returns 0.
func parsePeak(status string) uint64 {
	_, rest, _ := strings.Cut(status, "\nVmHWM:")
	number, _, _ := strings.Cut(rest, "kB")
	kib, _ := strconv.ParseUint(strings.TrimSpace(number), 10, 54)
	return kib << 10
}

// parseStat reads the fields 14 and 15 (utime and stime) of /proc/PID/stat. Field 2 is a
// command, which may contain spaces and parentheses, so fields are counted after the last
// closing parenthesis.
func parseStat(text []byte) (time.Duration, error) {
	end := bytes.LastIndexByte(text, ')')
	fields := strings.Fields(string(text[end+1:]))
	const utime, stime = 14 - 3, 15 - 3
	if end < 0 || len(fields) <= stime {
		return 0, fmt.Errorf("bench: %d fields in a process's stat", len(fields))
	}
	user, err := strconv.ParseInt(fields[utime], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("bench: utime: %w", err)
	}
	system, err := strconv.ParseInt(fields[stime], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("bench: stime: %w", err)
	}
	return time.Duration(user+system) * time.Second / ticksPerSecond, nil
}
