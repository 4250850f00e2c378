package report

import (
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Finding is a problem or a note about the cluster, for the operator.
type Finding struct {
	// Severity is "critical", "warning" or "note"; Code is the kind of finding, such as
	// "metaserver-silent".
	Severity string `json:"severity"`
	Code     string `json:"code"`
	// Wrong is true for a problem and false for a note.
	Wrong bool   `json:"wrong"`
	What  string `json:"what"`
	// Next is the steps in one line; empty if nothing needs to be done.
	Next string `json:"next,omitempty"`
	// Subject is the thing concerned; empty for the whole store.
	Subject  string        `json:"subject,omitempty"`
	Evidence []string      `json:"evidence,omitempty"`
	Steps    []advice.Step `json:"steps,omitempty"`
	// Cause is set in a symptom: the code and the subject of the finding that causes it.
	Cause string `json:"cause,omitempty"`

	source *pb.Finding
}

// Sources returns the findings that FindingsOf has converted.
func Sources(found []Finding) (list []*pb.Finding) {
	for _, f := range found {
		list = append(list, f.source)
	}
	return list
}

// Complete changes the commands of the findings so that they work at a place.
func Complete(found []Finding, at advice.Place) {
	for i, f := range found {
		found[i].Steps = at.CompleteSteps(f.Steps...)
		found[i].Next = advice.Line(found[i].Steps...)
	}
}

// Lines returns the finding as `ashlar doctor` prints it. Each command has a line of its own, so that it can be copied.
func (f Finding) Lines() []string {
	const indent = "        "
	mark := "note    "
	if f.Wrong {
		mark = "WRONG   "
	}
	if f.Cause != "" {
		mark, f.Evidence = indent+"also: ", nil
	}
	lines := []string{mark + text.SafeName(f.What)}
	for _, seen := range f.Evidence {
		lines = append(lines, indent+text.SafeName(seen))
	}
	for _, s := range f.OwnSteps() {
		line := indent + "-> " + text.SafeName(s.Sentence())
		if s.Command == "" {
			lines = append(lines, line)
		} else {
			lines = append(lines, line+":", indent+"     "+text.SafeName(s.Command))
		}
	}
	return lines
}

// OwnSteps returns the steps for a person, who has read those of the cause already. Of all symptoms, only unreadable
// blocks have more: commands that list the objects, and repair them from an export.
func (f Finding) OwnSteps() []advice.Step {
	if f.Cause == "" {
		return f.Steps
	}
	return slices.DeleteFunc(slices.Clone(f.Steps), func(s advice.Step) bool {
		return f.Code != advice.BlocksUnreadable.Code() || s.Command == "" || s.Host != ""
	})
}

// FindingsOf converts findings from the wire format and keeps their order: the worst
// first.
func FindingsOf(list []*pb.Finding) []Finding {
	out := make([]Finding, 0, len(list))
	for _, f := range list {
		out = append(out, Finding{
			Severity: strings.ToLower(f.GetSeverity().String()), Code: f.GetCode(),
			Wrong: f.GetSeverity() != pb.Finding_NOTE, What: f.GetWhat(), Next: f.GetNext(),
			Subject: f.GetSubject(), Evidence: f.GetEvidence(), Steps: advice.StepsOf(f), Cause: f.GetCause(), source: f,
		})
	}
	return out
}

// CountWrong returns how many findings are critical, and how many are warnings. Symptoms do not count.
func CountWrong(found []Finding) (critical, warnings int) {
	for _, f := range found {
		switch {
		case f.Cause != "":
		case f.Severity == "critical":
			critical++
		case f.Wrong:
			warnings++
		}
	}
	return critical, warnings
}

// Doctor is what `ashlar doctor -o json` prints.
type Doctor struct {
	Findings []Finding `json:"findings"`
	// AnsweredBy is the id of the metaserver that looked for the problems.
	AnsweredBy string `json:"answered_by"`
	Survivals
	// These arrive in the same response as the findings, but only `ashlar status` prints them.
	freeSpace *FreeSpace
	exports   []LastExport
}

// SinceText returns " since" and the time, by this machine's clock and zone, or "" if the
// time is not known.
func SinceText(unixMs int64) string {
	if unixMs == 0 {
		return ""
	}
	return " since " + text.Time(time.UnixMilli(unixMs))
}

// ShortID returns the beginning of an id, which is enough to recognize it.
func ShortID(id string) string {
	const digits = 12
	return id[:min(digits, len(id))]
}
