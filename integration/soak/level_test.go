//go:build scenarios && linux

package soak

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

type point struct {
	time  time.Time
	value float64
}

type line struct {
	Name   string
	labels map[string]string
	points []point
}

// gauge is something that must level off. A rise of up to noise is none.
type gauge struct {
	title, query string
	noise        float64
	// needsCPU says that it also rises when other programs take the machine.
	needsCPU bool
}

// byMachine has one series for each process, whose servers all report the same.
func byMachine(metric string) string {
	return `max by (job, machine) (label_replace(` + metric + `, "machine", "$1", "instance", "(.*):.*"))`
}

func backlog(title, metric string, noise float64) gauge {
	return gauge{"Backlog: " + title, "max by (job) (ashlar_meta_" + metric + ")", noise, true}
}

var machineLoad = gauge{title: "Load average of the test's machine", query: "max(soak_load_average)", noise: 1}

var gauges = []gauge{
	// Pools of buffers follow the number of large requests that happen to meet. The collector doubles that.
	{"Resident memory, bytes", byMachine("process_resident_memory_bytes"), 128 << 20, false},
	{"Heap after a collection, bytes", byMachine("go_memstats_next_gc_bytes / 2"), 64 << 20, false},
	{"Goroutines", byMachine("go_goroutines"), 30, false},
	{"Open files", byMachine("process_open_fds"), 30, false},
	// The log of the table fills up to 16 MiB and begins again. Two snapshots have copies of it.
	{"Metadata on a disk, bytes", `max by (host) (soak_folder_bytes{kind="meta"})`, 48 << 20, false},
	{"Blocks on disk, bytes", `sum by (host) (soak_folder_bytes{kind="blocks"})`, 32 << 20, false},
	{"Block files", "sum by (job) (ashlar_blockserver_disk_blocks)", 300, false},
	{"Events in feeds, bytes", "max by (job) (ashlar_meta_feed_bytes)", 64 << 10, false},
	{"Sessions and uploads", `max by (job, __name__) ({__name__=~"ashlar_meta_(sessions|uploads)"})`, 10, false},
	{"Latency of S3, 99th percentile, seconds", `histogram_quantile(0.99, sum by (le, operation) (rate(ashlar_s3_request_duration_seconds_bucket{job="first",operation=~"(Put|Get|Delete)Object|ListObjectsV2"}[1m])))`, 0.1, true},
	{"CPU, cores", byMachine("rate(process_cpu_seconds_total[1m])"), 0.1, false},
	backlog("garbage, blocks", "unreferenced_blocks", 200),
	// The session of a killed gateway keeps these rows for ten minutes.
	{"Backlog: rows of deleted blocks, the least in 15 minutes", "min_over_time(max by (job) (ashlar_meta_condemned_blocks)[15m:10s])", 200, true},
	backlog("references to remove", "unreference_left", 100),
	backlog("repair, blocks", "under_replicated_blocks", 20),
	backlog("rebalancing, blocks", "moving_blocks", 20),
	backlog("coding, blocks", "code_waiting_blocks", 30),
	backlog("spent blocks in stripes", "spent_blocks", 30),
	backlog("stripes that are not sealed and whole", "forming_stripes + ashlar_meta_ending_stripes + ashlar_meta_degraded_stripes", 10),
	backlog("trash, objects", "trash_objects", 100),
	backlog("objects in snapshots", "snapshot_objects", 100),
	backlog("noncurrent versions", "noncurrent_objects", 60),
	backlog("webhook, events", "webhook_lag_events", 50),
	backlog("second site, changes", "second_site_pending_changes", 50),
}

// allowedRise is the share by which a line may be higher in the last quarter of the soak than in the third.
const allowedRise = 0.1

// findRise compares the medians of the last two quarters, so that peaks do not count. It returns "" if l is level.
func findRise(l line, begin, end time.Time, noise float64) string {
	quarter := end.Sub(begin) / 4
	before, hasBefore := l.median(end.Add(-2*quarter), end.Add(-quarter))
	after, hasAfter := l.median(end.Add(-quarter), end)
	if hasBefore && hasAfter && after > before+max(before*allowedRise, noise) {
		return fmt.Sprintf("%s rises from %s to %s", l.Name, formatValue(before), formatValue(after))
	}
	return ""
}

// checkLevels reports each line that does not level off. That is no failure in a short soak, or if a busier
// machine explains it. The servers cannot excuse themselves so, because their own CPU must level off.
func (w *watcher) checkLevels(s *soak) {
	isBusier := slices.ContainsFunc(w.fetch(machineLoad.query, s.begin, s.end), func(l line) bool {
		return findRise(l, s.begin, s.end, machineLoad.noise) != ""
	})
	for _, g := range gauges {
		lines := w.fetch(g.query, s.begin, s.end)
		if lines == nil {
			s.Errorf("%s: no data", g.title)
		}
		for _, l := range lines {
			rise, report := findRise(l, s.begin, s.end, g.noise), s.Logf
			switch {
			case rise == "":
				continue
			case *length < shortestJudged:
				rise += " (not judged: the soak is short)"
			case g.needsCPU && isBusier:
				rise += " (not judged: the machine has become busier)"
			default:
				report = s.Errorf
			}
			w.rises[g.title] = append(w.rises[g.title], rise)
			report("%s: %s", g.title, rise)
		}
	}
}

func (l line) median(from, to time.Time) (value float64, exists bool) {
	var values []float64
	for _, p := range l.points {
		if p.time.After(from) && !p.time.After(to) {
			values = append(values, p.value)
		}
	}
	if values == nil {
		return 0, false
	}
	slices.Sort(values)
	return values[len(values)/2], true
}

func TestFindRise(t *testing.T) {
	for name, c := range map[string]struct {
		value func(minute int) int
		rises bool
	}{
		"a leak":              {func(m int) int { return 100 + 5*m }, true},
		"a leak within noise": {func(m int) int { return m / 20 }, false},
		"a cache that fills":  {func(m int) int { return min(20*m, 500) }, false},
		"a sawtooth":          {func(m int) int { return m % 5 * 100 }, false},
		"a peak at the end":   {func(m int) int { return 100 + m/58*1000 }, false},
	} {
		var l line
		begin := time.Unix(0, 0)
		for m := range 61 {
			l.points = append(l.points, point{begin.Add(time.Duration(m) * time.Minute), float64(c.value(m))})
		}
		if got := findRise(l, begin, begin.Add(time.Hour), 10); (got != "") != c.rises {
			t.Errorf("%s: %q", name, got)
		}
	}
}
