package backup

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/protocol"
)

func TestDue(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	last := api.Backup{Version: protocol.Version{Generation: 1, Counter: 50}}
	for _, c := range []struct {
		name    string
		age     time.Duration
		version protocol.Version
		key     string
		want    bool
	}{
		{"little change, in time", 59 * time.Minute, protocol.Version{Generation: 1, Counter: 60}, "", false},
		{"little change, an hour later", time.Hour, protocol.Version{Generation: 1, Counter: 60}, "", true},
		{"much change at once", time.Minute, protocol.Version{Generation: 1, Counter: 50 + muchChange}, "", false},
		{"much change, a little later", 6 * time.Minute, protocol.Version{Generation: 1, Counter: 50 + muchChange}, "", true},
		{"a new generation", 6 * time.Minute, protocol.Version{Generation: 2, Counter: 1}, "", true},
		{"a new recovery key", 6 * time.Minute, protocol.Version{Generation: 1, Counter: 51}, "KEY", true},
		{"made in a time to come", -time.Minute, protocol.Version{Generation: 1, Counter: 51}, "", true},
	} {
		last.Made = now.Add(-c.age)
		if got := isDue(last, c.version, c.key, now, time.Hour); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
	if !isDue(api.Backup{}, last.Version, "", now, time.Hour) {
		t.Error("without a backup none is due")
	}
}

func TestPace(t *testing.T) {
	failed, full := protocol.Errorf(protocol.Unavailable, "no quorum"), protocol.Errorf(protocol.Full, "no space")
	for _, c := range []struct {
		name     string
		need     schedule.BackupNeed
		attempts int
		took     time.Duration
		err      error
		want     time.Duration
	}{
		{"a new leader", schedule.NoBackup, 0, 0, nil, 6 * time.Minute},
		{"a new leader with garbage", schedule.BackupSoon, 0, 0, nil, 0},
		{"no need", schedule.NoBackup, 1, time.Second, nil, 6 * time.Minute},
		{"no need, after a long one", schedule.NoBackup, 1, 3 * time.Minute, nil, 30 * time.Minute},
		{"no need, after a very long one", schedule.NoBackup, 1, 20 * time.Minute, nil, time.Hour},
		{"soon, after a short one", schedule.BackupSoon, 1, time.Millisecond, nil, 10 * time.Second},
		{"soon, after a long one", schedule.BackupSoon, 1, time.Minute, nil, 10 * time.Minute},
		{"soon, after a very long one", schedule.BackupSoon, 1, 20 * time.Minute, nil, time.Hour},
		{"soon, after a timeout", schedule.BackupSoon, 1, 30 * time.Second, failed, 30 * time.Second},
		{"soon, after a long one that did not fit", schedule.BackupSoon, 1, time.Minute, full, 10 * time.Minute},
		{"now", schedule.BackupNow, 1, time.Minute, nil, time.Minute},
		{"now, after three failures", schedule.BackupNow, 3, 0, failed, 4 * time.Second},
		{"now, after many failures", schedule.BackupNow, 100, 0, failed, 6 * time.Minute},
		{"now, on a full cluster", schedule.BackupNow, 100, 0, full, time.Second},
		{"soon, on a full cluster", schedule.BackupSoon, 100, 0, full, 6 * time.Minute},
	} {
		now := time.Unix(1_000_000, 0)
		p := pace{every: time.Hour, led: now}
		for range c.attempts {
			p.noteEnd(now.Add(-c.took), now, c.err)
		}
		if got := p.timeLeft(c.need, now); got != c.want {
			t.Errorf("%s: %v, not %v", c.name, got, c.want)
		}
	}
}

// TestOverdueBackupComesSoon: a cluster that was stopped for hours does not report a late backup for minutes.
func TestOverdueBackupComesSoon(t *testing.T) {
	led := time.Unix(1000, 0)
	for overdue, want := range map[bool]time.Duration{false: 6 * time.Minute, true: overduePause} {
		p := pace{every: time.Hour, led: led, overdue: overdue}
		if got := p.timeLeft(schedule.NoBackup, led); got != want {
			t.Errorf("overdue: %v: waits %s, not %s", overdue, got, want)
		}
	}
}

func TestBackupsForAChangeBackOff(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	p := pace{every: time.Hour, led: now}
	if p.isDueAfter("", now) || !p.isDueAfter("a", now) {
		t.Error("a change, and only a change, must be due at once")
	}
	for range 20 {
		p.noteEnd(now, now, protocol.Errorf(protocol.Full, "no space"))
	}
	if p.isDueAfter("a", now.Add(longestTick/2)) || !p.isDueAfter("a", now.Add(longestTick)) {
		t.Error("after many failures, the pause is not the longest one")
	}
	if !p.isDueAfter("b", now.Add(leastPause)) {
		t.Error("another change does not end the backoff")
	}
}

func TestRevocationsInARowCauseFewBackups(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	p := pace{every: time.Hour, led: now}
	p.noteEnd(now.Add(-time.Minute), now, nil)
	if now = now.Add(time.Minute); !p.isDueAfter(api.AccessEnded, now) {
		t.Error("the first revocation waits")
	}
	p.noteEnd(now.Add(-time.Minute), now, nil)
	if p.isDueAfter(api.AccessEnded, now.Add(9*time.Minute)) || !p.isDueAfter(api.AccessEnded, now.Add(10*time.Minute)) {
		t.Error("the next one does not wait ten times as long as a backup takes")
	}
}
