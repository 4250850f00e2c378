package s3

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestUncountedTimePostponesTheHeader(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2030, 1, n, 0, 0, 0, 0, time.UTC) }
	now, counted := day(10).Add(5*time.Hour), day(7).Add(time.Hour).UnixMilli()
	known := knownRules{
		rules:  lifecycle.Config{Rules: []lifecycle.Rule{{Date: day(5)}, {Date: day(9)}, {Days: 1}}},
		clocks: &pb.LifecycleClocks{NowUnixMs: now.UnixMilli(), RulesUnixMs: counted, SourceUnixMs: counted},
	}
	for i, want := range []time.Time{day(5), day(12), {}} {
		if got := known.onRealDays().Rules[i].Date; !got.Equal(want) {
			t.Errorf("rule %d has the date %s, not %s", i, got, want)
		}
	}
	if got := known.unmovedAgesFrom(day(2), now); !got.Equal(day(5)) {
		t.Errorf("an object in MinIO's folders ages from %s", got)
	}
	known.clocks.SourceUnixMs = 0
	if got := known.unmovedAgesFrom(day(2), now); !got.Equal(day(10)) {
		t.Errorf("an object that will keep no age ages from %s", got)
	}
}
