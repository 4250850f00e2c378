package dispatch

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/metaserver/schedule"
)

func TestOnlyUrgentBackupsDoNotYield(t *testing.T) {
	const work = 10 * time.Millisecond
	for need, want := range map[schedule.BackupNeed]time.Duration{schedule.NoBackup: 4 * work, schedule.BackupSoon: 4 * work, schedule.BackupNow: work} {
		synctest.Test(t, func(t *testing.T) {
			d := New(Config{Registry: prometheus.NewRegistry(), MakesBackups: true})
			d.Backups().noteNeed(need)
			for range yield.BusyRequests {
				d.Users().NoteRequest()
			}
			w, begun := d.Backups().Yielding(t.Context(), io.Discard), time.Now()
			time.Sleep(work)
			if _, err := w.Write([]byte("row")); err != nil || time.Since(begun) != want {
				t.Errorf("with need %d a step took %v, want %v; %v", need, time.Since(begun), want, err)
			}
		})
	}
}
