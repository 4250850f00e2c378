package terminal

import (
	"fmt"
	"sync"
)

// Count shows how many things are done so far, when the total is not known. It does
// nothing if there is no terminal. It is safe for concurrent use.
type Count struct {
	screen *Screen
	label  string

	mu   sync.Mutex
	live bool
}

// ShowCount starts to show a number after the label.
func (s *Screen) ShowCount(label string) *Count {
	return &Count{screen: s, label: label, live: s.Live && !s.JSON}
}

// Set replaces the number by n.
func (c *Count) Set(n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.live {
		c.screen.writeInPlace(fmt.Sprintf("\r\x1b[K%s: %d so far", c.label, n))
	}
}

// Notef prints a message in place of the number, which the next Set shows again.
func (c *Count) Notef(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.live {
		c.screen.writeInPlace("\r\x1b[K")
	}
	c.screen.Notef(format, args...)
}

// Done removes the number from the screen.
func (c *Count) Done() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.live {
		c.screen.writeInPlace("\r\x1b[K")
		c.live = false
	}
}

// writeInPlace writes text to the terminal without a line break.
func (s *Screen) writeInPlace(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprint(s.Err, text)
}
