package movein

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// After a failed attempt, the pause doubles from the least to the most, until the cursor moves.
const leastRetryPause, mostRetryPause = time.Second, 30 * time.Second

// blockage is trouble that pauses the move. Clients are served meanwhile.
type blockage struct {
	movestatus.Trouble
	// needsOperator means that the move tries again only after an order or a restart.
	needsOperator bool
}

func (b *blockage) Error() string { return b.Why }

// Copy moves the objects that Run has left, while clients are served. It returns when the move has ended, or ctx is done.
// Until ctx is done, the space is watched, and the originals of the last downloads are freed.
func (m *Mover) Copy(ctx context.Context) {
	defer close(m.stopped)
	// A hung drive can hold these goroutines, so nothing waits for them.
	if m.cfg.HasMinIOData && m.isStarted.Load() {
		go m.watchSpace(ctx, m.log)
	}
	r := m.unfinished
	if r == nil {
		return
	}
	go r.postponed.deleteWhenUnread(ctx, r.move, r.log)
	lifetime := ctx
	ctx, stop := context.WithCancel(moving.Context(ctx))
	defer stop()
	go m.observe(ctx, r.move.Store(), r.record.Seen, r.log)
	go m.expireUnmoved(ctx, r.move, r.log)
	pause := leastRetryPause
	for ctx.Err() == nil {
		before := r.record.Passed.Last
		var err error
		if r.obeyDuring(ctx, func(ctx context.Context) { err = r.advance(ctx) }) && err != nil {
			continue
		}
		if err == nil || r.hasEnded(ctx) {
			r.log.Info("the move from MinIO has ended", "problems", r.record.Problems)
			r.remind()
			if r.record.FreesOnTheWay {
				go m.repayLoan(lifetime)
			}
			r.show(movestatus.Ended)
			return
		}
		if r.record.Passed.Last.follows(before) {
			pause = leastRetryPause
		}
		isRetried := ctx.Err() == nil && r.report(ctx, err)
		r.obeyDuring(ctx, func(ctx context.Context) {
			if !isRetried {
				<-ctx.Done()
			}
			sleep.For(ctx, pause)
		})
		pause = min(2*pause, mostRetryPause)
	}
}

// hasEnded restores the record after a failed attempt. The last write of a move may succeed although it seems to fail.
func (r *run) hasEnded(ctx context.Context) bool {
	return r.reload(ctx) == nil && r.record.Phase == serving
}

// obeyDuring calls work. An order cancels it, and is carried out when it has returned.
func (r *run) obeyDuring(ctx context.Context, work func(context.Context)) (hasObeyed bool) {
	working, cancel := context.WithCancel(ctx)
	defer cancel()
	var running sync.WaitGroup
	running.Go(func() {
		defer cancel()
		work(working)
	})
	select {
	case <-working.Done():
		running.Wait()
		return false
	case o := <-r.orders:
		cancel()
		running.Wait()
		o.done <- o.work(ctx, r)
		return true
	}
}

// report shows why an attempt has failed, and returns whether the move tries again by itself.
func (r *run) report(ctx context.Context, err error) (isRetried bool) {
	b, isExplained := errors.AsType[*blockage](err)
	switch {
	case errors.Is(err, errPaused):
		r.until = nil
		r.show(movestatus.Paused)
		r.log.Warn("the move from MinIO is paused; `ashlar minio move resume` goes on with it")
		return false
	case errors.Is(err, errShortOfSpace):
		r.hasFilled = true
		return true
	case !isExplained:
		b = r.explain(ctx, err)
	}
	if summary := b.Why + describeChoices(b.Steps); summary != r.logged {
		r.logged = summary
		r.log.Warn("the move from MinIO is blocked, and clients are served", "why", b.Why, "evidence", strings.Join(b.Evidence, "; "), "steps", describeSteps(b.Steps))
	}
	r.showTrouble(b.Trouble)
	return !b.needsOperator
}

func (r *run) explain(ctx context.Context, err error) *blockage {
	b := &blockage{Trouble: movestatus.Trouble{Why: err.Error()}}
	switch {
	case errors.Is(err, errMinIOHasRun):
		r.shown.hasMinIORun.Store(true)
		return &blockage{Trouble: troubleWithMinIO, needsOperator: true}
	case errors.Is(err, errNoGain):
		r.record.stopFreeing()
		r.record.DoubtsPassed = false // The last batch was verified and deleted, and most originals may remain.
		if failure := r.record.save(ctx, r.client); failure != nil {
			r.choice = r.keepOriginalsChoice()
			b.Evidence = []string{"the end of the freeing is not recorded: " + failure.Error()}
		}
		r.hasFilled = true
		b.needsOperator = true
		b.Steps = []movestatus.Step{{Text: "freeing has stopped; delete the snapshots or add free space, and let the move look again", Choice: movestatus.Resume}}
		return b
	case errors.Is(err, errUnsafeToFree):
		b.Steps = []movestatus.Step{{Text: "mend that, as the other findings of `ashlar doctor` say; the move then goes on by itself"}}
	default:
		r.hasFilled = r.hasFilled || r.mayBeFull()
		b.Steps = []movestatus.Step{{Text: "mend the cause, for example by adding free space or mounting a drive; the move tries again by itself"}}
	}
	if r.record.FreesOnTheWay {
		b.Steps = append(b.Steps, movestatus.Step{Text: "go on without freeing, if the rest fits", Choice: r.keepOriginalsChoice()})
	}
	return b
}

var troubleWithMinIO = movestatus.Trouble{
	Why:   "MinIO has been started on the same folders, so clients may get its changes for some objects and not for others",
	Steps: []movestatus.Step{{Text: "stop MinIO, and restart this server, which then looks for changes"}},
}

// describeSteps also names the variable, for readers of the log who can change only the environment.
func describeSteps(steps []movestatus.Step) string {
	var lines []string
	for _, s := range steps {
		switch s.Choice {
		case "":
			lines = append(lines, s.Text)
		case movestatus.Resume:
			lines = append(lines, s.Text+": run `ashlar minio move "+s.Choice+"`")
		default:
			lines = append(lines, s.Text+": run `ashlar minio move "+s.Choice+"`, or start with "+ChoiceVariable+"="+s.Choice)
		}
	}
	return strings.Join(lines, " ; or ")
}

func describeChoices(steps []movestatus.Step) (choices string) {
	for _, s := range steps {
		choices += " " + s.Choice
	}
	return choices
}
