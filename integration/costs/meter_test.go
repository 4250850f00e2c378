//go:build scenarios

package costs

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
)

// cost is what processes have used. The bytes are those of their system calls.
type cost struct {
	read, written int64
	cpu           time.Duration
}

func (c cost) String() string {
	return fmt.Sprintf("%7.1f MB read %7.1f MB written %6.2f CPU s", float64(c.read)/1e6, float64(c.written)/1e6, c.cpu.Seconds())
}

func leastOf(a, b cost) cost {
	return cost{min(a.read, b.read), min(a.written, b.written), min(a.cpu, b.cpu)}
}

// serverCosts has the cost of each server of a store.
type serverCosts []cost

func (all serverCosts) sum() (sum cost) {
	for _, c := range all {
		sum = cost{sum.read + c.read, sum.written + c.written, sum.cpu + c.cpu}
	}
	return sum
}

// keepLeast lowers each server's cost to that of another try.
func (all serverCosts) keepLeast(again serverCosts) {
	for i := range all {
		all[i] = leastOf(all[i], again[i])
	}
}

// clockTick is the unit of CPU time in /proc.
const clockTick = 10 * time.Millisecond

// readCost returns what a running process has used since it started.
func (s *store) readCost(pid int) (c cost) {
	s.t.Helper()
	io, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	must(s.t, err)
	must(s.t, errorOf(fmt.Sscanf(string(io), "rchar: %d\nwchar: %d", &c.read, &c.written)))
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	must(s.t, err)
	// The fields utime and stime are the twelfth and thirteenth after the name, which may contain spaces.
	_, afterName, _ := strings.Cut(string(stat), ") ")
	for _, field := range strings.Fields(afterName)[11:13] {
		ticks, err := strconv.Atoi(field)
		must(s.t, err)
		c.cpu += time.Duration(ticks) * clockTick
	}
	return c
}

// startMeter returns a function that tells what the store's servers have used since this call. It counts the servers
// that have started meanwhile, but not those that have ended.
func (s *store) startMeter() (read func() serverCosts) {
	before := map[int]cost{}
	for _, pid := range s.listPIDs() {
		before[pid] = s.readCost(pid)
	}
	return func() (all serverCosts) {
		for _, pid := range s.listPIDs() {
			now, then := s.readCost(pid), before[pid]
			all = append(all, cost{now.read - then.read, now.written - then.written, now.cpu - then.cpu})
		}
		return all
	}
}

// Servers are quiet if they read and write less than quietBytes in quietWindow.
const (
	quietWindow = time.Second
	quietBytes  = 300_000
)

// awaitQuiet waits until the servers have finished what a job has left to the background, such as compactions.
func (s *store) awaitQuiet() {
	s.t.Helper()
	meter, begun := s.startMeter(), time.Now()
	wait.Within(s.t, s.ctx, "the servers are quiet", func() bool {
		if time.Since(begun) < quietWindow {
			return false
		}
		used, took := meter().sum(), time.Since(begun)
		meter, begun = s.startMeter(), time.Now()
		return float64(used.read+used.written) < quietBytes*took.Seconds()/quietWindow.Seconds()
	})
}
