package carry

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
)

func TestEveryPathHasEveryVerdict(t *testing.T) {
	for _, path := range Paths {
		checkVerdicts(t, path, path.Version)
		if path.Bucket != nil {
			checkVerdicts(t, path, path.Bucket)
			continue
		}
		for _, p := range path.Version.With(Conditional, LeftOut) {
			if Counter(&client.LeftOut{}, p) == nil && p != VersionID && p != Date {
				t.Errorf("%s may leave out the %s, and cannot report that. Count it in pb.LeftOut (metaserver/state/prefix_leftout.go), and add it to Counter.", path.Name, p.Name)
			}
		}
	}
}

func checkVerdicts[T any](t *testing.T, path *Path, verdicts Verdicts[T]) {
	for _, p := range describe[T]() {
		switch v := verdicts[p]; {
		case v.Fate == 0:
			t.Errorf("%s neither carries the %s nor leaves it out. Add a verdict to its Path in client/carry.", path.Name, p.Name)
		case v.Fate != Carried && v.Reason == "", (v.Fate == Conditional || v.Fate == LeftOut) && v.Advice == "":
			t.Errorf("%s does not always carry the %s. Its verdict must say why, and what to do.", path.Name, p.Name)
		}
	}
	for p := range verdicts {
		if !slices.Contains(describe[T](), p) {
			t.Errorf("The %s is missing in BucketProperties or VersionProperties.", p.Name)
		}
	}
}

// TestManual compares the end of the manual's page with the verdicts. UPDATE=1 writes it.
func TestManual(t *testing.T) {
	const page, mark = "../../docs/reference/copies.md", "<!-- The rest is generated: UPDATE=1 go test ./client/carry -->\n"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	m := &manual{}
	m.WriteString("\n| property |")
	for _, path := range Paths {
		fmt.Fprintf(m, " `%s` |", path.Name)
	}
	m.WriteString("\n|" + strings.Repeat(" --- |", 1+len(Paths)) + "\n")
	writeRows(m, "a version", func(p *Path) VersionVerdicts { return p.Version })
	writeRows(m, "a bucket", func(p *Path) BucketVerdicts { return p.Bucket })
	m.WriteString("\n")
	for i, note := range m.notes {
		fmt.Fprintf(m, "%d. %s\n", i+1, note)
	}
	head, _, _ := strings.Cut(string(text), mark)
	switch want := head + mark + m.String(); {
	case os.Getenv("UPDATE") != "":
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	case string(text) != want:
		t.Errorf("%s differs from the verdicts. Run: UPDATE=1 go test ./client/carry", page)
	}
}

type manual struct {
	strings.Builder
	notes []string
}

func writeRows[T any](m *manual, subject string, of func(*Path) Verdicts[T]) {
	fmt.Fprintf(m, "| **of %s** |%s\n", subject, strings.Repeat(" |", len(Paths)))
	for _, p := range describe[T]() {
		fmt.Fprintf(m, "| %s |", p.Name)
		for _, path := range Paths {
			m.WriteString(m.cell(of(path)[p]) + " |")
		}
		m.WriteString("\n")
	}
}

func (m *manual) cell(v Verdict) string {
	word, note := "no", v.Reason+"; "+v.Advice
	switch v.Fate {
	case 0:
		return ""
	case Carried:
		return " yes"
	case Conditional:
		word, note = "if", "only "+v.Reason+". Otherwise "+v.Advice
	case Own:
		word, note = "own", v.Reason
	}
	if note = strings.ToUpper(note[:1]) + note[1:] + "."; !slices.Contains(m.notes, note) {
		m.notes = append(m.notes, note)
	}
	return fmt.Sprintf(" %s (%d)", word, slices.Index(m.notes, note)+1)
}
