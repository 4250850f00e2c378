package replicate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

// ErrStalled cancels work that has made no progress for Config.Stall. The work is then retried.
var ErrStalled = errors.New("no progress")

// refusal is a permanent error that this package has detected.
type refusal struct{ error }

func refuse(format string, args ...any) error { return refusal{fmt.Errorf(format, args...)} }

// sourceError marks an error as coming from the source cluster, not the target.
type sourceError struct{ error }

func (e sourceError) Error() string { return "at the source: " + e.error.Error() }
func (e sourceError) Unwrap() error { return e.error }

func atSource(err error) error {
	if err == nil {
		return nil
	}
	return sourceError{err}
}

// isLasting reports whether an error needs an operator. Any other is retried.
func isLasting(err error) bool {
	if errors.As(err, new(refusal)) {
		return true
	}
	switch protocol.KindOf(err) {
	case protocol.Unauthorized, protocol.Unsupported, protocol.InvalidArgument, protocol.WrongCluster, protocol.QuotaExceeded, protocol.Full,
		protocol.TooLarge, protocol.NotAdopted, protocol.ReadOnly, protocol.Corrupt:
		return true
	}
	return false
}

// givesUp reports whether a run ends after err, which follows that many failures without progress.
func (r *replicator) givesUp(err error, failures int, since time.Time) bool {
	switch {
	case r.isService():
		return false
	case mayBeOutage(err) && r.RetryFor > 0:
		return time.Since(since) >= r.RetryFor
	}
	return failures >= MaxRetries
}

func mayBeOutage(err error) bool {
	return outage.Classify(err) != outage.Permanent || errors.Is(err, ErrStalled)
}

// probeTimeout bounds the check whether a cluster responds.
const probeTimeout = 5 * time.Second

// nameAbsentSide adds the cluster that is away to the last error of a run. A failed transfer does not show which it is.
func (r *replicator) nameAbsentSide(ctx context.Context, err error) error {
	isAway := func(c *client.Client) bool {
		probing, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		return outage.ForCluster(c).Probe(probing) != nil && ctx.Err() == nil
	}
	switch {
	case !mayBeOutage(err):
	case isAway(r.Source):
		return fmt.Errorf("the source is unavailable; repeat the command to resume: %w", err)
	case isAway(r.Target):
		return fmt.Errorf("this cluster is unavailable; repeat the command to resume: %w", err)
	}
	return err
}

// pauseAfter returns the backoff after that many consecutive failures. Jitter desynchronizes concurrent runs.
func (r *replicator) pauseAfter(failures int) time.Duration {
	return sleep.Backoff{First: r.Pause, Max: r.Pause << maxPauseDoublings, Jitter: true}.Pause(failures)
}

// watchProgress runs work, and cancels it if it has not called progress for the time stall.
func watchProgress(ctx context.Context, stall time.Duration, work func(ctx context.Context, progress func()) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := fmt.Errorf("%w for %s", ErrStalled, stall)
	timer := time.AfterFunc(stall, func() { cancel(stalled) })
	defer timer.Stop()
	err := work(ctx, func() { timer.Reset(stall) })
	if err != nil && errors.Is(context.Cause(ctx), ErrStalled) {
		return stalled
	}
	return err
}
