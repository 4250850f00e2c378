//go:build scenarios

package query

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
)

func TestParseMoment(t *testing.T) {
	zone := time.FixedZone("east", 2*60*60)
	at := func(hour, minute, second int) time.Time { return time.Date(2026, 1, 31, hour, minute, second, 0, zone) }
	for text, want := range map[string]Moment{
		"monday":               {Snapshot: "monday"},
		"v1.2":                 {Snapshot: "v1.2"},
		"1.4711":               {Version: client.Version{Generation: 1, Counter: 4711}},
		"2026-01-31":           {Date: at(0, 0, 0)},
		"2026-01-31 14:05":     {Date: at(14, 5, 0)},
		"2026-01-31 14:05:09":  {Date: at(14, 5, 9)},
		"2026-01-31T12:05:09Z": {Date: at(14, 5, 9)},
		"1.5h":                 {Date: at(18, 30, 0)},
		"90m ago":              {Date: at(18, 30, 0)},
	} {
		if got, err := ParseMoment(text, at(20, 0, 0)); err != nil || got.Snapshot != want.Snapshot || got.Version != want.Version || !got.Date.Equal(want.Date) {
			t.Errorf("%q is %+v: %v", text, got, err)
		}
	}
	// None of these may pass for the current state.
	for _, text := range []string{"", "0.0", "0", "0s", "-2h", "90", "14:05", "2026-02-30", "0001-01-01T00:00:00Z", "last monday"} {
		if got, err := ParseMoment(text, at(20, 0, 0)); err == nil {
			t.Errorf("%q is %+v", text, got)
		}
	}
}

func TestNameExactly(t *testing.T) {
	date, version := time.Date(2026, 1, 31, 14, 5, 9, 0, time.UTC), client.Version{Generation: 1, Counter: 4711}
	ofVersions := pointintime.Time{Second: date.Unix()}
	for _, c := range []struct {
		input string
		found client.Moment
		want  Moment
	}{
		{"monday", client.Moment{}, Moment{Snapshot: "monday"}},
		{"1.4711", client.Moment{}, Moment{Version: version}},
		{"90m", client.Moment{Version: version, Time: date}, Moment{Version: version}},
		{"90m", client.Moment{Version: ofVersions.Version(), Time: date}, Moment{Date: date}},
		{"incomplete:90m", client.Moment{Version: version, Time: date, Incomplete: "recovered"}, Moment{Date: date, AcceptsIncomplete: true}},
	} {
		first, err := ParseMoment(c.input, date.Add(90*time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		word := first.NameExactly(c.found)
		got, err := ParseMoment(word, date.AddDate(0, 0, 1))
		got.Date = got.Date.UTC()
		if err != nil || got != c.want {
			t.Errorf("%s is repeated as %s, which means %+v, %v; want %+v", c.input, word, got, err, c.want)
		}
	}
}
