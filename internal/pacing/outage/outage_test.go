package outage

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

var (
	errAway    = protocol.Errorf(protocol.Unavailable, "connection refused")
	errUnknown = protocol.Errorf(protocol.UnknownOutcome, "no response")
)

func TestEveryKindHasAClass(t *testing.T) {
	for kind := protocol.Internal; protocol.ParseKind(kind.String()) == kind; kind++ {
		if _, found := classes[kind]; !found {
			t.Errorf("%s has no class", kind)
		}
	}
}

func TestClassify(t *testing.T) {
	for err, want := range map[error]Class{
		errAway:          Transient,
		errUnknown:       OutcomeUnknown,
		context.Canceled: Permanent,
		fmt.Errorf("reading: %w", Mark(errAway, Permanent)):                            Permanent,
		protocol.Errorf(protocol.Unavailable, "%w", &protocol.Obstacle{}):              Outage,
		protocol.Errorf(protocol.Unavailable, "%w", &protocol.Obstacle{Lasting: true}): Permanent,
		protocol.Errorf(protocol.Full, "%w", &protocol.Obstacle{}):                     Permanent,
	} {
		if got := Classify(err); got != want {
			t.Errorf("%v: got %d, want %d", err, got, want)
		}
	}
}

// awayFor returns a request to a side that is away for some time from now, and its budget.
func awayFor(d time.Duration) (func() error, Budget) {
	back := time.Now().Add(d)
	request := func() error {
		if time.Now().Before(back) {
			return errAway
		}
		return nil
	}
	return request, Budget{Side: "the target", Probe: func(context.Context) error { return request() }}
}

type outcome struct {
	err   error
	took  time.Duration
	notes []string
}

func simulate(t *testing.T, limit time.Duration, work func(context.Context) error) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		notef := func(format string, args ...any) { o.notes = append(o.notes, fmt.Sprintf(format, args...)) }
		o.err = Run(t.Context(), Config{Limit: limit, Notef: notef}, work)
		o.took = time.Since(begun)
	})
	return o
}

func TestEachOutageHasTheWholeBudgetAndTwoLines(t *testing.T) {
	const outages, each = 3, 14 * time.Minute
	o := simulate(t, DefaultLimit, func(ctx context.Context) (err error) {
		for range outages {
			request, b := awayFor(each)
			var workers errgroup.Group
			for range 16 {
				workers.Go(func() error { return b.Do(ctx, request) })
			}
			err = errors.Join(err, workers.Wait())
		}
		return err
	})
	if o.err != nil || len(o.notes) != 2*outages || o.took > outages*(each+maxPause) {
		t.Errorf("%+v", o)
	}
}

func TestGivingUpStopsTheRun(t *testing.T) {
	o := simulate(t, DefaultLimit, func(ctx context.Context) error {
		request, b := awayFor(time.Hour)
		_ = Budget{Side: "the cluster"}.Do(ctx, func() error { return b.Do(ctx, request) })
		_ = b.Do(context.WithoutCancel(ctx), request)
		return ctx.Err()
	})
	if !errors.Is(o.err, ErrGaveUp) || o.took != DefaultLimit || o.err.Error() != "unavailable: the target has been unavailable for 15m0s: connection refused" {
		t.Errorf("%+v", o)
	}
}

func TestAFlappingSideDoesNotHoldAStepForEver(t *testing.T) {
	o := simulate(t, DefaultLimit, func(ctx context.Context) error {
		probes := 0
		b := Budget{Probe: func(context.Context) error {
			probes++
			return []error{nil, errAway}[probes%2]
		}}
		return b.Do(ctx, func() error { return errAway })
	})
	if !errors.Is(o.err, ErrGaveUp) || o.took != DefaultLimit {
		t.Errorf("%+v", o)
	}
}

func TestShortWait(t *testing.T) {
	for limit, hasResponded := range map[time.Duration]bool{0: true, DefaultLimit: false} {
		o := simulate(t, limit, func(ctx context.Context) error {
			request, b := awayFor(time.Hour)
			b.HasResponded = func() bool { return hasResponded }
			return b.Do(ctx, request)
		})
		if !errors.Is(o.err, ErrGaveUp) || o.took != 15500*time.Millisecond {
			t.Errorf("limit %s: %+v", limit, o)
		}
	}
}

func TestFailingItemsGetFewAttempts(t *testing.T) {
	const items = 100
	attempts := 0
	o := simulate(t, DefaultLimit, func(ctx context.Context) (err error) {
		_, b := awayFor(0)
		try := func() error {
			attempts++
			return errAway
		}
		for range items {
			err = Budget{Side: "the cluster"}.Do(ctx, func() error { return b.Do(ctx, try) })
		}
		return err
	})
	if errors.Is(o.err, ErrGaveUp) || !IsTemporary(o.err) || len(o.notes) > 0 || attempts != maxFailedItems*maxAttempts+(items-maxFailedItems)*minAttempts {
		t.Errorf("%d attempts: %+v", attempts, o)
	}
}

func TestAnUnknownOutcomeIsLookedUp(t *testing.T) {
	for isDone, want := range map[bool]int{true: 1, false: 2} {
		writes := 0
		o := simulate(t, DefaultLimit, func(ctx context.Context) error {
			lookUp, b := awayFor(time.Minute)
			return b.DoWrite(ctx, func() error {
				writes++
				return map[int]error{1: errUnknown}[writes]
			}, func() (bool, error) { return isDone, lookUp() })
		})
		if o.err != nil || writes != want {
			t.Errorf("%d writes, want %d: %+v", writes, want, o)
		}
	}
	o := simulate(t, DefaultLimit, func(ctx context.Context) error { return Budget{}.Do(ctx, func() error { return errUnknown }) })
	if o.err != errUnknown || o.took != 0 {
		t.Errorf("Do has repeated a write: %+v", o)
	}
}

func TestCancelingEndsTheWaitAndLaterTheCleanup(t *testing.T) {
	o := simulate(t, DefaultLimit, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		ctx, end := sleep.WithGrace(ctx, time.Second)
		defer end()
		request, b := awayFor(time.Hour)
		return b.Do(ctx, request)
	})
	if !errors.Is(o.err, context.Canceled) || o.took != time.Minute+time.Second {
		t.Errorf("%+v", o)
	}
}
