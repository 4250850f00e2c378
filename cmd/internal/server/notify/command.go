package notify

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"mime"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/text/argv"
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

// formatMail leaves From and To to the mail program, which knows the addresses. Some receivers bounce a mail without Date
// or Message-ID, and not every mail program adds them.
func formatMail(m message) string {
	return "Date: " + time.Now().Format(time.RFC1123Z) + "\n" +
		"Message-ID: <" + rand.Text() + "@ashlar.invalid>\n" +
		"Subject: " + mime.QEncoding.Encode("utf-8", m.Title) + "\n" +
		"MIME-Version: 1.0\nContent-Type: " + plainText + "\nContent-Transfer-Encoding: 8bit\n\n" + m.Text
}

func (c command) send(ctx context.Context, m message) error {
	encoded, err := json.Marshal(m)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, c[0], c[1:]...)
	cmd.Env = append(slices.DeleteFunc(os.Environ(), isServerVariable),
		"ASHLAR_MESSAGE_TITLE="+m.Title, "ASHLAR_MESSAGE_TEXT="+m.Text, "ASHLAR_MESSAGE_JSON="+string(encoded))
	cmd.Stdin = strings.NewReader(formatMail(m))
	output := argv.Head{Limit: maxLine}
	cmd.Stderr, cmd.WaitDelay = &output, outputTimeout
	cancelWithChildren(cmd)
	err = cmd.Run()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return commandError{err, strings.TrimSpace(string(output.Bytes))}
}
