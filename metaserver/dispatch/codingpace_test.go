package dispatch

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/schedule"
)

func TestCodingTakesItsShareAndKeepsItsBackup(t *testing.T) {
	var pace codingPace
	at := func(ms int64) time.Time { return time.UnixMilli(ms) }
	if need := pace.notePlan(schedule.Plan{Backup: schedule.BackupNow}, true, at(0), at(10)); need != schedule.BackupNow || pace.restLeft(at(10)) != 0 {
		t.Errorf("without codes: need %d, rest %v", need, pace.restLeft(at(10)))
	}
	pace.notePlan(schedule.Plan{Coding: true, Backup: schedule.BackupSoon}, true, at(10), at(20))
	if need := pace.notePlan(schedule.Plan{}, true, at(30), at(31)); need != schedule.BackupSoon || pace.restLeft(at(31)) != 79*time.Millisecond {
		t.Errorf("between two plans with coding: need %d, rest %v", need, pace.restLeft(at(31)))
	}
	if need := pace.notePlan(schedule.Plan{Coding: true}, true, at(110), at(111)); need != schedule.NoBackup {
		t.Errorf("after the backup: need %d", need)
	}
}

func TestIdleCodingRestsLongerButNotForLong(t *testing.T) {
	for took, want := range map[time.Duration]time.Duration{time.Millisecond: 99 * time.Millisecond, time.Minute: maxCodingRest} {
		var pace codingPace
		begun := time.UnixMilli(0)
		pace.notePlan(schedule.Plan{Coding: true}, false, begun, begun.Add(took))
		if rest := pace.restLeft(begun.Add(took)); rest != want {
			t.Errorf("after a plan of %v: rest %v, not %v", took, rest, want)
		}
	}
}
