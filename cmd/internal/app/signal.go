package app

import (
	"context"
	"errors"
	"os"
)

// SignalError is why the context of a command was canceled.
type SignalError struct{ Signal os.Signal }

// Error names the signal.
func (e SignalError) Error() string { return e.Signal.String() + " signal received" }

// Unwrap returns context.Canceled.
func (e SignalError) Unwrap() error { return context.Canceled }

// IsInterrupted reports whether the user has pressed Ctrl-C.
func IsInterrupted(ctx context.Context) bool {
	return errors.Is(context.Cause(ctx), SignalError{os.Interrupt})
}
