package atrest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text/argv"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// commandTimeout bounds one run of the key command, and outputTimeout the wait for its children after it.
	commandTimeout = time.Minute
	outputTimeout  = time.Second
	// minCommandPause and maxCommandPause bound the pause between two runs.
	minCommandPause = 250 * time.Millisecond
	maxCommandPause = 10 * time.Second
)

// fetchRootKey runs a command that prints the root key. It retries failures that may be an outage of the key service.
// The arguments, the output and the error output may all have secrets, so none of them is logged.
func fetchRootKey(ctx context.Context, command string, tries int, log *slog.Logger) (*RootKey, error) {
	words, err := argv.Split("--root-key-command", command)
	if err != nil {
		return nil, err
	}
	if _, err := exec.LookPath(words[0]); err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--root-key-command: %w", err)
	}
	for try, pause := 1, minCommandPause; ; try, pause = try+1, min(2*pause, maxCommandPause) {
		output, err := runCommand(ctx, words)
		switch {
		case err == nil:
			k, err := ParseRootKey(output)
			if err != nil {
				return nil, protocol.Errorf(protocol.InvalidArgument, "the output of --root-key-command: %s", protocol.AsError(err).Detail)
			}
			return k, nil
		case ctx.Err() != nil:
		case try == tries:
			return nil, protocol.Errorf(protocol.Unavailable, "--root-key-command failed: %s: %w; run it by hand to see its messages",
				protocol.Quote(words[0]), err)
		default:
			log.Warn("the root key command failed and is retried; run it by hand to see its messages", "program", words[0], "error", err, "retry_in", pause)
		}
		if !sleep.For(ctx, pause) {
			return nil, protocol.Errorf(protocol.Canceled, "stopped while waiting for the root key: %w", ctx.Err())
		}
	}
}

func runCommand(ctx context.Context, words []string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	output := argv.Head{Limit: maxRootKeyText}
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Stdout, cmd.WaitDelay = &output, outputTimeout
	switch err := cmd.Run(); {
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("it did not end within %s", commandTimeout)
	case err != nil && !errors.Is(err, exec.ErrWaitDelay): // An agent that the command has started may keep the pipe.
		return nil, err
	case len(bytes.TrimSpace(output.Bytes)) == 0: // A pipeline in a script hides the failure of its first program.
		return nil, errors.New("it printed nothing")
	}
	return output.Bytes, nil
}
