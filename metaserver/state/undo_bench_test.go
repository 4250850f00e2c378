//go:build unix

package state_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newUndoBenchmark returns an undoTest whose table is on disk.
func newUndoBenchmark(b *testing.B, h bucketHistory, level uint32) *undoTest {
	disk, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(b.TempDir(), "table"), Create: true})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { disk.Close() })
	u := &undoTest{machine: newMachineOn(b, disk), history: h, nowMs: 1_700_000_000_000}
	u.unchecked = true
	u.begin(level)
	return u
}

// putMany stores count small objects, with the names that name gives.
func (u *undoTest) putMany(key string, count int, name func(i int) string) {
	const batch = 50
	u.nowMs += 1000
	id := keyID(key)
	for first := 0; first < count; first += batch {
		var commands []*record.Command
		for i := first; i < min(first+batch, count); i++ {
			c := textCommit("docs", name(i), fmt.Sprint(key, i))
			c.ByKey, c.NowUnixMs, c.LedTerm = id, u.nowMs, 1
			commands = append(commands, c)
		}
		if r := u.apply(commands...)[len(commands)-1]; r.Kind != 0 {
			u.tb.Fatal(r)
		}
	}
}

func benchmarkName(i int) string { return fmt.Sprintf("some/where/object-%010d", i) }

// BenchmarkPutWithSender applies the same small puts without and with the recording of senders, in turns. It reports the
// median time of a put, which other work on the machine hardly changes. Level 9 also pays for the removal of newer
// fields from each entry.
func BenchmarkPutWithSender(b *testing.B) {
	const batch = 16
	levels := []uint32{9, 10}
	machines := []*undoTest{newUndoBenchmark(b, bucketHistory{}, levels[0]), newUndoBenchmark(b, bucketHistory{}, levels[1])}
	times := make([][]time.Duration, len(levels))
	for n := range b.N {
		var commands []*record.Command
		for i := range batch {
			c := sizedCommit("docs", benchmarkName(n*batch+i), 128)
			c.ByKey, c.LedTerm = keyID("laptop"), 1
			commands = append(commands, c)
		}
		entry := encodeEntry(b, commands...)
		for turn := range machines {
			i := (n + turn) % len(machines)
			m, before := machines[i], b.Elapsed()
			m.index++
			if results, err := m.Apply(m.index, 1, entry); err != nil || results[0].Kind != 0 {
				b.Fatal(err, results)
			}
			times[i] = append(times[i], b.Elapsed()-before)
		}
	}
	for i, level := range levels {
		v, err := state.FindVersion(machines[i].table, "docs", benchmarkName(0), "")
		if err != nil {
			b.Fatal(err)
		}
		slices.Sort(times[i])
		b.ReportMetric(float64(times[i][b.N/2])/batch, fmt.Sprint("ns/put-level", level))
		b.ReportMetric(float64(v.SizeVT()), fmt.Sprint("B/row-level", level))
	}
}

func measureCPU(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkUndo takes back the changes of 1 % of the objects of a large bucket, and many versions of one name. Run it
// with -benchtime 1x; -crowd sets the size.
func BenchmarkUndo(b *testing.B) {
	damages := map[string]func(*undoTest) *pb.Version{
		"objects": func(u *undoTest) *pb.Version {
			u.putMany("desk", *crowdSize, benchmarkName)
			at := u.now()
			u.putMany("laptop", *crowdSize/100, func(i int) string { return benchmarkName(100 * i) })
			return at
		},
		"versions": func(u *undoTest) *pb.Version {
			u.put("desk", "name", "old")
			at := u.now()
			u.putMany("laptop", *crowdSize/10, func(int) string { return "name" })
			return at
		},
	}
	for _, damage := range []string{"objects", "versions"} {
		for _, h := range []bucketHistory{withVersions, withTrash} {
			b.Run(damage+"/"+h.name, func(b *testing.B) {
				u := newUndoBenchmark(b, h, state.FeatureLevel)
				job := u.send("operator", undoCommand("docs", "", damages[damage](u), "laptop")).Version
				b.ResetTimer()
				steps, longest, cpuBefore := 0, time.Duration(0), measureCPU(b)
				for done := false; !done; steps++ {
					before := b.Elapsed()
					done = u.send("", copyStepCommand(state.VersionFromPB(job), protocol.MaxPrefixStep)).GetPrefixStep().Done
					longest = max(longest, b.Elapsed()-before)
				}
				b.ReportMetric((measureCPU(b) - cpuBefore).Seconds(), "cpu-s")
				j, _ := u.finish(job, 1)
				b.ReportMetric(float64(j.Objects), "restored")
				b.ReportMetric(float64(steps), "steps")
				b.ReportMetric(longest.Seconds()*1000, "ms/longest-step")
			})
		}
	}
}
