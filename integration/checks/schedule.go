package main

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	// mostBusy is the share of the CPU above which no job starts. The rest is for the bursts of the running ones.
	mostBusy = 0.8
	// samplePeriod is how long the CPU is watched before another job starts.
	samplePeriod = time.Second
	// jobsPerCore limits the jobs that wait side by side, because all may need the CPU at the same moment.
	jobsPerCore = 4
	// mostWithBursts keeps such jobs from starving each other until their clusters lose their leaders.
	mostWithBursts = 2
	// mostParts does the same for single scenarios of large jobs, which start up to ten servers, one after the other.
	mostParts = 3
)

// scheduler runs jobs side by side, as far as the CPU has time for them.
type scheduler struct {
	cores int
	// sampleLoad returns the share of the CPU that was busy since the last call.
	sampleLoad func() float64
	// mayBegin is false from the moment at which the run ends.
	mayBegin func() bool

	running, runningBursts, runningParts int
	// runningLarge has the packages of the large jobs that run.
	runningLarge []string
	load         float64
}

type jobEnd struct {
	job
	took time.Duration
}

// run calls do for each job, in order as far as it can, and returns when all calls have returned.
func (s *scheduler) run(jobs []job, do func(job)) {
	var waiting []job
	patient := make(chan job, len(jobs))
	for _, j := range jobs {
		switch {
		case j.isIn(hasNoTimeouts):
			patient <- j
		case !j.runsAlone():
			waiting = append(waiting, j)
		case s.mayBegin():
			do(j)
		}
	}
	close(patient)
	var lanes sync.WaitGroup
	defer lanes.Wait()
	for range s.cores {
		lanes.Go(func() {
			for j := range patient {
				if s.mayBegin() {
					do(j)
				}
			}
		})
	}
	s.runSideBySide(waiting, do)
}

func (s *scheduler) runSideBySide(waiting []job, do func(job)) {
	ends, ticks := make(chan jobEnd), time.Tick(samplePeriod)
	for len(waiting) > 0 || s.running > 0 {
		if !s.mayBegin() {
			waiting = nil
		}
		if next := s.chooseNext(waiting); next >= 0 {
			j := waiting[next]
			waiting = slices.Delete(waiting, next, next+1)
			s.count(j, +1)
			go func() {
				begun := time.Now()
				do(j)
				ends <- jobEnd{j, time.Since(begun)}
			}()
		}
		s.awaitIdleTime(ends, ticks)
	}
}

// chooseNext returns the index of a job that may start, or -1. Once only large jobs are left, two of them run at once, but
// not two of one package: those of integration/partial starve each other's clusters.
func (s *scheduler) chooseNext(waiting []job) int {
	next := slices.IndexFunc(waiting, s.mayStart)
	if next < 0 && s.running == 1 {
		return slices.IndexFunc(waiting, func(j job) bool { return !slices.Contains(s.runningLarge, j.pkg) })
	}
	return next
}

func (s *scheduler) mayStart(j job) bool {
	if j.isLarge() {
		return len(s.runningLarge) == 0 && s.runningParts == 0
	}
	if j.isPartOfLarge() {
		return len(s.runningLarge) == 0 && s.runningParts < mostParts
	}
	// The race detector needs several times the CPU within the same timeouts, so its jobs wait until the others have ended.
	if j.has(withRace) && s.running > s.runningBursts {
		return false
	}
	return !j.hasBursts() || s.runningBursts < mostWithBursts
}

func (s *scheduler) count(j job, change int) {
	s.running += change
	if j.isLarge() && change > 0 {
		s.runningLarge = append(s.runningLarge, j.pkg)
	} else if j.isLarge() {
		s.runningLarge = slices.DeleteFunc(s.runningLarge, func(pkg string) bool { return pkg == j.pkg })
	}
	if j.hasBursts() {
		s.runningBursts += change
	}
	if j.isPartOfLarge() {
		s.runningParts += change
	}
}

func (s *scheduler) awaitIdleTime(ends <-chan jobEnd, ticks <-chan time.Time) {
	for s.running > 0 {
		select {
		case end := <-ends:
			s.count(end.job, -1)
			if end.took < samplePeriod {
				return // The next job gets the idle time that this one has not used.
			}
		case <-ticks:
			s.load = (s.load + s.sampleLoad()) / 2
			if s.load < mostBusy && s.running < jobsPerCore*s.cores {
				return
			}
		}
	}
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
