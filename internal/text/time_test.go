package text

import (
	"errors"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func loadZone(t testing.TB, name string) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// Lord Howe changes its clocks by half an hour, Havana at midnight, and Monrovia's offset once had seconds.
var oddZones = []string{"UTC", "America/New_York", "Europe/Berlin", "Asia/Kathmandu", "Australia/Lord_Howe", "America/Havana", "Africa/Monrovia"}

func TestAPrintedTimeIsTheSameInstantInEveryZone(t *testing.T) {
	reader := loadZone(t, "Pacific/Auckland")
	for _, name := range oddZones {
		zone := loadZone(t, name)
		for _, year := range []int{1970, 2026} {
			for at := time.Date(year, 1, 1, 0, 0, 7, 0, zone); at.Year() == year; at = at.Add(119 * time.Minute) {
				printed := Time(at)
				if got, err := ParseTime(printed, reader); err != nil || !got.Equal(at) || len(printed) != TimeWidth {
					t.Fatalf("%v is printed as %s, and read as %v: %v", at, printed, got, err)
				}
			}
		}
	}
}

func TestATimeWithoutAZoneIsReadRightOrRefused(t *testing.T) {
	for _, name := range oddZones {
		zone, shown := loadZone(t, name), map[string][]time.Time{}
		for at := time.Date(2026, 1, 1, 0, 0, 0, 0, zone); at.Year() == 2026; at = at.Add(30 * time.Minute) {
			shown[at.Format(time.DateTime)] = append(shown[at.Format(time.DateTime)], at)
		}
		var first time.Time
		for wall := time.Date(2026, 12, 31, 23, 30, 0, 0, time.UTC); wall.Year() == 2026; wall = wall.Add(-30 * time.Minute) {
			input := wall.Format(time.DateTime)
			got, err := ParseTime(input, zone)
			if want := shown[input]; (len(want) == 1) != (err == nil) || err == nil && !got.Equal(want[0]) {
				t.Fatalf("%s in %s is read as %v, but is shown at %v: %v", input, name, got, want, err)
			}
			if len(shown[input]) > 0 {
				first = shown[input][0]
			}
			if date, isMidnight := strings.CutSuffix(input, " 00:00:00"); isMidnight {
				if got, err := ParseTime(date, zone); err != nil || !got.Equal(first) {
					t.Fatalf("%s in %s is read as %v, but begins at %v: %v", date, name, got, first, err)
				}
			}
		}
	}
}

func TestParseTimeReadsOtherSpellings(t *testing.T) {
	want := time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)
	for _, input := range []string{
		"2026-01-31T00:00:00Z", "2026-01-31t00:00:00.000z", "2026-01-31 00:00:00 UTC", "2026-01-31 00:00 gmt", "2026-01-31 UTC", "2026-01-31T01:00+01:00",
		"2026-01-31 05:45:00 +0545", "2026-01-30 19:00 -05", " 2026-01-30  19:00:00\n", "2026-01-30T19:00", "2026-01-31 00:00 +00:00",
	} {
		if got, err := ParseTime(input, loadZone(t, "America/New_York")); err != nil || !got.Equal(want) {
			t.Errorf("%q is %v: %v", input, got, err)
		}
	}
	for _, input := range []string{"", "14:00", "2026-01-31 14:00 CST", "2026-01-31-14:00", "2026-01-31 14", "01/02/2026", "2026-02-30", "2026-01-31 14:00 UTC+1"} {
		if got, err := ParseTime(input, time.UTC); !errors.Is(err, ErrNotTime) {
			t.Errorf("%q is %v: %v", input, got, err)
		}
	}
}

func TestParsePast(t *testing.T) {
	now := time.Date(2026, 11, 2, 9, 0, 0, 0, loadZone(t, "America/New_York"))
	for input, want := range map[string]time.Duration{
		"90m": 90 * time.Minute, "3 minutes ago": 3 * time.Minute, "2026-11-02": 9 * time.Hour, "2026-11-02 14:00:30Z": -30 * time.Second,
	} {
		if got, err := ParsePast(input, now); err != nil || now.Sub(got) != want {
			t.Errorf("%q is %v: %v", input, got, err)
		}
	}
	for input, want := range map[string]string{
		"2026-11-02 14:00": "is 5 hours in the future: it was read as 2026-11-02 14:00:00-05:00, and now it is 2026-11-02 09:00:00-05:00",
		"2026-11-01 01:30": `occurs twice in this time zone, because the clocks were put back; write "2026-11-01 01:30:00-04:00" or "2026-11-01 01:30:00-05:00"`,
		"2026-03-08 02:30": `does not occur in this time zone, because the clocks were put forward; write "2026-03-08 02:30:00-05:00" or "2026-03-08 02:30:00-04:00"`,
		"1M":               "6mo",
		"-2h":              "is not a time",
	} {
		if got, err := ParsePast(input, now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is %v: %v", input, got, err)
		}
	}
}
