// Package loglimit keeps a failure that repeats from flooding a log. The first lines about it are logged. Later ones
// follow at intervals that double, and each says how many were skipped before it. Skipped lines get the level Debug.
//
// A [Limiter] is for code that knows which failures are the same. [NewHandler] does it for all other warnings of a log.
package loglimit

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// DefaultBurst is how many lines about one failure are logged before the intervals begin.
	DefaultBurst = 10
	// firstInterval and lastInterval are the minimum and maximum time between log lines after the initial burst.
	firstInterval, lastInterval = time.Second, 10 * time.Minute
	// forgetAfter is how long a failure must not recur to count as new.
	forgetAfter = time.Minute
	// maxKeys bounds the failures that a Limiter tells apart. Further ones count as the same.
	maxKeys = 1024
)

// Limiter decides which lines about repeated failures are logged. Failures with the same key are the same, so keys
// must be comparable. The zero Limiter is ready, and safe for concurrent use.
type Limiter struct {
	// Burst replaces DefaultBurst, unless it is 0.
	Burst int
	// MaxKeys replaces maxKeys, unless it is 0.
	MaxKeys int

	mu     sync.Mutex
	series map[any]*series
	// others is the rate-limit state shared by all keys that exceed the limit on tracked keys.
	others series
	swept  time.Time
}

// series is one failure that repeats.
type series struct {
	logged, skipped int
	last, next      time.Time
}

// Allow reports whether this occurrence is logged, and then how many were skipped before it.
func (l *Limiter) Allow(key any, now time.Time) (skipped int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.seriesOf(key, now)
	if now.Sub(s.last) > forgetAfter {
		*s = series{skipped: s.skipped}
	}
	if s.last = now; now.Before(s.next) {
		s.skipped++
		return 0, false
	}
	s.logged++
	if beyond := s.logged - cmp.Or(l.Burst, DefaultBurst); beyond >= 0 {
		s.next = now.Add(sleep.Backoff{First: firstInterval, Max: lastInterval}.Pause(beyond))
	}
	skipped, s.skipped = s.skipped, 0
	return skipped, true
}

func (l *Limiter) seriesOf(key any, now time.Time) *series {
	if s := l.series[key]; s != nil {
		return s
	}
	most := cmp.Or(l.MaxKeys, maxKeys)
	if len(l.series) >= most && now.Sub(l.swept) > forgetAfter {
		l.swept = now
		maps.DeleteFunc(l.series, func(_ any, s *series) bool { return now.Sub(s.last) > forgetAfter })
	}
	if len(l.series) >= most {
		return &l.others
	}
	if l.series == nil {
		l.series = map[any]*series{}
	}
	l.series[key] = &series{}
	return l.series[key]
}

// Log logs the failure with this key. If the line is rate-limited, Log demotes it to Debug and returns false.
func (l *Limiter) Log(log *slog.Logger, key any, level slog.Level, message string, args ...any) bool {
	skipped, ok := l.Allow(key, time.Now())
	if !ok {
		level = slog.LevelDebug
	} else if skipped > 0 {
		args = append(args, "skipped", skipped)
	}
	log.Log(context.WithValue(context.Background(), limitedKey{}, true), level, message, args...)
	return ok
}

// limitedKey marks the context of a line that has passed a Limiter, so that a handler does not limit it again.
type limitedKey struct{}
