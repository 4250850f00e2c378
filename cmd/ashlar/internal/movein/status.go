package movein

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/movestatus"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// observeEvery is the interval between two samples of the speed, and between two looks for a running MinIO.
	observeEvery = 2 * time.Second
	logEvery     = time.Minute
)

// display has the status of the move for other goroutines.
type display struct {
	// hasMinIORun stays set, because only a start compares MinIO's data.
	hasMinIORun atomic.Bool

	mu     sync.Mutex
	status movestatus.Status
	// progress is nil unless names are being imported.
	progress *progress
}

func (d *display) follow(p *progress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.progress = p
}

func (d *display) read() movestatus.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.status
	if s.State == "" || s.State == movestatus.Ended {
		s.State = movestatus.Ended
		return s
	}
	total, done := size{s.TotalVersions, s.TotalBytes}, size{s.Versions, s.Bytes}
	if d.progress != nil {
		done = d.progress.countArrived()
		done = size{min(done.Versions, total.Versions), min(done.Bytes, total.Bytes)}
		s.Versions = done.Versions
		s.Bytes = done.Bytes
		s.SecondsLeft = d.progress.estimateSeconds(total.minus(done))
	}
	if total.Versions > 0 {
		s.Percent = min(int(done.effort()/total.effort()*100), 99)
	}
	if d.hasMinIORun.Load() {
		s.State = movestatus.Blocked
		s.Trouble = troubleWithMinIO
	}
	return s
}

// Status is nil unless a move is under way.
func (m *Mover) Status() *movestatus.Status {
	if s := m.shown.read(); s.State != movestatus.Ended {
		return &s
	}
	return nil
}

// NeedsAllSpace is true while the move copies. On nearly full disks it relies on erasure coding and repairs, which would
// otherwise leave the last space to clients.
func (m *Mover) NeedsAllSpace() bool {
	m.shown.mu.Lock()
	defer m.shown.mu.Unlock()
	s := m.shown.status
	return s.State == movestatus.Copying || s.State == movestatus.Blocked && s.Freeing
}

func (r *run) show(state movestatus.State) { r.publish(state, movestatus.Trouble{}) }

func (r *run) showTrouble(t movestatus.Trouble) { r.publish(movestatus.Blocked, t) }

func (r *run) publish(state movestatus.State, t movestatus.Trouble) {
	rec := r.record
	var total size
	if rec.Total != nil {
		total = *rec.Total
	} else if r.census != nil {
		total = rec.Passed.Size.plus(r.census.rest)
	}
	s := movestatus.Status{
		State: state, Versions: rec.Passed.Size.Versions, Bytes: rec.Passed.Size.Bytes, TotalVersions: total.Versions, TotalBytes: total.Bytes,
		LeftOut: rec.Problems, Freeing: rec.FreesOnTheWay, Trouble: t,
	}
	if last := rec.Passed.Last; last.Bucket != "" {
		s.Last = last.Bucket + "/" + string(last.Name)
	}
	if state == movestatus.Ended {
		s.Percent = 100
	}
	for _, bucket := range r.move.Buckets() {
		s.Failed += len(r.move.Kept(bucket))
	}
	r.shown.mu.Lock()
	defer r.shown.mu.Unlock()
	r.shown.status = s
}

// observe measures the speed, logs the progress, and notices a MinIO that is started, also while the move is paused.
func (m *Mover) observe(ctx context.Context, store *miniofolder.Store, seen sourceState, log *slog.Logger) {
	for logged := time.Now(); sleep.For(ctx, observeEvery); {
		m.shown.mu.Lock()
		if m.shown.progress != nil {
			m.shown.progress.sample(time.Now())
		}
		m.shown.mu.Unlock()
		start, err := store.LastStart()
		now := sourceState{LastStart: start, Drives: store.LastStartOfDrives()}
		if err == nil && now.showsRunSince(seen) && !m.shown.hasMinIORun.Swap(true) {
			log.Error("the move from MinIO is blocked", "why", troubleWithMinIO.Why, "steps", describeSteps(troubleWithMinIO.Steps))
		}
		if s := m.shown.read(); time.Since(logged) >= logEvery && (s.State == movestatus.Counting || s.State == movestatus.Copying) {
			logged = time.Now()
			log.Info("moving in from MinIO: " + s.Text())
		}
	}
}
