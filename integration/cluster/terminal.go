package cluster

import (
	"bufio"
	"os"
	"strings"
	"testing"
	"time"
)

// Terminal is a pseudo-terminal, for programs that print secrets only to one.
type Terminal struct {
	// Device takes the output of a program.
	Device *os.File

	t      *testing.T
	screen *os.File
	lines  *bufio.Scanner
}

// OpenTerminal returns a terminal that lasts until the test ends. It skips the test if the system has none.
func OpenTerminal(t *testing.T) *Terminal {
	t.Helper()
	screen, device, err := openPseudoTerminal()
	if err != nil {
		t.Skipf("there is no pseudo-terminal: %v", err)
	}
	t.Cleanup(func() {
		_ = device.Close()
		_ = screen.Close()
	})
	return &Terminal{Device: device, t: t, screen: screen, lines: bufio.NewScanner(screen)}
}

// ReadUntil returns the printed lines, up to the first one that contains last.
func (x *Terminal) ReadUntil(last string) (printed []string) {
	x.t.Helper()
	_ = x.screen.SetReadDeadline(time.Now().Add(StartTimeout))
	for x.lines.Scan() {
		printed = append(printed, x.lines.Text())
		if strings.Contains(x.lines.Text(), last) {
			return printed
		}
	}
	x.t.Fatalf("the terminal does not show %q: %v\n%s", last, x.lines.Err(), strings.Join(printed, "\n"))
	return nil
}
