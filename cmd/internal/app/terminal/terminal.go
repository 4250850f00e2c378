// Package terminal prints results to standard output, as tables for people or as JSON for
// programs. It prints everything else to standard error.
//
// Invariants. Standard output contains only results, so a pipe never gets a progress bar
// or a warning. Names that come from a store are escaped before they reach a terminal.
// Bars and colour appear only if standard error is a terminal; NO_COLOR
// (https://no-color.org) switches colour off. JSON output is one document or, for lists,
// one document per line. A field of it is never removed.
package terminal

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"text/tabwriter"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/ashlar/ashlar/protocol"
)

// Screen prints the output of one run of the command. It is safe for concurrent use.
type Screen struct {
	// Out receives the results, Err everything else.
	Out, Err io.Writer
	// JSON prints results as JSON.
	JSON bool
	// Live allows progress bars on Err, Color allows colour there.
	Live, Color bool

	mu     sync.Mutex
	broken error
}

// New returns a Screen and checks whether err is a terminal. noColor is the value of
// NO_COLOR; any text switches colour off.
func New(out, err io.Writer, noColor string) *Screen {
	s := &Screen{Out: out, Err: err}
	if f, ok := err.(*os.File); ok {
		s.Live = takesEscapes(f)
	}
	s.Color = s.Live && noColor == ""
	return s
}

// PrintJSONLine prints v as one line of JSON.
func (s *Screen) PrintJSONLine(v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err = s.Out.Write(append(text, '\n'))
	return err
}

// PrintJSON prints v as indented JSON.
func (s *Screen) PrintJSON(v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err = s.Out.Write(append(text, '\n'))
	return err
}

// PrintJSONPart prints a slice as one chunk of a JSON array that may be too large for memory. The slice may be empty
// only if it is the sole chunk.
func (s *Screen) PrintJSONPart(slice any, isFirst, isLast bool) error {
	text, err := json.MarshalIndent(slice, "", "  ")
	if err != nil {
		return err
	}
	if !isFirst {
		text[0] = ','
	}
	if text = append(text, '\n'); !isLast {
		text = bytes.TrimSuffix(text, []byte("\n]\n"))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err = s.Out.Write(text)
	return err
}

// Printf prints a result for people and escapes control characters. If it fails,
// WriteError returns the first error.
func (s *Screen) Printf(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := io.WriteString(s.Out, escape(fmt.Sprintf(format, args...), "\n\t")); err != nil && s.broken == nil {
		s.broken = err
	}
}

// PrintResult prints document with -o json, and else the text, as Printf does.
func (s *Screen) PrintResult(document any, format string, args ...any) error {
	if s.JSON {
		return s.PrintJSON(document)
	}
	s.Printf(format, args...)
	return nil
}

// PrintResultTable prints document with -o json, and else the rows.
func (s *Screen) PrintResultTable(document any, rows [][]string) error {
	if s.JSON {
		return s.PrintJSON(document)
	}
	return s.PrintTable(rows)
}

// ClearPage clears the terminal and moves to its top. It returns false if results do not
// go to a terminal.
func (s *Screen) ClearPage() bool {
	f, ok := s.Out.(*os.File)
	if !ok || !takesEscapes(f) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, err := io.WriteString(f, "\x1b[H\x1b[2J"); err != nil && s.broken == nil {
		s.broken = err
	}
	return true
}

// Notef prints a message that is not a result, to standard error. Control characters are
// escaped, because system errors quote names as they are. With JSON it is one object on a line.
func (s *Screen) Notef(format string, args ...any) {
	text := formatNote(format, args)
	if s.JSON {
		s.PrintProblem(map[string]string{"note": text})
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintln(s.Err, escape(text, "\n"))
}

// PrintLine prints one result: v as a line of JSON, or else the text. A caller that goes on may ignore the error,
// because WriteError reports it later.
func (s *Screen) PrintLine(v any, format string, args ...any) error {
	if s.JSON {
		return s.PrintJSONLine(v)
	}
	s.Printf(format+"\n", args...)
	return nil
}

// Warn prints each warning that is not empty, as Notef does.
func (s *Screen) Warn(warnings ...string) {
	for _, warning := range warnings {
		if warning != "" {
			s.Notef("ashlar: warning: %s", warning)
		}
	}
}

// formatNote is Sprintf, but it quotes the paths of system errors. A message may have several lines, so a line
// break in the name of a file would look like the start of another message.
func formatNote(format string, args []any) string {
	text := fmt.Sprintf(format, args...)
	for _, arg := range args {
		err, _ := arg.(error)
		var paths []string
		if e, found := errors.AsType[*os.PathError](err); found {
			paths = append(paths, e.Path)
		}
		if e, found := errors.AsType[*os.LinkError](err); found {
			paths = append(paths, e.Old, e.New)
		}
		for _, path := range paths {
			if strings.Contains(path, "\n") {
				text = strings.ReplaceAll(text, path, protocol.Quote(path))
			}
		}
	}
	return text
}

// PrintProblem prints v to standard error as one line of JSON.
func (s *Screen) PrintProblem(v any) {
	text, err := json.Marshal(v)
	if err != nil {
		text = []byte(`{"note":"this message cannot be printed as JSON"}`)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintln(s.Err, escape(string(text), ""))
}

// ResultWriter returns a writer to standard output, for libraries that ignore write
// errors. WriteError returns the first of these errors.
func (s *Screen) ResultWriter() io.Writer { return resultWriter{s} }

type resultWriter struct{ s *Screen }

func (w resultWriter) Write(p []byte) (int, error) {
	w.s.mu.Lock()
	defer w.s.mu.Unlock()
	n, err := w.s.Out.Write(p)
	if err != nil && w.s.broken == nil {
		w.s.broken = err
	}
	return n, err
}

// WriteError returns the first error of Printf and ResultWriter. It means that a result
// was lost.
func (s *Screen) WriteError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.broken
}

// PrintTable prints rows in columns. Control characters and line breaks in cells are escaped.
func (s *Screen) PrintTable(rows [][]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := tabwriter.NewWriter(s.Out, 0, 4, 2, ' ', 0)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = escape(cell, "")
		}
		if _, err := fmt.Fprintln(w, strings.Join(cells, "\t")); err != nil {
			return err
		}
	}
	return w.Flush()
}

// Rows is a table whose rows come one by one, such as many rows from a server. Make it with Screen.NewRows.
type Rows struct {
	screen *Screen
	widths []int
}

// NewRows returns a table without rows. widths are the least widths of its columns but the last.
func (s *Screen) NewRows(widths ...int) *Rows { return &Rows{s, widths} }

// Print prints a row. A cell that is too long widens its column for this and all later rows.
func (r *Rows) Print(cells ...string) {
	var line strings.Builder
	for i, cell := range cells {
		if cell = escape(cell, ""); i < len(r.widths) {
			r.widths[i] = max(r.widths[i], utf8.RuneCountInString(cell))
			cell = fmt.Sprintf("%-*s  ", r.widths[i], cell)
		}
		line.WriteString(cell)
	}
	r.screen.Printf("%s\n", line.String())
}

// escape replaces all characters that are not printable, except those in keep, by escape
// sequences that both Go and JSON understand.
func escape(text, keep string) string {
	var b strings.Builder
	for i, r := range text {
		switch {
		case strings.ContainsRune(keep, r) || (unicode.IsPrint(r) && r != unicode.ReplacementChar):
			b.WriteRune(r)
		case r == unicode.ReplacementChar && text[i] != "\ufffd"[0]:
			fmt.Fprintf(&b, "\\x%02x", text[i])
		default:
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&b, "\\u%04x", unit)
			}
		}
	}
	return b.String()
}
