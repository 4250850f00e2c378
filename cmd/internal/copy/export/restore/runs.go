package restore

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/internal/text"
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
		date, err := text.ParsePast(at, now)
		if err != nil {
			return export.Run{}, protocol.Errorf(protocol.InvalidArgument, "--at must be the number of a run, or a time in the past: %w", err)
		}
		if len(at) == len(time.DateOnly) && strings.Count(at, "-") == 2 {
			date = time.Date(date.Year(), date.Month(), date.Day(), 23, 59, 59, 0, date.Location())
		}
		fits = func(run export.Run) bool { return !run.Finished.Truncate(time.Second).After(date) }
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
