package cli

import (
	"bytes"
	"context"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/tier"
)

// watched stands for standard error. It calls seen when its output contains text for the
// first time.
type watched struct {
	mu   sync.Mutex
	all  bytes.Buffer
	text string
	seen func()
}

func (w *watched) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n, err := w.all.Write(p); err != nil || !strings.Contains(w.all.String(), w.text) {
		return n, err
	}
	w.seen()
	return len(p), nil
}

// TestCommandsSayWhatTheyWaitFor: a command that waits because there is no leader says
// so.
func TestCommandsSayWhatTheyWaitFor(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	c := ashlartest.Start(t, ashlartest.WithBlockservers(1))
	for i := range 2 {
		if err := c.KillMetaserver(i); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stderr := &watched{text: "waiting for the metaservers", seen: cancel}
	code := Run(ctx, app.Config{Out: &bytes.Buffer{}, Err: stderr, Env: func(string) (string, bool) { return "", false }},
		[]string{"ls", "docs", "--endpoints", c.Endpoints()[2]})
	if code != app.ExitCanceled || strings.Count(stderr.all.String(), stderr.text) != 1 {
		t.Errorf("ls ends with %d and says %q", code, stderr.all.String())
	}
}

// TestBackupWithoutALeader: a backup that finds no leader is not a command that a signal has
// stopped. A script may try it again.
func TestBackupWithoutALeader(t *testing.T) {
	tier.Need(t, tier.Full) // connectLeader searches for 10 s.
	t.Parallel()
	c := ashlartest.Start(t, ashlartest.WithBlockservers(1))
	for i := range 2 {
		if err := c.KillMetaserver(i); err != nil {
			t.Fatal(err)
		}
	}
	var stderr bytes.Buffer
	code := Run(t.Context(), app.Config{Out: &bytes.Buffer{}, Err: &stderr, Env: func(string) (string, bool) { return "", false }},
		[]string{"cluster", "backup", filepath.Join(t.TempDir(), "backup"), "--endpoints", c.Endpoints()[2]})
	if code != app.ExitUnavailable {
		t.Errorf("backup ends with %d and says %q", code, stderr.String())
	}
}
