//go:build unix

package notify

import (
	"bytes"
	"context"
	"io"
	"net/mail"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestACommandGetsAMailAndNoSecrets(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("MINIO_ROOT_PASSWORD", "secret")
	t.Setenv("ASHLAR_SERVER_SECRET_KEY", "secret")
	n := newNotifier(t, Config{Command: `sh -c '{ cat; printf %s "$ASHLAR_MESSAGE_TEXT$MINIO_ROOT_PASSWORD$ASHLAR_SERVER_SECRET_KEY"; } >got'`})
	m := newOddMessage()
	must(t, n.receivers[0].send(t.Context(), m))
	content, err := os.ReadFile("got")
	must(t, err)
	got, err := mail.ReadMessage(bytes.NewReader(content))
	must(t, err)
	body, _ := io.ReadAll(got.Body)
	if len(got.Header) != 6 || got.Header.Get("Subject") != m.Title || string(body) != m.Text+m.Text {
		t.Errorf("%s", content)
	}
	date, err := got.Header.Date()
	if err != nil || time.Since(date).Abs() > time.Hour {
		t.Errorf("the date is %v: %v", date, err)
	}
	// A message id has the syntax of an address.
	id := got.Header.Get("Message-ID")
	if _, err := mail.ParseAddress(id); err != nil || strings.Contains(formatMail(m), id) {
		t.Errorf("the id %q must be valid and unique: %v", id, err)
	}
}

func TestOnlyATestShowsTheOutputOfACommand(t *testing.T) {
	n := newNotifier(t, Config{Command: `sh -c 'echo secret >&2; exit 3'`})
	if got := n.Test(t.Context(), "one"); got[0].Output != "secret" || !slices.Equal(n.Failures(), []string{"the command sh: exit status 3"}) {
		t.Error(got, n.Failures())
	}
	if newNotifier(t, Config{Command: t.TempDir() + "/missing"}).Failures() == nil {
		t.Error("a missing program is not reported")
	}
}

func TestAHangingCommandEndsWithItsChildren(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, syscall.Mkfifo("pipe", 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- command{"sh", "-c", "(sleep 60; echo survived) >pipe & wait"}.send(ctx, message{}) }()
	pipe, err := os.Open("pipe")
	must(t, err)
	defer pipe.Close()
	cancel()
	output, _ := io.ReadAll(pipe)
	if err := <-result; err == nil || len(output) > 0 {
		t.Errorf("%v, %q", err, output)
	}
}
