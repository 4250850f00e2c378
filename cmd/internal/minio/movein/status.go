package movein

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// observeEvery is the interval between two samples of the speed, and between two looks for a running MinIO.
	observeEvery = 2 * time.Second
	logEvery     = time.Minute
	// loanLasts is how long the reserve stays lent after renewLoan.
	loanLasts = 2 * time.Minute
)

// display has the status of the move for other goroutines.
type display struct {
	// hasMinIORun stays set, because only a start compares MinIO's data.
	hasMinIORun atomic.Bool
	// lacksDrive means that freeing has last found a drive missing.
	lacksDrive atomic.Bool

	mu     sync.Mutex
	status movestatus.Status
	// progress is nil unless names are being imported.
	progress *progress
	// offer is nil unless freeing on the way can be chosen.
	offer *movestatus.Step
	// lentUntil is when a loan of the reserve ends that no running move needs.
	lentUntil time.Time
}

func (d *display) follow(p *progress) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.progress = p
}

func (d *display) renewLoan() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lentUntil = time.Now().Add(loanLasts)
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
	isScarce := s.Space != nil && s.Space.IsScarce
	if isScarce && d.offer != nil && !slices.ContainsFunc(s.Steps, func(step movestatus.Step) bool { return step.Choice == d.offer.Choice }) {
		s.Steps = append(slices.Clip(s.Steps), *d.offer)
	}
	if d.hasMinIORun.Load() {
		s.State = movestatus.Blocked
		s.Trouble = troubleWithMinIO
	}
	return s
}

// Status is nil unless a move is under way, or MinIO's files take space that is scarce.
func (m *Mover) Status() *movestatus.Status {
	if s := m.shown.read(); s.State != movestatus.Ended || s.Space != nil {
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
	isWaitingToFree := s.State == movestatus.Blocked && s.Freeing
	return s.State == movestatus.Copying || isWaitingToFree || time.Now().Before(m.shown.lentUntil)
}

// LendsReserve is true while MinIO's files are freed. An original goes only after its copy is written, so full disks could
// otherwise never begin. While a drive is missing, repairs need the reserve.
func (m *Mover) LendsReserve() bool {
	m.shown.mu.Lock()
	defer m.shown.mu.Unlock()
	s := m.shown.status
	isRunning := s.State == movestatus.Copying || s.State == movestatus.Blocked
	isFreeing := s.Freeing && isRunning && !m.shown.lacksDrive.Load()
	return isFreeing || time.Now().Before(m.shown.lentUntil)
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
	var offer *movestatus.Step
	if state != movestatus.Ended && state != movestatus.Counting && r.mayOfferFree() {
		offer = new(r.offerFree())
	}
	r.shown.mu.Lock()
	defer r.shown.mu.Unlock()
	if state != movestatus.Ended {
		s.Space = r.shown.status.Space
	}
	r.shown.status, r.shown.offer = s, offer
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
