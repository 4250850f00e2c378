package terminal

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
)

// TestInterruptible: a signal ends a put that waits for standard input.
func TestInterruptible(t *testing.T) {
	silent, _ := io.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	r := Interruptible(ctx, silent)
	cancel()
	if _, err := io.ReadAll(r); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v", err)
	}
	text, err := io.ReadAll(Interruptible(t.Context(), strings.NewReader("all of it")))
	if err != nil || string(text) != "all of it" {
		t.Fatalf("got %q, %v", text, err)
	}
}
