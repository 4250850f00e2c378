package findings

import (
	"fmt"
	"time"

	"github.com/ashlar/ashlar/internal/backup/exportrecord"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// judgeExports prints no command that opens a target, because the cluster knows neither its user nor its keys.
func (j *judge) judgeExports() {
	for _, e := range j.Exports {
		j.judgeExportRuns(e)
		j.judgeExportIncidents(e)
	}
}

func (j *judge) judgeExportRuns(e *pb.LastExport) {
	target := text.QuoteIfNeeded(e.GetTarget())
	steps := []advice.Step{
		advice.Read("run the export by hand, or read `journalctl -u ashlar-export`"),
		forgetExport(e, "if the target is retired, remove its record"),
	}
	if e.GetFailure() != "" {
		what := fmt.Sprintf("the latest export to %s has failed: %s", target, text.SafeName(e.GetFailure()))
		j.out = append(j.out, advice.ExportFailed.New(target, what, steps...))
	}
	every, silent := time.Duration(e.GetEveryMs())*time.Millisecond, j.Now.Sub(time.UnixMilli(e.GetRecordedUnixMs()))
	if every > 0 && silent/2 > every {
		what := fmt.Sprintf("no export to %s has completed for %s; there should be one every %s", target, text.Age(silent), text.Age(every))
		j.out = append(j.out, advice.ExportOld.New(target, what, steps...))
	}
}

func (j *judge) judgeExportIncidents(e *pb.LastExport) {
	target := text.QuoteIfNeeded(e.GetTarget())
	if e.GetDamagedFiles() > 0 && exportrecord.IsRecent(e.GetDamagedUnixMs(), j.Now) {
		what := fmt.Sprintf("recent exports to %s have found %s there", target, text.Count(e.GetDamagedFiles(), "damaged or missing file"))
		j.out = append(j.out, advice.ExportDamaged.New(target, what,
			advice.Read("verify the whole export, and check the health of its disk").See("docs/recover/export.md"),
			dismissIncidents(e, "if both are sound, dismiss the warning")))
	}
	for _, s := range e.GetShrunk() {
		if !exportrecord.IsRecent(s.GetNoticedUnixMs(), j.Now) {
			continue
		}
		bucket := text.SafeName(s.GetBucket())
		what := fmt.Sprintf("bucket %s has shrunk from %d to %s since run %d of the export to %s",
			bucket, s.GetObjectsBefore(), text.Count(s.GetObjectsAfter(), "object"), s.GetRun(), target)
		j.out = append(j.out, advice.BucketShrunk.New(bucket+" in "+target, what,
			advice.Read(fmt.Sprintf("if that is a mistake, import the bucket with --at %d before that run expires", s.GetRun())).See("docs/recover/export.md"),
			dismissIncidents(e, "if it is intended, dismiss the warning")))
	}
}

func forgetExport(e *pb.LastExport, condition string) advice.Step {
	return advice.Run(condition, "export", "forget", e.GetTarget()).Else()
}

func dismissIncidents(e *pb.LastExport, condition string) advice.Step {
	return advice.Run(condition+", which also accepts any lost files of the export", "export", "forget", e.GetTarget(), "--warnings").Else()
}
