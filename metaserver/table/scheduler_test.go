package table

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
)

// askingDB waits once its request was refused, as pebble does. beforeReturn runs between its answer and the scheduler's
// next step.
type askingDB struct {
	pebble.DBForCompaction
	s            *scheduler
	isWaiting    bool
	started      int
	beforeReturn func()
}

func (d *askingDB) ask() {
	if isGranted, _ := d.s.TrySchedule(); isGranted {
		d.started++
	} else {
		d.isWaiting = true
	}
}

func (d *askingDB) Schedule(pebble.CompactionGrantHandle) bool {
	accepts := d.isWaiting
	if accepts {
		d.started++
	}
	d.isWaiting = false
	if run := d.beforeReturn; run != nil {
		d.beforeReturn = nil
		run()
	}
	return accepts
}

// No timer would make up for a request that the scheduler forgets.
func TestSchedulerRunsEveryCompactionInTurn(t *testing.T) {
	s := &scheduler{}
	d := &askingDB{s: s}
	s.Register(1, d)
	expect := func(after string, started int) {
		t.Helper()
		if d.started != started {
			t.Fatalf("after %s, %d compactions have started, not %d", after, d.started, started)
		}
	}
	d.ask()
	d.ask()
	expect("two requests", 1)
	s.Done()
	expect("the end of the first", 2)
	d.beforeReturn = d.ask
	s.Done()
	expect("a request during the end of the second", 3)
	s.Done()
	d.ask()
	expect("a request to the idle scheduler", 4)
	d.ask()
	s.Unregister()
	s.Done()
	d.ask()
	expect("the close", 4)
}
