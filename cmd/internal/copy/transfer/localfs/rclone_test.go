package localfs

import (
	"testing"
	"time"
)

func TestRcloneTime(t *testing.T) {
	for text, at := range map[string]time.Time{
		"1700000000": time.Unix(1700000000, 0), "1700000000.25": time.Unix(1700000000, 25e7), "1700000000.000000001": time.Unix(1700000000, 1),
		"0": time.Unix(0, 0), "-0.5": time.Unix(0, -5e8),
	} {
		if got, ok := FormatRcloneTime(at); got != text || !ok || !parseRcloneTime(text).Equal(at) {
			t.Errorf("%s: written as %s, read as %v", text, got, parseRcloneTime(text))
		}
	}
	for _, text := range []string{"", "-", "2026-01-01T00:00:00Z", "1700000000000", "1.x"} {
		if at := parseRcloneTime(text); !at.IsZero() {
			t.Errorf("%q is read as %v", text, at)
		}
	}
	if _, ok := FormatRcloneTime(time.Date(2300, 1, 1, 0, 0, 0, 0, time.UTC)); ok {
		t.Error("the year 2300 is written")
	}
}
