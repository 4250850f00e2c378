package lastrun

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

func TestSchedule(t *testing.T) {
	for name, c := range map[string]struct {
		stated, want time.Duration
		hours        []float64
	}{
		"trying it out":     {hours: []float64{0, 0.1, 0.2, 0.3, 0.4}},
		"now and then":      {hours: []float64{0, 5, 100, 130, 900}},
		"three nights":      {hours: []float64{0, 24, 48}},
		"four nights":       {want: 24 * time.Hour, hours: []float64{0, 24, 48, 72}},
		"weekdays":          {want: 72 * time.Hour, hours: []float64{0, 24, 48, 72, 96, 168, 192, 216, 240, 264}},
		"after an outage":   {want: 24 * time.Hour, hours: []float64{0, 24, 48, 72, 900}},
		"a clock went back": {want: time.Hour, hours: []float64{9000, 0, 1, 2, 3}},
		"stated once":       {stated: 99 * time.Hour, want: 99 * time.Hour, hours: []float64{0, 1, 2, 3}},
	} {
		e := &pb.LastExport{}
		for _, hour := range c.hours {
			e.StartedUnixMs = int64(hour * 3.6e6)
			updateSchedule(e, c.stated)
			c.stated = 0
		}
		if e.EveryMs != c.want.Milliseconds() || len(e.EarlierStartsUnixMs) > maxStarts {
			t.Errorf("%s: %v, want every %v", name, e, c.want)
		}
	}
}
