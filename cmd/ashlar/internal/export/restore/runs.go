package restore

import (
	"slices"
	"strconv"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/export"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/query"
	"github.com/ashlar/ashlar/protocol"
)

// ChooseRun returns the run with the number at, or the last one that had finished at that time. An empty at means the
// latest run, and a date without a time the end of that day.
func ChooseRun(r *export.Reader, at string, now time.Time) (export.Run, error) {
	runs := r.Runs()
	if len(runs) == 0 {
		return export.Run{}, errNoRun
	}
	fits := func(export.Run) bool { return true }
	if number, err := strconv.ParseInt(at, 10, 64); err == nil {
		fits = func(run export.Run) bool { return run.Number == number }
	} else if at != "" {
		moment, err := query.ParseMoment(at, now)
		if err != nil || moment.Date.IsZero() {
			return export.Run{}, protocol.Errorf(protocol.InvalidArgument,
				"--at must be the number of a run, a time such as \"2026-01-31 14:00\", or a time ago such as 2d, not %s", protocol.Quote(at))
		}
		if _, err := time.Parse(time.DateOnly, at); err == nil {
			moment.Date = moment.Date.AddDate(0, 0, 1).Add(-time.Second)
		}
		fits = func(run export.Run) bool { return !run.Finished.Truncate(time.Second).After(moment.Date) }
	}
	for _, run := range slices.Backward(runs) {
		if fits(run) {
			return run, nil
		}
	}
	return export.Run{}, protocol.Errorf(protocol.NotFound, "the export keeps no run for --at %s; it has runs %d to %d, which `ashlar export runs` lists",
		protocol.Quote(at), runs[0].Number, runs[len(runs)-1].Number)
}

var errNoRun = protocol.Errorf(protocol.NotFound, "the export has no finished run, so it has no catalog yet; run `ashlar export` to its end")
