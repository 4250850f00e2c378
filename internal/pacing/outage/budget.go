package outage

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxAttempts bounds the attempts for an item that fails while its side responds, and for any step outside a run.
	maxAttempts = 6
	// After maxFailedItems for which no retry has helped, items get only minAttempts. A dead disk can hold millions.
	maxFailedItems, minAttempts = 32, 2

	defaultFirstPause = 500 * time.Millisecond
	maxPause          = 15 * time.Second
	// announceAfter keeps a single status 503 from printing a line.
	announceAfter = 2 * time.Second
	// shortLimit ends the attempts outside a run early, if each of them waits for a timeout.
	shortLimit = 2 * time.Minute
	// maxCounted bounds how much of a failed attempt counts as waiting. A longer attempt was transferring data.
	maxCounted = 2 * time.Minute
)

// Budget repeats the failed steps of one side. Its state is in the run, so budgets with the same Side act as one.
type Budget struct {
	// Side is the subject of messages, as in "the target s3.example.com".
	Side string
	// Cluster is set if the side is a cluster, which NameCluster may have given another name.
	Cluster protocol.ID
	// Probe tells an outage from the failure of an item. It sends a request that depends on no failing item, and a
	// Permanent error counts as a response. If it is nil, only errors of the class Outage are waited out.
	Probe func(context.Context) error
	// HasResponded is false until the side has responded once, so that a wrong address fails fast. nil means true.
	HasResponded func() bool
	// FirstPause may be 0. Each further pause is twice as long.
	FirstPause time.Duration
}

// Do calls try until it succeeds, fails permanently, or has an unknown outcome. If the item keeps failing while the side
// responds, Do returns its last error. If the side stays away, the error is an ErrGaveUp.
func (b Budget) Do(ctx context.Context, try func() error) error {
	begun := time.Now()
	err := try()
	if !mayPass(err) {
		return err
	}
	s := &step{Budget: b, side: sideOf(ctx, b), begun: begun}
	s.backoff = sleep.Backoff{First: Scale(ctx, cmp.Or(b.FirstPause, defaultFirstPause)), Max: Scale(ctx, maxPause)}
	for mayPass(err) {
		if stopped := s.awaitRetry(ctx, err); stopped != nil {
			return stopped
		}
		err = s.timeAttempt(try)
	}
	if ctx.Err() == nil {
		s.side.endOutage(s.back)
	}
	if err == nil {
		s.side.failedItems.Store(0)
	}
	return err
}

// DoWrite is Do for a change that must not happen twice. After an unknown outcome, it repeats write only if isDone has
// found that the change has not taken effect. isDone is nil for an idempotent change.
func (b Budget) DoWrite(ctx context.Context, write func() error, isDone func() (bool, error)) error {
	var unknown error
	err := b.Do(ctx, func() error {
		if unknown != nil && isDone != nil {
			if done, err := isDone(); done || err != nil {
				return err
			}
		}
		err := write()
		if err != nil && Classify(err) == OutcomeUnknown {
			unknown = err
			return Mark(err, Outage)
		}
		return err
	})
	if errors.Is(err, ErrGaveUp) && protocol.KindOf(unknown) == protocol.UnknownOutcome {
		return newGaveUp(unknown) // Unavailable would claim that nothing has changed.
	}
	return err
}

func mayPass(err error) bool {
	if err == nil {
		return false
	}
	class := Classify(err)
	return class == Transient || class == Outage
}

// step is one call of Do, after its first failure.
type step struct {
	Budget
	side    *side
	backoff sleep.Backoff
	begun   time.Time
	// failures counts the attempts that no outage excuses, and pauses those during outages.
	failures, pauses int
	// waited is the time without progress.
	waited time.Duration
	back   <-chan struct{}
}

func (s *step) timeAttempt(try func() error) error {
	begun := time.Now()
	err := try()
	s.waited += min(time.Since(begun), maxCounted)
	return err
}

// awaitRetry returns nil when the next attempt is due, or else the error of the step.
func (s *step) awaitRetry(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case s.side.run == nil || s.HasResponded != nil && !s.HasResponded():
		return s.pauseBriefly(ctx, err)
	case Classify(err) == Outage:
		return s.pauseInOutage(ctx, err)
	}
	why := s.probe(ctx)
	if !mayPass(why) {
		return s.pauseForItem(ctx, err)
	}
	for ; mayPass(why); why = s.probe(ctx) {
		if stopped := s.pauseInOutage(ctx, why); stopped != nil {
			return stopped
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	s.side.endOutage(s.back)
	return nil
}

func (s *step) probe(ctx context.Context) error {
	if s.Probe == nil {
		return nil
	}
	return s.timeAttempt(func() error { return s.Probe(ctx) })
}

func (s *step) pauseInOutage(ctx context.Context, why error) error {
	left := s.side.run.Limit - s.waited
	if left <= 0 || s.side.hasGivenUp() {
		return s.side.giveUp(why)
	}
	if s.waited >= Scale(ctx, announceAfter) {
		s.back = s.side.announceOutage(why)
	}
	spread, begun := s.backoff, time.Now()
	spread.Jitter = true
	sleep.OrWake(ctx, min(left, spread.Pause(s.pauses)), s.back)
	s.waited += time.Since(begun)
	s.pauses++
	return context.Cause(ctx)
}

func (s *step) pauseForItem(ctx context.Context, err error) error {
	s.failures++
	if s.failures < minAttempts || s.failures < maxAttempts && s.side.failedItems.Load() < maxFailedItems {
		s.backoff.Wait(ctx, s.failures-1)
		return context.Cause(ctx)
	}
	s.side.failedItems.Add(1)
	return cmp.Or(context.Cause(ctx), Mark(s.describeFailures(err), Permanent))
}

// pauseBriefly counts every attempt. Only after the last does it ask whether the side or the item is at fault.
func (s *step) pauseBriefly(ctx context.Context, err error) error {
	isOutage := Classify(err) == Outage
	isLast := s.failures+1 == maxAttempts || isOutage && time.Since(s.begun) >= shortLimit
	if !isLast || !isOutage && !mayPass(s.probe(ctx)) {
		return s.pauseForItem(ctx, err)
	}
	s.failures++
	return newGaveUp(s.describeFailures(err))
}

// describeFailures keeps an error of the cluster as it is, because its kind decides the exit code and the hint.
func (s *step) describeFailures(last error) error {
	if protocol.KindOf(last) != protocol.Internal {
		return last
	}
	return protocol.Errorf(protocol.Unavailable, "%s has failed %d times: %v", s.Side, s.failures, last)
}
