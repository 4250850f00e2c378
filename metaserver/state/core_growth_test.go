package state_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestGrowth commits 5,000 small objects, or as many as ASHLAR_OBJECTS says, to a table on
// disk. It reports how long that takes from the first to the last, and how long a snapshot, a
// page of a listing and a start take with them.
func TestGrowth(t *testing.T) {
	tier.Need(t, tier.CI)
	const stages, batch, lanes = 10, 50, 10
	objects := 5000
	if s := os.Getenv("ASHLAR_OBJECTS"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil {
			t.Fatal(err)
		}
		objects = n
	}
	dir := t.TempDir()
	config := table.PebbleConfig{Dir: filepath.Join(dir, "table"), Create: true}
	disk, err := table.OpenPebble(config)
	if err != nil {
		t.Fatal(err)
	}
	m := newMachineOn(t, disk)
	m.unchecked = true
	m.bootstrapAt(state.FeatureLevel, 3)
	var sessions []string
	for i := range lanes {
		sessions = append(sessions, fmt.Sprint("session ", i))
		m.mustApply(openSessionCommand(sessions[i]))
	}
	name := func(n int) string { return fmt.Sprintf("some/where/object-%010d", n) }
	next := 0
	for stage := range stages {
		begun := time.Now()
		for end := (stage + 1) * objects / stages; next < end; {
			var commands []*record.Command
			for ; len(commands) < batch && next < end; next++ {
				sequence := uint64(next/lanes + 1)
				commands = append(commands, commitCommand(&pb.CommitRequest{
					Call: m.sessionCall(sessions[next%lanes], sequence, sequence), Bucket: "growth", Name: name(next),
					Size: 128, Digest: make([]byte, protocol.HashSize), Inline: make([]byte, 128),
				}))
			}
			m.index++
			results, err := m.Apply(m.index, 1, encodeEntry(t, commands...))
			if err != nil || results[0].Kind != 0 {
				t.Fatal(err, results)
			}
		}
		t.Logf("%d objects: %.0f/s, %d MiB in use", next, float64(objects/stages)/time.Since(begun).Seconds(), heapInUse()>>20)
	}
	measure := func(what string, do func() error) {
		t.Helper()
		begun := time.Now()
		if err := do(); err != nil {
			t.Fatal(what, err)
		}
		t.Logf("%s: %.1f ms", what, time.Since(begun).Seconds()*1000)
	}
	copied := filepath.Join(dir, "copied")
	measure("snapshot", func() error { return disk.Checkpoint(copied) })
	for _, at := range []int{0, objects / 2, objects - 1000} {
		measure(fmt.Sprintf("a page of 1,000 from object %d", at), func() error {
			page, err := state.ListObjects(disk, &pb.ListRequest{Bucket: "growth", After: name(at), Limit: 1000})
			if err == nil && len(page.GetObjects()) < 999 {
				err = fmt.Errorf("%d objects", len(page.GetObjects()))
			}
			return err
		})
	}
	measure("stop", disk.Close)
	for _, from := range []string{config.Dir, copied} {
		config.Dir, config.Create = from, false
		measure("start from "+filepath.Base(from), func() (err error) {
			if disk, err = table.OpenPebble(config); err == nil {
				m = newMachineOn(t, disk)
			}
			return err
		})
		if row, err := state.ClusterRow(disk); err != nil || row.Counters.Objects != uint64(objects) {
			t.Errorf("%v of %d objects: %v", row.Counters.GetObjects(), objects, err)
		}
		if err := disk.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func heapInUse() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapInuse
}
