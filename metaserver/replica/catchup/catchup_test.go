package catchup

import (
	"errors"
	"testing"
	"time"
)

// run measures once a second, after step, and returns the last result.
func run(m *Member, seconds int, step func(second uint64) (last uint64)) (p Progress, isBehind bool) {
	for s := range seconds + 1 {
		p, isBehind = m.Measure(time.Unix(int64(s), 0), step(uint64(s)), time.Second)
	}
	return p, isBehind
}

func TestAMemberThatGainsHasATimeLeft(t *testing.T) {
	var m Member
	p, isBehind := run(&m, 100, func(s uint64) uint64 {
		m.NoteAppend(300*s, 30000+100*s)
		return 30000 + 100*s
	})
	if !isBehind || p.IsStalled || p.Entries != 10000 || p.TimeLeft != 50*time.Second {
		t.Errorf("%+v", p)
	}
	m.NoteAppend(50000-Level, 50000)
	if p, isBehind := run(&m, 100, func(uint64) uint64 { return 50000 }); isBehind {
		t.Errorf("it has caught up: %+v", p)
	}
}

func TestAMemberThatIsSlowerThanTheWritesIsStalled(t *testing.T) {
	for seconds, want := range map[int]bool{windowPaces - 1: false, windowPaces: true, 10 * windowPaces: true} {
		var m Member
		p, isBehind := run(&m, seconds, func(s uint64) uint64 {
			m.NoteAppend(90*s, 5000+100*s)
			return 5000 + 100*s
		})
		if !isBehind || p.IsStalled != want || p.TimeLeft != 0 {
			t.Errorf("after %d s: %+v", seconds, p)
		}
	}
}

func TestAMemberThatIsDownIsNotReported(t *testing.T) {
	m := Member{IsAbsent: true}
	if p, isBehind := run(&m, 100, func(uint64) uint64 { m.ResetSpeed(); return 5000 }); isBehind {
		t.Errorf("%+v", p)
	}
}

func TestTransfers(t *testing.T) {
	var m Member
	m.BeginTransfer(1000, 1000)
	p, _ := run(&m, 9, func(s uint64) uint64 {
		m.NoteSent(10)
		if s == 5 {
			m.NoteCall(errors.New("the link broke"))
			m.BeginTransfer(1000, 940)
		}
		return 0
	})
	if p.Snapshots != 1 || p.Unsent != 900 || p.TimeLeft != 90*time.Second || m.IsAbsent {
		t.Errorf("a resumed transfer: %+v", p)
	}
	m.NoteSent(900)
	m.ResetSpeed()
	if p, _ := run(&m, 100, func(uint64) uint64 { return 0 }); p.IsStalled {
		t.Errorf("a long installation: %+v", p)
	}
	m.EndTransfer()
	m.BeginTransfer(1000, 500)
	m.NoteCall(errors.New("the link broke"))
	if p, _ := run(&m, 100, func(uint64) uint64 { return 0 }); p.Snapshots != 2 || !p.IsStalled || p.Failure == nil {
		t.Errorf("a second snapshot that does not arrive: %+v", p)
	}
}
