package text

import (
	"math"
	"strings"
	"testing"
	"time"
)

func TestWords(t *testing.T) {
	for _, c := range [][2]string{
		{Size(0), "0 B"},
		{Size(1023), "1023 B"},
		{Size(1024), "1.0 KiB"},
		{Size(3 << 29), "1.5 GiB"},
		{Size(10<<20 - 1), "10 MiB"},
		{Size(100000), "98 KiB"},
		{Size(1<<20 - 1), "1024 KiB"},
		{Size(math.MaxUint64), "16 EiB"},
		{Count(1, "copy"), "1 copy"},
		{Count(0, "bad copy"), "0 bad copies"},
		{Count(uint32(2), "key"), "2 keys"},
		{Age(-time.Hour), "0s"},
		{Age(45 * time.Second), "45s"},
		{Age(119 * time.Second), "1 minute"},
		{Age(47 * time.Hour), "47 hours"},
		{Age(71 * time.Hour), "2 days"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

func TestSafeEscapesWhatATerminalObeys(t *testing.T) {
	for in, want := range map[string]string{
		"plain/näme":    "plain/näme",
		"a\x1b[31mred":  `"a\x1b[31mred"`,
		"right\u202eto": "\"right\\u202eto\"",
		"bad\xff":       `"bad\xff"`,
	} {
		if got := SafeName(in); got != want {
			t.Errorf("%q: got %s, want %s", in, got, want)
		}
	}
}

func TestParseSize(t *testing.T) {
	for in, want := range map[string]uint64{"0": 0, "17": 17, "64KiB": 65536, "1.5GB": 1500000000} {
		if got, err := ParseSize(in); err != nil || got != want {
			t.Errorf("%s: got %d, %v", in, got, err)
		}
	}
	if _, err := ParseSize("many"); err == nil {
		t.Error("accepted: many")
	}
}

func TestDurations(t *testing.T) {
	for in, want := range map[string]time.Duration{
		"0": 0, "0s": 0, "90m": 90 * time.Minute, "12h30m": 12*time.Hour + 30*time.Minute, "1d": day, "2w": 14 * day, "1d12h": 36 * time.Hour,
		"1w1d1h1m1s1ms": 8*day + time.Hour + time.Minute + time.Second + time.Millisecond, "-5s": -5 * time.Second, "106751d": 106751 * day,
		"6mo": 186 * day, "12mo": 366 * day, "14mo": 428 * day, "1y2mo3d": 431 * day, "1ms": time.Millisecond,
		Age(72 * time.Hour): 3 * day, Age(time.Hour): time.Hour, Age(5 * time.Minute): 5 * time.Minute, "1 year 2weeks": 380 * day,
	} {
		got, err := ParseDuration(in)
		if err != nil || got != want {
			t.Errorf("%s: got %v, %v", in, got, err)
		}
		if again, err := ParseDuration(Duration(got)); err != nil || again != got {
			t.Errorf("%s: printed as %s, which reads as %v, %v", in, Duration(got), again, err)
		}
	}
	for in, want := range map[string]string{
		"": "not a duration", "-": "not a duration", "5": "no unit", "d": "not a duration", "1d5": "no unit", "1M": "minutes (m) or months (mo)", "7 d": "unknown unit", "--1s": "not a duration",
		"106752d": "too long", "292y": "too long", "99999999999mo": "too long", "0.5y": "fraction", "99999999999999999999h": "too long", "100000d100000d": "too long", "1.2.3h": "not a duration", ".d": "fraction of a day", "1.5d": "fraction of a day",
	} {
		if got, err := ParseDuration(in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, %v; want %s", in, got, err, want)
		}
	}
	for want, d := range map[string]time.Duration{"7d": 7 * day, "1d12h0m0s": 36 * time.Hour, "5m0s": 5 * time.Minute, "0s": 0} {
		if got := Duration(d); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestParseDays(t *testing.T) {
	for in, want := range map[string]int64{"0d": 0, "30d": 30, "999999d": 999999, "2w": 14, "1y": 366, "48h": 2, "36h": -1, "30": -1, "0": -1, "-1d": -1, "-1w": -1} {
		if got, ok := ParseDays(in); ok != (want >= 0) || ok && got != want {
			t.Errorf("%q: got %d, %v; want %d", in, got, ok, want)
		}
	}
}

func TestMinutesBesideYearsAreRefused(t *testing.T) {
	if d, err := ParseDuration("1y6m"); err == nil {
		t.Errorf("1y6m is %v", d)
	}
}

func TestLoneMinutes(t *testing.T) {
	for in, want := range map[string]int{"12m": 12, "1y6m": 6, "6m15d": 6, "1440m": 1440, "0h6m": 0, "6m0s": 0, "6mo": 0, "6ms": 0, "1y2mo3d": 0, "-6m": 0, "": 0} {
		if got := LoneMinutes(in); got != want {
			t.Errorf("%q: got %d, want %d", in, got, want)
		}
	}
}

func TestParseWithin(t *testing.T) {
	for in, days := range map[string]time.Duration{"10y": 3650, "120mo": 3650, "10 years": 3650, "9y": 3294, "11y": 4026, "3660d": 3660, "3660 days": 3660, "87840h": 3660} {
		if got, err := ParseWithin(in, 3650*day); err != nil || got != days*day {
			t.Errorf("%q is %s: %v", in, Duration(got), err)
		}
	}
}
