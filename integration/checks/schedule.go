package main

import (
	"fmt"
	"os"
	"time"
)

const (
	// mostBusy is the share of the CPU above which no job starts. The rest is for the bursts of the running ones.
	mostBusy = 0.8
	// samplePeriod is how long the CPU is watched before another job starts.
	samplePeriod = time.Second
	// jobsPerCore limits the jobs that wait side by side, because all may need the CPU at the same moment.
	jobsPerCore = 4
)

// scheduler runs jobs side by side, as far as the CPU has time for them.
type scheduler struct {
	cores int
	// sampleLoad returns the share of the CPU that was busy since the last call.
	sampleLoad func() float64
}

// run calls do for each job in order, and returns when all calls have returned.
func (s scheduler) run(jobs []job, do func(job)) {
	ended, running := make(chan time.Duration), 0
	ticks := time.Tick(samplePeriod)
	load := 0.0
	awaitIdleTime := func() {
		for running > 0 {
			select {
			case took := <-ended:
				running--
				if took < samplePeriod {
					return // The next job gets the idle time that this one has not used.
				}
			case <-ticks:
				load = (load + s.sampleLoad()) / 2
				if load < mostBusy && running < jobsPerCore*s.cores {
					return
				}
			}
		}
	}
	awaitAll := func() {
		for ; running > 0; running-- {
			<-ended
		}
	}
	for _, j := range jobs {
		if j.runsAlone() {
			awaitAll()
			do(j)
			continue
		}
		awaitIdleTime()
		running++
		go func() {
			begun := time.Now()
			do(j)
			ended <- time.Since(begun)
		}()
	}
	awaitAll()
}

// cpuMeter reads the load of the machine from Linux.
type cpuMeter struct{ busy, total float64 }

// sampleLoad counts work at a lowered priority as idle time, because such work yields to the tests. Without /proc, the
// CPU counts as busy, so that one job runs at a time.
func (m *cpuMeter) sampleLoad() float64 {
	text, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, ioWait, irq, softIRQ float64
	if _, err := fmt.Sscanf(string(text), "cpu %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &ioWait, &irq, &softIRQ); err != nil {
		return 1
	}
	before := *m
	m.busy = user + system + irq + softIRQ
	m.total = m.busy + nice + idle + ioWait
	if m.total <= before.total {
		return 1
	}
	return (m.busy - before.busy) / (m.total - before.total)
}
