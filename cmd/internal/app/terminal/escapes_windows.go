package terminal

import (
	"os"

	"golang.org/x/sys/windows"
)

// takesEscapes reports whether f is a console that follows escape sequences. A console
// prints them as text until it is asked to follow them.
func takesEscapes(f *os.File) bool {
	console := windows.Handle(f.Fd())
	var mode uint32
	return windows.GetConsoleMode(console, &mode) == nil &&
		windows.SetConsoleMode(console, mode|windows.ENABLE_PROCESSED_OUTPUT|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) == nil
}
