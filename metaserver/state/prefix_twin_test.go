package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This is the part of the twin for prefix deletions and the audit log. It uses a list of
// jobs and a list of lines.

type twinBulk struct {
	prefixes []*twinPrefix
	lines    []string
	// auditKeep is the setting for the audit log, and asking is the session of the present
	// command.
	auditKeep int
	// paused is the setting for paused work, which has no effect here.
	paused uint32
	asking string
}

type twinPrefix struct {
	upto, references, until   uint64
	prefix, cursor, condition string
	ended, kept               int
}

// addAuditLine adds a line, and removes the first ones if there are too many.
func (w *twin) addAuditLine(kind int, format string, args ...any) {
	w.lines = append(w.lines, fmt.Sprintf("audit 1.%d kind %d at %d session %x", w.version, kind, w.now, w.asking)+fmt.Sprintf(format, args...))
	for i := 0; i < state.AuditTrim && w.auditKeep > 0 && len(w.lines) > w.auditKeep; i++ {
		w.lines = w.lines[1:]
	}
}

// applyAuditedItems does the same as applyItems, and adds an audit line about the items
// that were changed.
func (w *twin) applyAuditedItems(kind, items int, print func(i int) string, rule func(i int) bool) string {
	about := ""
	answer := w.applyItems(items, func(i int) bool {
		changed := rule(i)
		if changed {
			about += print(i)
		}
		return changed
	})
	if about != "" {
		w.addAuditLine(kind, "%s", about)
	}
	return answer
}

func (w *twin) namesWithPrefix(prefix string) (names []string) {
	for _, name := range sortedKeys(w.objects) {
		if strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	return names
}

func (w *twin) deletePrefix(q *pb.DeletePrefixRequest) string {
	if len(w.namesWithPrefix(q.Prefix)) == 0 {
		return w.answerText(protocol.NotFound)
	}
	running := 0
	for _, j := range w.prefixes {
		if j.condition == "running" {
			running++
		}
	}
	if running >= protocol.MaxPrefixJobs {
		return w.answerText(protocol.LimitExceeded)
	}
	w.prefixes = append(w.prefixes, &twinPrefix{upto: w.takeVersion(), prefix: q.Prefix, condition: "running"})
	w.addAuditLine(3, " [%s]", q.Prefix)
	return w.answerText(0)
}

func (w *twin) findPrefixJob(upto uint64) *twinPrefix {
	for _, j := range w.prefixes {
		if j.upto == upto {
			return j
		}
	}
	return nil
}

func (w *twin) deletePrefixStep(q *record.DeletePrefixStep) string {
	j := w.findPrefixJob(q.Job.GetCounter())
	if j == nil || j.condition != "running" || j.cursor != q.Cursor {
		return w.answerText(0) + " stale"
	}
	ended, kept, done, about := 0, 0, true, ""
	for _, name := range w.namesWithPrefix(j.prefix) {
		if name <= j.cursor {
			continue
		}
		if ended+kept == int(q.Count) {
			done = false
			break
		}
		j.cursor = name
		o := w.objects[name]
		if o.version > j.upto {
			kept++
			continue
		}
		ended++
		j.references += uint64(len(o.blocks))
		w.endObject(name, o, w.takeVersion(), pb.TrashCause_TRASH_CAUSE_PREFIX)
		delete(w.objects, name)
		about += printEnded(name, o.version, w.version)
	}
	if ended == 0 {
		w.takeVersion()
	}
	j.ended, j.kept = j.ended+ended, j.kept+kept
	if done {
		w.endPrefixJob(j, "done")
	}
	if ended > 0 {
		w.addAuditLine(4, " [%s]%s cause 1.%d", j.prefix, about, j.upto)
	}
	return w.answerText(0) + printPrefixStep(&record.PrefixStepResult{Ended: uint32(ended), Kept: uint32(kept), Done: done})
}

// endPrefixJob ends a job. It removes the job that ended first if too many ended ones are
// stored.
func (w *twin) endPrefixJob(j *twinPrefix, condition string) {
	j.condition, j.until = condition, w.version
	ended, first := 0, j
	for _, other := range w.prefixes {
		if other.condition != "running" {
			if ended++; other.until < first.until {
				first = other
			}
		}
	}
	if ended > protocol.MaxEndedPrefixJobs {
		var rest []*twinPrefix
		for _, other := range w.prefixes {
			if other != first {
				rest = append(rest, other)
			}
		}
		w.prefixes = rest
	}
}

func (w *twin) cancelPrefixJob(upto uint64) string {
	j := w.findPrefixJob(upto)
	switch {
	case j == nil:
		return w.answerText(protocol.NotFound)
	case j.condition == "done":
		return w.answerText(protocol.PreconditionFailed)
	case j.condition == "running":
		w.takeVersion()
		w.endPrefixJob(j, "canceled")
		w.addAuditLine(5, " [%s] cause 1.%d", j.prefix, j.upto)
	}
	return w.answerText(0)
}

func (w *twin) printJobsAndAudit(out *strings.Builder) {
	for _, j := range w.prefixes {
		fmt.Fprintf(out, "prefix job 1.%d %s of [%s] at [%s] ended %d with %d references, kept %d", j.upto, j.condition, j.prefix, j.cursor, j.ended, j.references, j.kept)
		if j.until > 0 {
			fmt.Fprintf(out, " until 1.%d", j.until)
		}
		out.WriteString("\n")
	}
	for _, line := range w.lines {
		out.WriteString(line + "\n")
	}
}

// describeJobsAndAudit prints the machine's jobs and audit log as twin.printJobsAndAudit
// does. It reads the audit log page by page.
func describeJobsAndAudit(m *machine, out *strings.Builder) error {
	jobs, err := state.PrefixJobs(m.table, true)
	if err != nil {
		return err
	}
	for _, j := range jobs {
		out.WriteString(printPrefixJob(j))
	}
	q := &pb.AuditRequest{Limit: 13}
	for more := true; more; {
		ans, err := state.ListAuditRows(m.table, q)
		if err != nil {
			return err
		}
		for _, row := range ans.Rows {
			_, about, _ := strings.Cut(printAudit(row, func(hash []byte) string { return fmt.Sprintf("%x", hash[:4]) })[1:], " ")
			fmt.Fprintf(out, "audit %s kind %d at %d session %x %s\n", versionText(row.Version), row.Kind, row.AtUnixMs, row.Session, about)
		}
		q.After, q.AfterSequence, more = ans.Next, ans.NextSequence, ans.More
	}
	return nil
}

// anyPrefixCommand returns a random command about prefix deletions.
func (g *generator) anyPrefixCommand() *record.Command {
	jobs, err := state.PrefixJobs(g.m.table, g.chance(10))
	if err != nil {
		g.m.tb.Fatal(err)
	}
	if len(jobs) == 0 || g.chance(20) {
		prefix := []string{"", "name", "name1", "name3", "other"}[g.draw(5)]
		return &record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Call: g.anyCall(60), Bucket: "random", Prefix: prefix}}}
	}
	j := jobs[g.draw(len(jobs))]
	if g.chance(15) {
		return &record.Command{Body: &record.Command_CancelPrefixJob{CancelPrefixJob: &record.CancelPrefixJob{Job: j.Upto}}}
	}
	cursor := j.Cursor
	if g.chance(10) {
		cursor = g.anyName("name", someNames)
	}
	return prefixStepCommand(protocol.Version{Generation: j.Upto.Generation, Counter: j.Upto.Counter}, cursor, uint32(1+g.draw(3)))
}
