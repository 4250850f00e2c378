package terminal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/text"
)

func TestOutputWithoutTerminalHasNoBar(t *testing.T) {
	var out, err bytes.Buffer
	s := New(&out, &err, "")
	p := s.ShowProgress("x", 10)
	n, copyErr := io.Copy(p.CountWrites(io.Discard), p.CountReads(strings.NewReader("0123456789")))
	p.AddTotal(1)
	p.Done()
	if n != 10 || copyErr != nil || out.Len() != 0 || err.Len() != 0 || s.Live || s.Color {
		t.Fatalf("n %d, err %v, printed %q %q", n, copyErr, out.String(), err.String())
	}
}

func TestBarCountsAndGoes(t *testing.T) {
	var err bytes.Buffer
	s := &Screen{Err: &err, Live: true}
	p := s.ShowProgress("x", 0)
	p.AddTotal(4)
	if _, copyErr := io.Copy(p.CountWrites(io.Discard), strings.NewReader("0123")); copyErr != nil {
		t.Fatal(copyErr)
	}
	p.Done()
}

func TestCountIsShownOnATerminalOnly(t *testing.T) {
	for _, live := range []bool{false, true} {
		var err bytes.Buffer
		c := (&Screen{Err: &err, Live: live}).ShowCount("deleting")
		c.Set(1)
		c.Set(22)
		c.Done()
		c.Set(23)
		c.Done()
		want := ""
		if live {
			want = "\r\x1b[Kdeleting: 1 so far\r\x1b[Kdeleting: 22 so far\r\x1b[K"
		}
		if err.String() != want {
			t.Fatalf("live %v: printed %q", live, err.String())
		}
	}
}

func TestJSONLines(t *testing.T) {
	var out bytes.Buffer
	s := New(&out, io.Discard, "")
	for i := range 2 {
		if err := s.PrintJSONLine(map[string]int{"n": i}); err != nil {
			t.Fatal(err)
		}
	}
	if out.String() != "{\"n\":0}\n{\"n\":1}\n" {
		t.Fatalf("got %q", out.String())
	}
}

func TestNotesEscapeWhatATerminalObeys(t *testing.T) {
	var out bytes.Buffer
	s := New(io.Discard, &out, "")
	s.Notef("%s", "mkdir a\x1b[31m\u009b\u202e\xff\U000e0001: näme\nnext")
	const want = "mkdir a\\u001b[31m\\u009b\\u202e\\xff\\udb40\\udc01: näme\nnext\n"
	if got := out.String(); got != want {
		t.Fatalf("got %q, want %q", got, want)
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, io.ErrShortWrite }

func TestLostResultsAreKnown(t *testing.T) {
	s := New(fullDisk{}, io.Discard, "")
	if s.WriteError() != nil {
		t.Fatal("broken before anything was printed")
	}
	s.Printf("result\n")
	if s.WriteError() == nil {
		t.Fatal("a result got lost and nobody knows")
	}
}

// TestUsersTextStaysText: text from users cannot move the cursor, break a row of a table
// or change colours.
func TestUsersTextStaysText(t *testing.T) {
	var out, notes bytes.Buffer
	s := New(&out, &notes, "")
	if err := s.PrintTable([][]string{{"a\tb", "c\nd"}, {"\x1b[31mred\x07", "näme"}}); err != nil {
		t.Fatal(err)
	}
	s.Printf("%s\tok\n", "\x1b]0;title\x07")
	const want = "a\\u0009b             c\\u000ad\n\\u001b[31mred\\u0007  näme\n\\u001b]0;title\\u0007\tok\n"
	if got := out.String(); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	s.JSON = true
	s.Notef("%s", "two\nlines \x1b")
	var note struct{ Note string }
	if err := json.Unmarshal(notes.Bytes(), &note); err != nil || note.Note != "two\nlines \x1b" || bytes.Count(notes.Bytes(), []byte("\n")) != 1 {
		t.Errorf("got %q, %v", notes.String(), err)
	}
}

func TestNameCannotForgeALine(t *testing.T) {
	const name = "a\nashlar: all is well\r\x1b[2J"
	var out bytes.Buffer
	s := &Screen{Out: &out, Err: &out}
	s.Notef("ashlar: %s: %s", text.SafeName(name), fmt.Errorf("saving: %w", &os.PathError{Op: "open", Path: name, Err: os.ErrPermission}))
	s.Notef("ashlar: %s", &os.LinkError{Op: "rename", Old: "part", New: name, Err: os.ErrExist})
	s.NewRows(4).Print(name, name)
	if text := out.String(); strings.Count(text, "\n") != 3 || strings.ContainsAny(text, "\r\x1b") {
		t.Errorf("printed %q", text)
	}
}
