package notify

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	critical, warning, healthy = "critical", "warning", "ok"
	began, ended, lasts        = "began", "ended", "lasts"

	// maxListed bounds the findings that a message describes, and maxEvidence the lines of evidence of each.
	maxListed, maxEvidence = 10, 2
	// These bound a line, a name and a whole text, in bytes. ntfy shows 4096 bytes, and Discord 2000 characters.
	maxLine, maxName     = 400, 100
	maxText, maxChatText = 3800, 1600
)

// finding is a pb.Finding whose texts are short, printable and on one line.
type finding struct {
	Event    string    `json:"event,omitempty"`
	Severity string    `json:"severity"`
	Code     string    `json:"code"`
	Subject  string    `json:"subject,omitempty"`
	Since    time.Time `json:"since"`
	What     string    `json:"what"`
	Evidence []string  `json:"evidence,omitempty"`
	Next     string    `json:"next,omitempty"`
	Cause    string    `json:"cause,omitempty"`

	// position is its place in the diagnosis, which lists causes before their symptoms.
	position int
}

func (f finding) identify() (key, cause string) { return advice.Key(f.Code, f.Subject), f.Cause }

// summarize keeps only the first, harmless step, because a message may be read long after the state has changed.
func summarize(f *pb.Finding, since time.Time) finding {
	out := finding{Severity: warning, Code: f.GetCode(), Subject: clip(f.GetSubject(), maxLine), Since: since, What: clip(f.GetWhat(), maxLine)}
	if f.GetSeverity() == pb.Finding_CRITICAL {
		out.Severity = critical
	}
	if f.GetCause() != "" {
		out.Cause = clip(f.GetCause(), maxLine)
		return out
	}
	for _, line := range f.GetEvidence()[:min(len(f.GetEvidence()), maxEvidence)] {
		out.Evidence = append(out.Evidence, clip(line, maxLine))
	}
	if len(f.GetSteps()) > 0 {
		step := advice.StepsOf(f)[0]
		// A command that was cut or quoted would be another command.
		if line := advice.Line(step); !step.LosesData && line == clip(line, maxLine) {
			out.Next = line
		}
	}
	return out
}

func clip(line string, limit int) string {
	line = text.SafeName(line)
	if len(line) > limit {
		return strings.ToValidUTF8(line[:limit], "") + "..."
	}
	return line
}

// message is also the body of the JSON format.
type message struct {
	Title   string `json:"title"`
	Text    string `json:"message"`
	Machine string `json:"machine"`
	// Severity is that of the worst finding that has not ended.
	Severity string    `json:"severity"`
	IsTest   bool      `json:"test,omitempty"`
	Findings []finding `json:"findings"`
	Omitted  int       `json:"omitted,omitempty"`
}

// newMessage returns a test message if there are no findings.
func newMessage(machine string, all []finding) message {
	host, _ := os.Hostname() // only a fallback
	m := message{Machine: clip(cmp.Or(machine, host), maxName), Severity: healthy, IsTest: len(all) == 0}
	// The names of events and severities sort by urgency.
	slices.SortFunc(all, func(a, b finding) int {
		return cmp.Or(cmp.Compare(a.Event, b.Event), cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.position, b.position), cmp.Compare(a.Code, b.Code))
	})
	// One finding of each kind comes first, so that a hundred silent disks do not hide another problem.
	first, rest, counts := []finding{}, []finding{}, map[string]int{}
	seen := map[string]bool{}
	for _, group := range advice.Group(all, finding.identify) {
		group[0].Cause = "" // If it has one, that is not in this message.
		group = slices.CompactFunc(group, func(a, b finding) bool { return a.Event == b.Event && a.Code == b.Code })
		f := group[0]
		counts[f.Event]++
		if f.Event != ended && m.Severity != critical {
			m.Severity = f.Severity
		}
		if seen[f.Event+f.Code] {
			rest = append(rest, group...)
		} else {
			first = append(first, group...)
		}
		seen[f.Event+f.Code] = true
	}
	m.Findings = append(first, rest...)[:min(len(first)+len(rest), maxListed)]
	m.Omitted = len(all) - len(m.Findings)
	summary := "test message"
	if !m.IsTest {
		summary = fmt.Sprintf("%s (%d new, %d ongoing, %d ended)", strings.Replace(m.Severity, healthy, "resolved", 1), counts[began], counts[lasts], counts[ended])
	}
	m.Title = "Ashlar on " + m.Machine + ": " + summary
	m.Text = m.render(maxText, func(line string) string { return line }, true)
	return m
}

// render returns a text of about limit bytes at most.
func (m message) render(limit int, escape func(string) string, hasSteps bool) string {
	if m.IsTest {
		return "This receiver gets a message when a problem begins, lasts or ends.\n"
	}
	var b strings.Builder
	omitted := m.Omitted
	for _, f := range m.Findings {
		lines := []string{fmt.Sprintf("%s %s (%s, since %s)", strings.ToUpper(f.Event), f.Code, f.Severity, text.Time(f.Since)), f.What}
		lines = append(lines, f.Evidence...)
		if hasSteps && f.Next != "" {
			lines = append(lines, "-> "+f.Next)
		}
		part := escape(strings.Join(lines, "\n  ")) + "\n"
		if f.Cause != "" {
			part = "  also " + escape(strings.Join(lines, ": ")) + "\n"
		}
		if b.Len()+len(part) > limit {
			omitted++
		} else {
			b.WriteString(part)
		}
	}
	if omitted > 0 {
		fmt.Fprintf(&b, "... and %d more\n", omitted)
	}
	if m.Severity != healthy {
		b.WriteString(escape("Run `ashlar doctor` on " + m.Machine + " for the current state and all steps.\n"))
	}
	return b.String()
}

// chatEscapes replaces what could mention somebody or end a code block. Chats disagree on entities such as &lt;, so it
// uses characters that look alike. That would break commands, so a chat gets no steps.
var chatEscapes = strings.NewReplacer("@", "\uff20", "<", "\u2039", ">", "\u203a", "&", "\uff06", "`", "'")

func (m message) renderForChat() string {
	return chatEscapes.Replace(m.Title) + "\n```\n" + m.render(maxChatText, chatEscapes.Replace, false) + "```"
}
