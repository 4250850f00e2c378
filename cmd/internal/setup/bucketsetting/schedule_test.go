package bucketsetting

import "testing"

func TestScheduleText(t *testing.T) {
	for text, want := range map[string]string{
		"off":                      "off",
		"weekly=4, hourly=24":      "every=1h,hourly=24,weekly=4",
		"daily=7,last=2":           "every=1d,last=2,daily=7",
		"every=90m,last=8,daily=0": "every=1h30m,last=8",
		"every=10m,last=1":         "every=0h10m,last=1",
		"every=1d10s,last=1":       "every=1d10s,last=1",
	} {
		s, err := parseSchedule(text)
		if again, _ := parseSchedule(want); err != nil || ScheduleText(s) != want || again != s {
			t.Errorf("%q is %s: %v", text, ScheduleText(s), err)
		}
	}
	for _, text := range []string{"", "last=3", "every=1h", "daily=0", "every=1s,last=1", "daily=-1", "daily", "daily=1,daily=2", "monthly=1", "hourly=501"} {
		if s, err := parseSchedule(text); err == nil {
			t.Errorf("%q is %+v", text, s)
		}
	}
}
