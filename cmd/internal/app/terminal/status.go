package terminal

import (
	"fmt"
	"time"
)

// statusEvery is the least time between two lines of a Status without a terminal.
const statusEvery = time.Minute

// Status shows the progress of work that may take days. Without a terminal it prints a note now and then, for a log.
type Status struct {
	screen *Screen
	label  string
	noted  time.Time
}

// ShowStatus starts to show a text after the label.
func (s *Screen) ShowStatus(label string) *Status { return &Status{s, label, time.Now()} }

// Setf replaces the text.
func (s *Status) Setf(format string, args ...any) {
	switch line := s.label + ": " + fmt.Sprintf(format, args...); {
	case s.screen.JSON:
	case s.screen.Live:
		s.screen.writeInPlace("\r\x1b[K" + line)
	case time.Since(s.noted) >= statusEvery:
		s.noted = time.Now()
		s.screen.Notef("%s", line)
	}
}

// Clear removes the text until the next Setf.
func (s *Status) Clear() {
	if s.screen.Live && !s.screen.JSON {
		s.screen.writeInPlace("\r\x1b[K")
	}
}
