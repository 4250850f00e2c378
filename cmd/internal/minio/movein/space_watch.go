package movein

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// Space is scarce if less than one part in scarceShare is left for clients, or if it lasts less than scarceTime.
	scarceShare, scarceTime = 10, 14 * 24 * time.Hour
	// growthWindow is the least time over which a forecast can be trusted, because much work comes once a day.
	growthWindow = 24 * time.Hour
	// A move that has freed leaves the reserve lent until repaidPercent of the volume is free beyond it, but at most for longestLoan.
	repaidPercent, longestLoan = 3, 24 * time.Hour
	// longestForecast keeps a slow growth from overflowing a duration.
	longestForecast = 10 * 365 * 24 * time.Hour
)

// forecast compares the free space with a sample that is one to two growthWindow old, or else with the first.
type forecast struct{ older, newer freeSample }

type freeSample struct {
	at   time.Time
	free int64
}

// add returns what is left of total bytes.
func (f *forecast) add(now freeSample, total int64) movestatus.Space {
	if f.older.at.IsZero() {
		f.older, f.newer = now, now
	}
	if now.at.Sub(f.newer.at) >= growthWindow {
		f.older, f.newer = f.newer, now
	}
	space := movestatus.Space{FreeBytes: now.free, IsScarce: now.free < total/scarceShare}
	lost, elapsed := f.older.free-now.free, now.at.Sub(f.older.at)
	if lost < leastMeasured || now.free == 0 {
		return space
	}
	seconds := min(float64(now.free)/float64(lost)*elapsed.Seconds(), longestForecast.Seconds())
	space.SecondsLeft = max(int64(seconds), 1)
	endsSoon := elapsed >= growthWindow && seconds < scarceTime.Seconds()
	space.IsScarce = space.IsScarce || endsSoon
	return space
}

// watchSpace keeps Status.Space up to date, also after the move.
func (m *Mover) watchSpace(ctx context.Context, log *slog.Logger) {
	var growth forecast
	wasScarce := false
	for ok := true; ok; ok = sleep.For(ctx, observeEvery) {
		status := m.shown.read()
		state := status.State
		if state == movestatus.Copying { // The copy's own growth ends, and was counted beforehand.
			growth = forecast{}
		}
		space := m.measureSpace(&growth)
		if state == movestatus.Ended && space != nil && (!space.IsScarce || !m.hasOriginals()) {
			space = nil
		}
		m.shown.mu.Lock()
		m.shown.status.Space = space
		m.shown.mu.Unlock()
		isScarce := space != nil && space.IsScarce
		if isScarce && !wasScarce && !status.Freeing && ctx.Err() == nil {
			log.Warn("the disks are running full, and MinIO's files are still on them; `ashlar doctor` says how to free them", "space", space.Text())
		}
		wasScarce = isScarce
	}
}

// repayLoan is for the end of a move that has freed on the way. Clients may have filled the lent reserve with garbage, and collecting
// that needs backups of the metadata, which need space.
func (m *Mover) repayLoan(ctx context.Context) {
	for end := time.Now().Add(longestLoan); time.Now().Before(end); {
		owes := false
		for _, s := range measureVolume(m.cfg.Source.Folders, reserveOf, noCredit) {
			owes = owes || s.free < s.total/100*repaidPercent
		}
		if !owes {
			return
		}
		m.shown.renewLoan()
		if !sleep.For(ctx, observeEvery) {
			return
		}
	}
}

func (m *Mover) measureSpace(growth *forecast) *movestatus.Space {
	v := measureVolume(m.cfg.Source.Folders, reserveOf, noCredit)
	if len(v) == 0 {
		return nil
	}
	var total int64
	for _, s := range v {
		total += s.total
	}
	space := growth.add(freeSample{time.Now(), v.findRoom(replicate(m.drives()).width())}, total)
	space.Folders = m.cfg.Source.Folders
	return &space
}

// hasOriginals reports whether a bucket's folder has anything in it. `ashlar minio free` does not tell the server.
func (m *Mover) hasOriginals() bool {
	return slices.ContainsFunc(m.cfg.Source.Folders, func(folder string) bool {
		return miniofolder.IsDrive(folder) && slices.ContainsFunc(listBucketFolders(folder), hasEntries)
	})
}

func hasEntries(path string) bool {
	folder, err := os.Open(path + string(filepath.Separator))
	if err != nil {
		return false
	}
	defer folder.Close()
	names, _ := folder.Readdirnames(1)
	return len(names) > 0
}
