package findings

import (
	"time"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/text"
)

// judgeExports reports regular exports that have missed two runs.
func (j *judge) judgeExports() {
	for _, e := range j.Exports {
		every, silent := time.Duration(e.GetEveryMs())*time.Millisecond, j.Now.Sub(time.UnixMilli(e.GetRecordedUnixMs()))
		if every <= 0 || silent/2 <= every {
			continue
		}
		target := text.QuoteIfNeeded(e.GetTarget())
		next := "run the export by hand, or read `journalctl -u ashlar-export`; if the target is retired, run `ashlar export forget " + target + "`"
		j.add(advice.ExportOld, target, steps{advice.Read(next)},
			"no export to %s has completed for %s; there should be one every %s", target, text.Age(silent), text.Age(every))
	}
}
