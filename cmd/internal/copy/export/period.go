package export

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// DefaultKeep is the retention period of a new export.
	DefaultKeep = 30 * 24 * time.Hour
	forever     = time.Duration(math.MaxInt64)
	// maxLikelyMonths bounds the numbers of minutes that were probably meant as months.
	maxLikelyMonths = 120
)

// ErrAmbiguous is the error of ParseKeep for minutes that may be meant as months.
var ErrAmbiguous = errors.New("ambiguous")

// ParseKeep reads a retention period.
func ParseKeep(input string) (time.Duration, error) {
	if n := text.LoneMinutes(input); n > 0 && n <= maxLikelyMonths {
		return 0, fmt.Errorf("%dm is %w; write %[1]dmo for months, or 0h%[1]dm for minutes", n, ErrAmbiguous)
	}
	switch keep, err := text.ParseDuration(input); {
	case err != nil:
		return 0, err
	case keep < 0:
		return 0, errors.New("a duration must not be negative")
	default:
		return keep, nil
	}
}

// Keep returns the retention period that the export remembers. An export of release 0.5 has none.
func (r *Reader) Keep() (keep time.Duration, known bool) {
	if r.manifest.KeepMs == nil {
		return forever, false
	}
	return time.Duration(*r.manifest.KeepMs) * time.Millisecond, true
}

// choosePeriod sets the period that this run applies, and the one that its commit stores. If it refuses Config.Keep,
// both stay as they were. once keeps a shorter period from being stored.
func (w *writer) choosePeriod(status *pb.ClusterStatus, once bool) (refusal error) {
	remembered, known := w.Reader.Keep()
	runs, asked := w.manifest.Runs, w.Config.Keep
	w.keep = remembered
	switch {
	case w.KeepDoubt != nil:
		w.keep = forever
		w.warnf("", "no run expires, because --keep %v", w.KeepDoubt)
		return nil
	case w.KeepUnstated && known:
		return nil
	case w.KeepUnstated && len(runs) > 0:
		w.warnf("", "this export does not remember its retention period yet, so no run expires; state it once, as in --keep 30d")
		return nil
	case w.KeepUnstated:
		asked = DefaultKeep
	case w.AcceptShorterKeep || len(runs) == 0 || asked >= remembered:
	case !known:
		if runs.wereKeptLongerThan(asked) {
			return refuseShorter(asked, "the period for which this export has kept its runs")
		}
	case remembered != DefaultKeep || asked == 0 || runs.countExpired(asked, time.Now(), int64(status.GetElapsedMs())) > 0:
		return refuseShorter(asked, "this export's period of "+text.Duration(remembered))
	}
	w.keep = asked
	if !once || asked > remembered {
		w.manifest.KeepMs = new(asked.Milliseconds())
	}
	return nil
}

// wereKeptLongerThan reports whether release 0.5 would have expired one of the runs under keep, when it wrote the last.
func (runs runList) wereKeptLongerThan(keep time.Duration) bool {
	complete := slices.DeleteFunc(slices.Clone(runs), func(run Run) bool { return run.Problems > 0 && run.Number != runs[0].Number })
	return complete.countExpired(keep, runs.last().Finished, runs.last().ElapsedMs) > 0
}

func refuseShorter(asked time.Duration, than string) error {
	return protocol.Errorf(protocol.PreconditionFailed,
		"--keep %s is shorter than %s, and is not applied; add --accept-shorter-keep to let older runs expire, and --dry-run to see which",
		text.Duration(asked), than)
}
