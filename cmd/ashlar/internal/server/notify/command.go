package notify

import (
	"context"
	"encoding/json"
	"errors"
	"mime"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/argv"
)

// outputTimeout bounds the wait for the children of a command that has ended.
const outputTimeout = time.Second

// command is a program with its arguments.
type command []string

// commandError keeps the error output out of its text, because that may have secrets.
type commandError struct {
	error
	output string
}

// isServerVariable finds the variables with the server's secrets, and its link to systemd.
func isServerVariable(pair string) bool {
	return strings.HasPrefix(pair, "ASHLAR_") || strings.HasPrefix(pair, "MINIO_") || strings.HasPrefix(pair, "NOTIFY_SOCKET=")
}

func (c command) send(ctx context.Context, m message) error {
	encoded, err := json.Marshal(m)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, c[0], c[1:]...)
	cmd.Env = append(slices.DeleteFunc(os.Environ(), isServerVariable),
		"ASHLAR_MESSAGE_TITLE="+m.Title, "ASHLAR_MESSAGE_TEXT="+m.Text, "ASHLAR_MESSAGE_JSON="+string(encoded))
	cmd.Stdin = strings.NewReader("Subject: " + mime.QEncoding.Encode("utf-8", m.Title) +
		"\nMIME-Version: 1.0\nContent-Type: " + plainText + "\nContent-Transfer-Encoding: 8bit\n\n" + m.Text)
	output := argv.Head{Limit: maxLine}
	cmd.Stderr, cmd.WaitDelay = &output, outputTimeout
	cancelWithChildren(cmd)
	err = cmd.Run()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return commandError{err, strings.TrimSpace(string(output.Bytes))}
}
