package loglimit

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestIntervalsGrow(t *testing.T) {
	var l Limiter
	begun := time.Unix(1e9, 0)
	var logged []int
	counted := 0
	for second := range 3000 {
		if skipped, ok := l.Allow("disk", begun.Add(time.Duration(second)*time.Second)); ok {
			logged, counted = append(logged, second), counted+skipped+1
		}
	}
	want := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 12, 16, 24, 40, 72, 136, 264, 520, 1032, 1632, 2232, 2832}
	if !slices.Equal(logged, want) || counted != 2833 {
		t.Errorf("lines at %v stand for %d failures", logged, counted)
	}
	if _, ok := l.Allow("node", begun.Add(3000*time.Second)); !ok {
		t.Error("another failure is skipped")
	}
	if skipped, ok := l.Allow("disk", begun.Add(3000*time.Second+forgetAfter)); !ok || skipped != 167 {
		t.Errorf("after a pause: logged %v, %d skipped", ok, skipped)
	}
}

func TestKeysAreBounded(t *testing.T) {
	var l Limiter
	now, logged := time.Unix(1e9, 0), 0
	for key := range 10 * maxKeys {
		if _, ok := l.Allow(key, now); ok {
			logged++
		}
	}
	if len(l.series) != maxKeys || logged != maxKeys+DefaultBurst {
		t.Errorf("%d keys, %d lines", len(l.series), logged)
	}
	if l.Allow(-1, now.Add(2*forgetAfter)); len(l.series) != 1 {
		t.Errorf("%d keys are left after a pause", len(l.series))
	}
}

func TestHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := slog.New(NewHandler(slog.NewTextHandler(&out, nil)))
		var own Limiter
		for i := range 100 {
			log.Warn("silent", "node", 1, "error", i)
			log.With("node", 2).Warn("silent", "error", i)
			log.Info("copied")
			own.Log(log, i, slog.LevelWarn, "limited before")
		}
		time.Sleep(firstInterval)
		log.Warn("silent", "node", 1)
		for text, want := range map[string]int{"node=1 error": DefaultBurst, "node=2": DefaultBurst, "copied": 100, "limited before": 100, "node=1 skipped=90": 1} {
			if got := strings.Count(out.String(), text); got != want {
				t.Errorf("%d lines have %q, not %d", got, text, want)
			}
		}
	})
}
